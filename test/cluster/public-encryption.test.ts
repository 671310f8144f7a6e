/** Tests the encryption that setup and init choose for public addresses, on a kernel that has both kinds, and captures the frames between the hosts. */
import { execFileSync } from "node:child_process";
import { bind, close, MSG_DONTWAIT, recv, SOCK_CLOEXEC, socket } from "../../native-bindings/libc.js";
import { inNamespace, openNamespace } from "../../netns/namespace.js";
import { macFromAddress } from "../../overlay/mac-address.js";
import { sandboxOfTask } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { VNI_OPTION } from "../../src/manager/allocator/network-record.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { joinHost, PATIENT_FLAGS, PUBLIC_HOSTS, withPublicHosts } from "./public-hosts.js";
import { running, webServer, withCluster } from "./with-cluster.js";

const SECRET = "card-4111111111111111";
const SHOP = "shop.example.test";
const AF_PACKET = 17;
const SOCK_RAW = 3;
const ETH_P_ALL = 3;
/** An emulated machine builds a network slowly. */
const TRIAL_MS = 120_000;

const CASES = [
  { kind: "ipsec", isEspBlocked: false },
  { kind: "wireguard", isEspBlocked: true },
] as const;

/** Returns all frames that pass a host's link during `work`. */
function captured(cluster: Cluster, host: string, work: () => void): string {
  const address = Buffer.alloc(20);
  address.writeUInt16LE(AF_PACKET, 0);
  address.writeUInt16BE(ETH_P_ALL, 2);
  address.writeInt32LE(Number.parseInt(cluster.run(host, ["ip", "-o", "link", "show", "eth0"]), 10), 4);
  using namespace = openNamespace(cluster.host(host).namespace);
  const fd = inNamespace(namespace, () => socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0));
  try {
    bind(fd, address);
    work();
    const frame = Buffer.alloc(65_536);
    for (let frames = ""; ;) {
      const bytes = recv(fd, frame, MSG_DONTWAIT);
      if (bytes === undefined) return frames;
      frames += frame.toString("latin1", 0, bytes);
    }
  } finally {
    close(fd);
  }
}

/** Drops the packets that arrive at a host before its own firewall sees them, as a provider does. */
function dropOutside(cluster: Cluster, host: string, match: string): void {
  const chain = `chain in { type filter hook ingress device "eth0" priority -500; ${match} drop; }`;
  cluster.run(host, ["nft", `table netdev provider { ${chain}; }`]);
}

interface Attachment {
  readonly network: {
    readonly spec: { readonly annotations: { readonly name: string } };
    readonly driverState: { readonly options: Readonly<Record<string, string>> };
  };
  readonly addresses: readonly string[];
}

/** The client sends clear VXLAN to a task of host2 on each of its networks, on "plain" last. @returns the networks on which it arrives */
async function forgeable(cluster: Cluster, taskId: string): Promise<readonly string[]> {
  const [task] = JSON.parse(cluster.control(["task", "inspect", taskId, "--format", "json"])) as [
    { networks: readonly Attachment[] },
  ];
  const targets = task.networks
    .map(({ network, addresses }) => ({
      name: network.spec.annotations.name,
      vni: network.driverState.options[VNI_OPTION],
      address: addresses[0]!.split("/")[0]!,
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const nft = (...args: readonly string[]) =>
    execFileSync("ip", ["netns", "exec", sandboxOfTask(taskId), "nft", ...args], { encoding: "utf8" });
  const rules = targets.map(({ name, address }) => `ip daddr ${address} udp dport 99 counter comment "${name}";`);
  nft(`table ip forged { chain in { type filter hook prerouting priority -500; ${rules.join(" ")} }; }`);
  const script = targets.map(
    ({ name, vni, address }) => `ip link add ${name} up type vxlan id ${vni} remote $1 dstport 4789
      ip route add ${address} dev ${name}
      ip neighbour add ${address} lladdr ${macFromAddress(address)} dev ${name}
      echo forged >/dev/udp/${address}/99`,
  );
  cluster.run("client", ["bash", "-ec", script.join("\n"), "forge", cluster.host("host2").address]);
  const arrived = () => [...nft("list table ip forged").matchAll(/packets [1-9].*"(\w+)"/g)].map(([, name]) => name!);
  await cluster.until("a forged datagram arrives", () => arrived().length > 0);
  return arrived();
}

for (const { kind, isEspBlocked } of CASES) {
  kernelTest.serial(
    `where ESP ${isEspBlocked ? "is dropped" : "passes"}, setup chooses ${kind}, and no request crosses in clear text`,
    { needs: ["esp", "xfrm-interface", "wireguard"], long: true },
    (t) =>
      withPublicHosts(t, "pe", async (cluster, settle) => {
        if (isEspBlocked) dropOutside(cluster, "host2", "ip protocol esp");
        await joinHost(cluster, "host2");
        t.is(await settle({ trialMs: TRIAL_MS }), kind);

        cluster.control(["network", "create", "back"]);
        cluster.control(["network", "create", "--opt", "encryption=none", "plain"]);
        const onHost = (name: string) => ["--detach", "--constraint", `node.hostname==${name}`];
        cluster.control(["ingress", "enable", "--email", "admin@example.test", ...onHost("host1")]);
        cluster.control([
          ...["service", "create", "--name", "web", ...onHost("host2"), "--publish", "8080:80"],
          ...["--http-host", SHOP, "--http-port", "80", "--http-certificate", "private"],
          ...["--network", "back", "--network", "plain", ...webServer()],
        ]);
        const entry = cluster.host("host1").address;
        const published = `http://${entry}:8080/${SECRET}`;
        const proxied = `https://${SHOP}/${SECRET}`;
        const curl = `curl --noproxy '*' --silent --insecure --max-time 15 --connect-to ::${entry}: "$0" || true`;
        const isAnswered = (url: string) => cluster.run("client", ["sh", "-c", curl, url]).startsWith("web.");
        for (const url of [published, proxied]) {
          await cluster.until(`${url} is answered`, () => isAnswered(url));
          const frames = captured(cluster, "host2", () => t.true(isAnswered(url)));
          t.true(frames.length > 0);
          t.false(frames.includes(SECRET) || frames.includes("HTTP/1.1"), url);
        }
        const atEntry = captured(cluster, "host1", () => isAnswered(published));
        t.true(atEntry.includes(SECRET), "a capture shows the clear text of the client");
        t.deepEqual(await forgeable(cluster, running(cluster, "web")[0]!.id), ["plain"]);

        t.is(await settle({ trialMs: TRIAL_MS }), kind);
        dropOutside(cluster, "host2", kind === "ipsec" ? "ip protocol esp" : "udp dport 4788");
        const message = /which does not pass between host1 and host2; the firewalls must allow/;
        await t.throwsAsync(settle({ trialMs: 0 }), { message });
      }),
  );
}

kernelTest.serial(
  "a plain init encrypts, and a join names the port that is closed, leaves nothing, and succeeds once it is open",
  { needs: ["wireguard"], long: true },
  (t) =>
    withCluster(t, "pi", PUBLIC_HOSTS, async (cluster) => {
      const begun = cluster.outcome(["init", "--advertise-addr", "eth0", ...PATIENT_FLAGS]);
      t.regex(oneLine(begun.stderr), /networks are encrypted with WireGuard, .* must allow UDP port 4788/);
      await cluster.until(
        "the first node listens for WireGuard",
        () => cluster.run("host1", ["ss", "--udp", "--listening", "--no-header", "sport = :4788"]) !== "",
      );
      const token = cluster.control(["join-token", "--quiet", "manager"]).trim();
      const join = () =>
        cluster.outcome(["join", "--timeout", "5m", "--token", token, cluster.remoteAddress("host1")], "host2");
      const links = () => cluster.run("host2", ["ip", "-brief", "link"]);
      const linksBefore = links();

      dropOutside(cluster, "host1", "udp dport 4788");
      const refused = join();
      t.regex(oneLine(refused.stderr), /WireGuard tunnel from \S+ to \S+ gets no answer; allow UDP port 4788/);
      t.is(refused.status, 1);
      t.is(cluster.control(["node", "ls", "--format", "{{.Hostname}}"]), "host1\n");
      t.is(links(), linksBefore);

      cluster.run("host1", ["nft", "delete table netdev provider"]);
      const joined = join();
      t.is(joined.status, 0, joined.stderr);
      const onHost2 = ["--detach", "--constraint", "node.hostname==host2"];
      cluster.control(["service", "create", "--name", "web", ...onHost2, "--publish", "8080:80", ...webServer()]);
      const curl = `curl --noproxy '*' --silent --max-time 15 http://${cluster.host("host1").address}:8080/${SECRET} || true`;
      const isAnswered = () => cluster.run("client", ["sh", "-c", curl]).startsWith("web.");
      await cluster.until("the port is answered", isAnswered);
      const frames = captured(cluster, "host2", () => t.true(isAnswered()));
      t.true(frames.length > 0);
      t.false(frames.includes(SECRET));
    }),
);
