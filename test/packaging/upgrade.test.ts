/** Tests `tsctl upgrade` from a laptop, on hosts with sshd and systemd that have the package of the previous release. */
import { once } from "node:events";
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import test, { type ExecutionContext } from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { until } from "../../scripts/fabric/poll.js";
import type { LoadResult } from "../../scripts/fabric/steady-load.js";
import { buildPackage } from "../../scripts/package/build-package.js";
import { packageVersion } from "../../src/host/installation.js";
import { PREVIOUS_RELEASE } from "../../src/model/nodes/levels.js";
import { release } from "../deployments/registry-bed.js";
import { PROJECT } from "../sources.js";
import { releasedPackage } from "../systems/released.js";
import { bootSshHosts, type Laptop, type SshHost } from "./ssh-hosts.js";

const OLD = PREVIOUS_RELEASE;
const UPGRADE = "tsctl upgrade --package /bed/new.deb";
const DOWNGRADE = "tsctl upgrade --package /bed/old.deb";
const CREATE = "tsctl service create --quiet --no-resolve-image --update-monitor 200ms --image web:1";
const TASKS =
  "docker ps --quiet --filter label=com.docker.swarm.service.name | xargs -r docker inspect --format '{{.Id}} {{.State.Pid}}'";

const work = mkdtempSync(join(tmpdir(), "tswarm-upgrade-"));
const packages = { old: "", new: "" };
test.before((t) => {
  t.timeout(1_200_000);
  packages.old = releasedPackage();
  packages.new = buildPackage({ work: join(work, "between"), output: work, revision: "1", compression: "none" });
});
test.after.always(() => rmSync(work, { recursive: true, force: true }));

/** Makes a cluster of the release by hand, and a context with its managers. host1 leads. */
async function releasedCluster(t: ExecutionContext, count: number, managers: number) {
  const { hosts, laptop } = await bootSshHosts(t, { hosts: count });
  for (const [name, path] of Object.entries(packages)) copyFileSync(path, join(laptop.bed.shared, `${name}.deb`));
  await laptop.bed.run("chmod 755 /bed; chmod 644 /bed/*.deb");
  const image = makeImage({ tags: ["web:1"], ...release("1") });
  await Promise.all(
    hosts.map(({ bed }) => {
      writeFileSync(join(bed.shared, "image.tar"), image);
      return bed.run(
        `systemctl start docker.service; docker load --input /bed/image.tar; dpkg --install ${packages.old}`,
      );
    }),
  );
  const [first, ...others] = hosts as [SshHost, ...SshHost[]];
  await first.bed.run(`tsctl init --advertise-addr ${first.address}`);
  for (const [at, { bed, address }] of others.entries()) {
    const token = await first.bed.run(`tsctl join-token -q ${at + 1 < managers ? "manager" : "worker"}`);
    await bed.run(`tsctl join --advertise-addr ${address} --token ${token.trim()} ${first.address}:2377`);
  }
  await first.bed.run(`${CREATE} --name web --mode global --publish 8080:80`);
  const addresses = hosts.slice(0, managers).map(({ name }) => `ssh://root@${name}`);
  await laptop.run(`tsctl context create shop -s ${addresses.join()}; tsctl context use shop`);
  const onEach = (script: string) => Promise.all(hosts.map(async ({ bed }) => (await bed.run(script)).trim()));
  return { hosts, first, laptop, onEach };
}

/** Collects the lines of a client on the laptop, which ends on SIGTERM. */
function client(
  t: ExecutionContext,
  laptop: Laptop,
  script: string,
): { lines: string[]; stop: () => Promise<unknown> } {
  const child = laptop.start(`echo $$; exec ${script}`);
  const closed = once(child, "close");
  const lines: string[] = [];
  let pid: string | undefined;
  createInterface({ input: child.stdout! }).on("line", (line) => {
    if (pid === undefined) pid = line;
    else lines.push(line);
  });
  t.teardown(() => void child.kill("SIGKILL"));
  return { lines, stop: () => laptop.bed.run(`kill ${pid}`).then(() => closed) };
}

function startLoad(t: ExecutionContext, laptop: Laptop, hosts: readonly SshHost[]) {
  const urls = hosts.map(({ address }) => `http://${address}:8080/`);
  const load = client(t, laptop, `node ${PROJECT}/scripts/fabric/steady-load.mjs 5 30000 0 ${urls.join(" ")}`);
  return async () => {
    await load.stop();
    t.log(`${load.lines.length} requests by the published port`);
    t.true(load.lines.length > 50);
    t.deepEqual(
      load.lines.filter((line) => (JSON.parse(line) as LoadResult).answer !== "1"),
      [],
    );
  };
}

/** Joins the lines that tsctl has wrapped. */
const unwrapped = (text: string) => text.replace(/\n+ {2,}/g, " ");

test.serial(
  "three managers and a worker are upgraded in order, and no task restarts and no request fails",
  async (t) => {
    t.timeout(1_200_000);
    const { hosts, first, laptop, onEach } = await releasedCluster(t, 4, 3);
    const [, second, third, worker] = hosts as [SshHost, SshHost, SshHost, SshHost];
    await first.bed.run(`tsctl ingress enable --quiet --email me@example.test --acme-directory https://127.0.0.1:1/
    ${CREATE} --name shop --replicas 2 --http-host shop.test --http-port 80 --http-certificate none`);
    await second.bed.run("echo 'TSWARMD_FLAGS=--log-level debug' >/etc/default/tswarmd");
    const fails = async (script: string, pattern: RegExp) => {
      const { status, stderr } = await laptop.attempt(script);
      t.log(`$ ${script}\n${stderr}`);
      t.regex(unwrapped(stderr), pattern);
      t.is(status, 1);
      return stderr;
    };

    await fails(`${UPGRADE} root@host1 nobody@host2`, /nobody@host2: .*\n.*Nothing was changed/);
    await fails(`${UPGRADE} root@host4 --dry-run`, /host4: managers must be upgraded before workers/);
    await third.bed.run("systemctl kill --signal STOP tswarm-manager.service");
    await first.bed.until("tsctl node ls | grep Unreachable");
    await fails(
      `${UPGRADE} root@host2`,
      /the 3 managers would lose their quorum in a restart, because host3 is unreachable/,
    );
    await third.bed.run("systemctl kill --signal CONT tswarm-manager.service");
    await first.bed.until("[ $(tsctl node ls | grep -cE 'Ready.*(Leader|Reachable)') = 3 ]");
    await fails(`${UPGRADE} --dry-run`, /1 of 4 nodes would not get this version/);
    t.deepEqual(await onEach("tswarmd --version"), [OLD, OLD, OLD, OLD]);

    for (const { address } of hosts) {
      await laptop.bed.until(`curl -sf ${address}:8080 && curl -sf -H 'Host: shop.test' ${address}`);
    }
    const tasks = await onEach(TASKS);
    t.is(tasks.join("\n").split("\n").length, 6);
    const leader = (await first.bed.run("tsctl node ls | grep Leader")).match(/host\d/)![0];
    const checkLoad = startLoad(t, laptop, hosts);
    const routed = hosts.map(({ address }) =>
      client(
        t,
        laptop,
        `curl -sSN --stderr - -m 30 --rate 5/s -H 'Host: shop.test' -H 'Connection: close' '${address}/?[1-99999]'`,
      ),
    );
    // An upgrade that is taken back halfway.
    await fails(`${UPGRADE} root@host2`, /recovery from\s+backups.*host2 +upgraded/s);
    t.is(await laptop.run(`${DOWNGRADE} --allow-downgrade`), `The cluster runs tswarm ${OLD} on all 4 nodes.\n`);
    const startedMs = Date.now();
    const printed = await fails(UPGRADE, /host4: this node's SSH address is not known.*\n.*1 of 4 nodes does not have/);
    const order = [...printed.matchAll(/^(host\d) +upgraded$/gm)].map(([, name]) => name);
    t.deepEqual([order.length, order[2]], [3, leader]);
    t.is(await laptop.run(`${UPGRADE} root@host4`), `The cluster runs tswarm ${packageVersion()} on all 4 nodes.\n`);
    t.log(`the upgrade took ${Math.round((Date.now() - startedMs) / 1000)} s`);
    await checkLoad();
    await Promise.all(routed.map(({ stop }) => stop()));
    const answers = routed.flatMap(({ lines }) => lines);
    t.log(`${answers.length} requests by the proxies`);
    t.deepEqual([...new Set(answers)], ["1"]);
    t.deepEqual(await onEach(TASKS), tasks);
    t.deepEqual(new Set(await onEach("tswarmd --version")), new Set([packageVersion()]));
    t.is(await second.bed.run("cat /etc/default/tswarmd"), "TSWARMD_FLAGS=--log-level debug\n");

    // The context has the worker now, and another run restarts nothing.
    const daemons = () => onEach("systemctl show --value --property MainPID tswarmd tswarm-manager");
    const pids = await daemons();
    const { nodes } = JSON.parse(await laptop.run(`${UPGRADE} --format json`)) as {
      nodes: { host: string; action: string }[];
    };
    t.deepEqual(
      nodes.map(({ host, action }) => `${host} ${action}`).sort(),
      hosts.map(({ name }) => `root@${name} none`),
    );
    await fails(DOWNGRADE, /is newer than 0\.7\.0\S* Update tsctl, or use --allow-downgrade/);
    t.deepEqual(await daemons(), pids);

    // The first deployment raises the level, and so ends the way back.
    await first.bed.run(`echo '{ services: { idle: { image: "web:1", deploy: { replicas: 0 } } } }' >/root/compose.yaml
    tsctl stack deploy --verify 1s --resolve-image never -c /root/compose.yaml idle`);
    await fails(`${DOWNGRADE} --allow-downgrade`, /level has risen to 2.*recovery from backups/);
    for (const { bed } of [second, worker]) {
      await bed.until("test -e /var/lib/swarmd/cluster-level");
      const said = await bed.run(`! apt-get install -y --allow-downgrades ${packages.old} 2>&1`);
      t.regex(said, /tswarm: cannot install 0\.7\.0/);
      t.is(await bed.run("dpkg --audit; tswarmd --version"), `${packageVersion()}\n`);
    }
    t.deepEqual(await daemons(), pids);

    // A worker that says it has a still older release is refused, and goes straight to this one.
    await worker.bed.run(`cd /usr/lib/tswarm; systemctl stop tswarmd; rm /var/lib/swarmd/cluster-level
    sed -i 's/${packageVersion()}/0.5.0/' package.json build/package/version.txt; systemctl start tswarmd`);
    await first.bed.until("tsctl node ls | grep 'host4.*Down.*0[.]5[.]0'");
    t.is(await laptop.run(`${UPGRADE} root@host4`), `The cluster runs tswarm ${packageVersion()} on all 4 nodes.\n`);

    // A host that is not healthy stops the run.
    await worker.bed.run("systemctl kill --kill-who main --signal STOP tswarmd.service");
    await fails(`${UPGRADE} --timeout 5s`, /host4: .*journalctl.*\n.*the upgrade has stopped/);
  },
);

/** Keeps the daemon away for a minute at each start. */
const SLOW_START = `mkdir /etc/systemd/system/tswarmd.service.d
printf '[Service]\\nExecStartPre=/bin/sleep 60\\n' >/etc/systemd/system/tswarmd.service.d/slow.conf
systemctl daemon-reload`;

test.serial("an upgrade in which each daemon is away for a minute replaces no task and fails no request", async (t) => {
  t.timeout(1_800_000);
  const { hosts, first, laptop, onEach } = await releasedCluster(t, 4, 3);
  // Each of these tasks would be replaced on another node.
  await first.bed.run(`${CREATE} --name spread --replicas 4`);
  for (const { address } of hosts) await laptop.bed.until(`curl -sf ${address}:8080`);
  await onEach(SLOW_START);
  const settings = () =>
    first.bed.run(`docker -H unix:///run/tswarm/docker.sock info --format '{{json .Swarm.Cluster.Spec}}'
    tsctl node inspect $(tsctl node ls -q) | grep -c restart.tswarm || :`);
  const before = { tasks: await onEach(TASKS), settings: await settings() };
  const checkLoad = startLoad(t, laptop, hosts);

  // The first run leaves older managers behind.
  const partial = await laptop.attempt(`${UPGRADE} root@host2`);
  t.regex(partial.stderr, /host2 +upgraded/);
  t.is(await settings(), before.settings);
  const { status, stderr } = await laptop.attempt(`${UPGRADE} ${hosts.map(({ name }) => `root@${name}`).join(" ")}`);
  t.log(stderr);
  t.is(status, 0);
  t.is(stderr.match(/ upgraded$/gm)?.length, 3);
  // The new daemon announces a restart by itself, and a plain stop is still noticed.
  const worker = hosts[3]!;
  await worker.bed.run("systemctl restart tswarmd");
  await first.bed.until("[ $(tsctl node ls | grep -c Ready) = 4 ]");
  const journals = await onEach("journalctl --quiet --output short-unix --unit tswarmd --unit tswarm-manager");
  t.teardown(() => void (t.passed || t.log(journals.join("\n"))));
  await checkLoad();
  t.deepEqual({ tasks: await onEach(TASKS), settings: await settings() }, before);
  t.notRegex(await first.bed.run("tsctl events --since 1h --until 0s"), /is down/);
  await worker.bed.run("systemctl stop tswarmd");
  const stoppedAt = Date.now();
  await first.bed.until("tsctl node ls | grep Down");
  t.true(Date.now() - stoppedAt < 60_000);
});

/** dpkg runs it as its status logger. It kills that dpkg, once, at a state of the package after a step. */
const KILL_DPKG = `read -r step state </bed/kill-at 2>/dev/null || exec cat >/dev/null
while read -r line; do
  case $line in "processing: $step: tswarm") seen=1 ;; "status: tswarm: $state") [ -z "$seen" ] || { rm /bed/kill-at; kill -9 $PPID; } ;; esac
done`;

test.serial("an interrupted run on the only manager, which has autolock, succeeds when it is run again", async (t) => {
  t.timeout(1_800_000);
  const { hosts, first, laptop, onEach } = await releasedCluster(t, 1, 1);
  writeFileSync(join(first.bed.shared, "kill-dpkg"), KILL_DPKG);
  await first.bed.run(
    "tsctl update --autolock; echo 'status-logger=exec sh /bed/kill-dpkg' >/etc/dpkg/dpkg.cfg.d/kill",
  );
  await laptop.bed.until(`curl -sf ${first.address}:8080`);
  const tasks = await onEach(TASKS);
  const checkLoad = startLoad(t, laptop, hosts);

  const atLine = (pattern: RegExp, act: (pid: number) => unknown) => async (script: string) => {
    const child = laptop.start(script);
    child.stdin!.end();
    child.stdout!.resume();
    const exited = once(child, "exit");
    let printed = "";
    child.stderr!.on("data", (text) => {
      printed += text;
    });
    await until(`tsctl prints ${pattern}`, () => pattern.test(printed) || child.exitCode !== null, {
      limitMs: 300_000,
    });
    t.regex(printed, pattern);
    await act(child.pid!);
    await exited;
    return { status: child.exitCode, stderr: printed };
  };
  const kill = (pid: number) => process.kill(-pid, "SIGKILL");
  const inDpkg = (at: string) => (script: string) => {
    writeFileSync(join(first.bed.shared, "kill-at"), `${at}\n`);
    return laptop.attempt(script);
  };
  const reset =
    "nft 'add table ip cut; add chain ip cut in { type filter hook input priority 0; }; add rule ip cut in tcp dport 22 reject with tcp reset'";
  const cut = (script: string) =>
    atLine(/installing with apt/, () => first.bed.run(reset))(script).finally(() =>
      first.bed.run("nft delete table ip cut"),
    );
  const interruptions = {
    "dpkg is killed while it unpacks": inDpkg("upgrade half-installed"),
    "tsctl is killed while it sends the package": atLine(/sending the package/, kill),
    "dpkg is killed while it restarts the daemons": inDpkg("configure half-configured"),
    "the connection breaks": cut,
    "tsctl is killed while apt runs": atLine(/installing with apt/, kill),
    "tsctl is killed while it waits for health": atLine(/installing with apt.*waiting for/s, kill),
  };
  // Each round changes the version, so that each has something to interrupt.
  for (const [at, [name, interrupt]] of Object.entries(interruptions).entries()) {
    const [script, version] = at % 2 === 0 ? [UPGRADE, packageVersion()] : [`${DOWNGRADE} --allow-downgrade`, OLD];
    const { status, stderr } = await interrupt(script);
    const again = await laptop.attempt(script);
    t.log(`${name}:\n${stderr}\n${again.stderr}`);
    t.not(status, 0, name);
    t.is(again.status, 0, name);
    t.is(
      await first.bed.run("dpkg --audit; tsctl node ls --format '{{.Status}}'; tswarmd --version"),
      `Ready\n${version}\n`,
      name,
    );
  }
  await checkLoad();
  t.deepEqual(await onEach(TASKS), tasks);
});
