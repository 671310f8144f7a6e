/**
 * The first day on three hosts that have only public IPv6 addresses, with the files of docs/first-cluster.md. On a kernel without WireGuard, setup has
 * to refuse them, and the day goes on unencrypted. test/systems/ipv6-hosts.test.ts runs this file on Debian's own kernel.
 */
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { wireguardFeature } from "../../native-bindings/features/index.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { codeBlock } from "../docs/markdown.js";
import { sourceText } from "../sources.js";
import { builtPackage } from "../systems/package.js";
import { bootSshHosts, type Laptop, type SshHost } from "./ssh-hosts.js";

const SETUP = "tsctl setup --package /bed/tswarm.deb --email me@example.test";
const LOGINS = "root@2001:db8::1 'root@[2001:db8::2]' 'ssh://root@[2001:db8::3]:22'";
const CURL = "curl -sS --globoff --fail --max-time 30 --retry 60 --retry-delay 1 --retry-all-errors";
const HAS_WIREGUARD = wireguardFeature.probe().available;
/** An emulated machine gets the package from outside. */
const PACKAGE = process.env.TSWARM_TEST_PACKAGE ?? builtPackage();

interface Day {
  readonly t: ExecutionContext;
  readonly hosts: readonly SshHost[];
  readonly laptop: Laptop;
  /** Runs a command as the laptop's user. @returns both of its outputs */
  readonly type: (command: string) => Promise<string>;
}

async function boot(t: ExecutionContext, count: number): Promise<Day> {
  t.timeout(3_600_000);
  const { hosts, laptop } = await bootSshHosts(t, { hosts: count, network: "2001:db8::" });
  copyFileSync(PACKAGE, join(laptop.bed.shared, "tswarm.deb"));
  const type = async (command: string) => {
    const beganMs = Date.now();
    const output = await laptop.run(`mkdir -p shop; cd shop; exec 2>&1; ${command}`);
    // An emulated machine takes long, and shows its progress this way.
    console.error(`$ ${command}\n${output}(${(Date.now() - beganMs) / 1000} s)`);
    return output;
  };
  return { t, hosts, laptop, type };
}

async function refuses({ t, laptop }: Day, logins: string, expected: RegExp): Promise<void> {
  const { status, stderr } = await laptop.attempt(`${SETUP} ${logins}`);
  t.regex(stderr.replace(/\n+ {2,}/g, " "), expected);
  t.regex(stderr, /Nothing was changed\.\n$/);
  t.is(status, 1);
}

test.serial("the first day on three hosts without IPv4", async (t) => {
  const day = await boot(t, 3);
  for (const step of [setUp, deploy, reachTasks, lookAround, keepData]) await step(day);
});

async function setUp(day: Day): Promise<void> {
  const { t, hosts, type } = day;
  for (const { bed } of hosts) await bed.run("ip -6 route add default via 2001:db8::100");
  if (!HAS_WIREGUARD) {
    await refuses(day, LOGINS, /^root@\[2001:db8::1\], .*: the host's kernel has no WireGuard, .*--no-encryption\.$/m);
    for (const { bed } of hosts) await bed.run("[ ! -e /usr/lib/tswarm ]");
  }
  const output = await type(`${SETUP} ${LOGINS} ${HAS_WIREGUARD ? "" : "--no-encryption"}`);
  t.is(output.includes("networks are encrypted with WireGuard"), HAS_WIREGUARD);
  t.regex(output, /The cluster is ready, with 3 nodes and 3 managers/);
}

async function deploy({ laptop, type }: Day): Promise<void> {
  const page = sourceText("docs/first-cluster.md");
  const files = {
    Dockerfile: codeBlock(page, "dockerfile"),
    "compose.yaml": `${codeBlock(page, "yaml")}        tswarm.http.certificate: private\n    ports: ["8080:8080"]\n`,
    "busybox.tar": makeImage({ tags: ["busybox:1.37"] }),
  };
  for (const [name, contents] of Object.entries(files)) writeFileSync(join(laptop.bed.shared, name), contents);
  await laptop.startEngine();
  await type("cp /bed/Dockerfile /bed/compose.yaml .; docker load -i /bed/busybox.tar");
  await type("tsctl up && tsctl service scale shop_web=3");
}

async function reachTasks({ t, hosts, type }: Day): Promise<void> {
  await type("tsctl ingress ca >root.pem");
  for (const { address } of hosts) {
    const route = `--cacert root.pem --resolve 'shop.example.com:443:[${address}]' https://shop.example.com/`;
    for (const target of [route, `'http://[${address}]:8080/'`]) {
      t.regex(await type(`${CURL} ${target}`), /^Hello from the shop$/m);
    }
  }
  t.is(await type("tsctl service ps shop_web --format '{{.Node}}' | sort"), "host1\nhost2\nhost3\n");
  await type("tsctl net check");
}

async function lookAround({ t, hosts, laptop, type }: Day): Promise<void> {
  const mtu = HAS_WIREGUARD ? 1338 : 1430;
  t.is(await type("tsctl exec shop_web.2 cat /sys/class/net/eth0/mtu"), `${mtu}\n`);
  await type("tsctl exec shop_web.3 sh -c 'echo logged >/proc/1/fd/1'");
  t.regex(await type("tsctl service logs shop_web"), /logged/);
  const inspected = await laptop.run("tsctl net inspect --all shop_default --format json");
  t.is(inspected.includes("endpoint=[2001:db8::2]:4788"), HAS_WIREGUARD);
  const dashboard = `tsctl dashboard >link 2>&1 & trap 'kill $!' EXIT
    for _ in $(seq 300); do ! grep -q http: link || break; sleep 0.2; done; ${CURL} --location "$(grep -o 'http:\\S*' link)"`;
  t.regex(await type(dashboard), /<html/i);
  await type("tsctl node ls; tsctl why || :");
  const { usable } = JSON.parse(await hosts[1]!.bed.run("tsctl doctor --format json")) as { usable: boolean };
  t.true(usable);
}

/** The backups go to host3 by SFTP. */
async function keepData({ t, type }: Day): Promise<void> {
  await type(`image=$(tsctl service inspect shop_web --format json | grep -o 'tswarm.internal/[^"]*' | head -n 1)
    tsctl service create --name db --mount source=data,target=/data --image "$image"
    tsctl exec db.1 sh -c 'echo kept >/data/file'`);
  const isOnFirst = (await type("tsctl service ps db --format '{{.Node}}'")) === "host1\n";
  await type(`tsctl volume move data --to ${isOnFirst ? "host2" : "host1"}`);
  t.is(await type("tsctl exec db.1 cat /data/file"), "kept\n");
  await type(`openssl rand -hex 32 | tsctl secret create recovery-key -
    tsctl secret create key ~/.ssh/host3.key; tsctl secret create known ~/.ssh/known_hosts
    tsctl backup-target create main --repository 'sftp://root@[2001:db8::3]:22//srv/backup' --password-secret recovery-key \\
      --file-secret ssh-key=key --file-secret ssh-known-hosts=known
    tsctl backup create data`);
  t.regex(await type("tsctl backup ls"), /^data +main +ok/m);
}

test.serial("a host with both families uses IPv6 beside one without IPv4, unless its cluster has IPv4", async (t) => {
  const day = await boot(t, 2);
  const { hosts, type } = day;
  await hosts[0]!.bed.run("ip addr add 10.77.0.1/24 dev eth0");
  await type(`${SETUP} root@host1`);
  await refuses(
    day,
    "root@host1 root@host2",
    /^root@host2: this host has no IPv4 address The cluster's tunnels use IPv4/m,
  );
  await hosts[0]!.bed.run("tsctl leave --force");
  await type(`${SETUP} --no-encryption root@host1 root@host2`);
  t.is(await type("tsctl node ls --format '{{.Address}}' | sort"), "2001:db8::1\n2001:db8::2\n");

  await hosts[1]!.bed.run("ip6tables -A INPUT -p udp --dport 4789 -j DROP");
  const { stdout, stderr } = await day.laptop.attempt("tsctl net check");
  t.regex(
    (stdout + stderr).replaceAll(/\s+/g, " "),
    /ip6tables\S* -I INPUT -s 2001:db8::1 -p udp --dport 4789 -j ACCEPT/,
  );
});
