/** Tests the life of a node's HAProxy: its confinement, adoption, restarts, problems and end. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, copyFileSync, existsSync, readdirSync, readlinkSync, renameSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import test from "ava";
import { procText } from "../../../scripts/fabric/host-processes.js";
import { until } from "../../../scripts/fabric/poll.js";
import { HEALTH_PATH } from "../../../src/agent/ingress/haproxy/request-rules.js";
import { findHaproxy, haproxyPath, proxyOwner } from "../../../src/agent/ingress/proxy-host.js";
import { kernelHasIpv6 } from "../../../src/agent/ingress/proxy-ports.js";
import { endProxyProcess } from "../../../src/agent/ingress/proxy-process.js";
import { RowTable } from "../../../src/agent/network/rows/row-table.js";
import { isAlive } from "../../../src/agent/runtime/process/process-identity.js";
import { checkProxy } from "../../../src/cli/doctor/ingress.js";
import { findingJson } from "../../../src/cli/doctor/json.js";
import { readStatus } from "../../../src/cli/doctor/security/processes.js";
import { PortsInUse } from "../../../src/daemon/addresses/ports-in-use.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { ProxyNode } from "./proxy-node.js";

const workersOf = (pid: number) => procText(pid, `task/${pid}/children`).split(" ").filter(Boolean).map(Number);
const isStopped = (pid: number) =>
  readdirSync(`/proc/${pid}/task`).every((thread) => /^State:\s+T/m.test(procText(pid, `task/${thread}/status`)));

test.serial("it is confined, follows drains, is adopted without a leader, and ends with its files", async (t) => {
  const node = new ProxyNode(t);
  await node.makeSandbox();
  await node.startAgent(["a", "b"]);
  t.is(node.proxy.state, undefined);
  await node.untilServed(node.configure());
  t.is(await node.answering(), "a,b");
  if (kernelHasIpv6()) t.regex(await node.ask("::1"), /^[ab]$/);
  t.regex(node.reports.at(-1)!.version, /^\d+\.\d+/);

  const ports = new PortsInUse({
    view: () => new RowTable(),
    tasks: () => [],
    proxied: () => ({ tcp: [], udp: [] }),
    dataPathPort: 4789,
    ingress: () => node.proxy.state,
  });
  t.is(ports.hostListeners, "", "its ports are not another program's");
  t.deepEqual(ports.taken.listening.tcp, new Set([80, 443]));

  const { pid } = node;
  for (const one of [pid, ...workersOf(pid)]) {
    t.deepEqual(readStatus(procText(one, "status")), {
      uid: proxyOwner().uid,
      capabilities: 0n,
      noNewPrivileges: true,
    });
    t.is(procText(one, "coredump_filter").trim(), "00000000", "a core dump would have no keys");
  }
  const root = `/proc/${pid}/root`;
  for (const path of ["/etc/passwd", "/var", "/root", "/run/netns", node.folder.script, `/proc/${process.pid}`]) {
    t.false(existsSync(root + path), path);
  }
  t.true(existsSync(root + node.folder.haproxy));

  node.setActive(["b"]);
  await node.proxy.caughtUp();
  t.is(await node.answering(), "b");

  await node.startAgent(["b"]);
  node.setActive(["a"]);
  await until("the adopted proxy follows the rows", async () => (await node.answering()) === "a");
  t.is(node.pid, pid);

  await node.untilServed(node.configure(false));
  t.is(await node.ask(), "ECONNREFUSED");
  t.deepEqual(readdirSync(node.runDir), []);
  t.is(node.proxy.state, undefined);
});

test.serial("it comes back after a crash and in a new sandbox, also under an agent without a leader", async (t) => {
  const node = new ProxyNode(t);
  await node.makeSandbox();
  await node.startAgent(["a"]);
  await node.untilServed(node.configure());
  await node.proxy.stop();
  const first = node.pid;
  await endProxyProcess(node.folder, 0);
  await node.startAgent(["b"]);
  await until("it is started from the files", async () => (await node.ask()) === "b");
  t.not(node.pid, first);

  const revision = node.configure();
  await node.untilServed(revision);
  process.kill(workersOf(node.pid)[0]!, "SIGKILL");
  await until("the crash is reported", () => node.reports.some(({ problem }) => problem.startsWith("HAProxy exited")));
  await node.untilServed(revision);
  t.is(await node.ask(), "b");

  await node.makeSandbox("2");
  await until("it runs in the new sandbox", async () => (await node.ask()) === "b2");

  node.proxy.dismiss();
  await until("a node that the cluster has removed has no keys", () => !node.folder.exists);
  t.is(await node.ask(), "ECONNREFUSED");
});

test.serial("a hung HAProxy holds up one acknowledgement, and then catches up", async (t) => {
  const node = new ProxyNode(t);
  node.stallMs = 50;
  await node.makeSandbox();
  await node.startAgent(["a", "b"]);
  await node.untilServed(node.configure());
  const frozen = [node.pid, ...workersOf(node.pid)];
  for (const pid of frozen) process.kill(pid, "SIGSTOP");
  await until("all threads have stopped", () => frozen.every(isStopped));
  node.setActive(["a"]);
  await node.proxy.caughtUp();
  node.setActive(["b"]);
  const turn = new Promise((resolve) => setImmediate(resolve, "waits"));
  t.is(await Promise.race([node.proxy.caughtUp(), turn]), undefined);
  for (const pid of frozen) process.kill(pid, "SIGCONT");
  await until("it has caught up", async () => (await node.answering()) === "b");
});

test.serial("each problem is reported with its remedy, and goes away with its cause", async (t) => {
  const node = new ProxyNode(t);
  const bin = temporaryDirectory(t);
  chmodSync(bin, 0o755);
  const real = await findHaproxy(haproxyPath());
  const install = (script?: string) => {
    if (script === undefined) copyFileSync(real, join(bin, "new"));
    else writeFileSync(join(bin, "new"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    renameSync(join(bin, "new"), join(bin, "haproxy"));
  };
  const expect = async (problem: RegExp) => {
    const revision = node.configure();
    await until(`${problem} is reported`, () => problem.test(node.problem));
    t.like(node.reports.at(-1), { revision: 0 });
    t.like(node.proxy.state, { isUp: false, isCurrent: false });
    return revision;
  };
  await node.makeSandbox();
  await node.startAgent(["a"], bin);
  await expect(/^HAProxy is not installed; run "apt install haproxy"/);
  install('echo "HA-Proxy version 2.2.9-2 2021/03/19"');
  await expect(/2\.2\.9.*2\.4/);
  install('[ "$1" != -v ] || exec echo "HAProxy version 2.6.12"; echo "[ALERT]    (1) : out of luck" >&2; exit 1');
  await expect(/^cannot start HAProxy: .*out of luck/);
  node.publishedPorts = [80];
  await expect(/^port 80 is published by a service or a container/);
  install();
  const other = createServer().listen(443, "127.0.0.1");
  await once(other, "listening");
  node.publishedPorts = [];
  const revision = await expect(/^port 443 is in use by another program/);
  t.is(node.proxy.state!.busyPort, 443);
  const { reason } = findingJson(checkProxy(node.proxy.state!));
  t.regex(reason, new RegExp(`^port 443 is in use by .+ \\(process ${process.pid}\\)$`));
  other.close();
  await node.untilServed(revision);
  t.is(await node.ask(), "a");
  t.like(checkProxy(node.proxy.state!), { level: "ok" });

  // A new agent notices an upgrade of the package.
  const { pid } = node;
  install();
  await node.startAgent(["a"], bin);
  await until("the new program runs", () => !readlinkSync(`/proc/${pid}/exe`).endsWith("(deleted)"));
  t.is(await node.ask(), "a");
});

test.serial("a proxy whose libraries an earlier release has not recorded is reloaded", async (t) => {
  const node = new ProxyNode(t);
  await node.makeSandbox();
  await node.startAgent(["a"]);
  await node.untilServed(node.configure());
  await node.proxy.stop();
  const { libraries, ...launch } = node.folder.launch()!;
  t.regex(Object.keys(libraries!).join(), /libssl/);
  node.folder.writeLaunch(launch);
  const [worker] = workersOf(node.pid);
  await node.startAgent(["a"]);
  await until("the libraries are recorded", () => node.folder.launch()!.libraries !== undefined);
  await until("the old worker has ended", () => !workersOf(node.pid).includes(worker!));
  t.is(await node.ask(), "a");
});

test("the proxy's user is the packages', or else an id that nobody has, and never root", (t) => {
  const user = (name: string, id: number) => `${name}:x:${id}:${id}::/:/bin/false\n`;
  t.deepEqual(proxyOwner(user("tswarm-proxy", 990), ""), { uid: 990, gid: 990 });
  t.deepEqual(proxyOwner(user("somebody", 65_529), "some:x:65528:\n"), { uid: 65_527, gid: 65_527 });
  t.throws(() => proxyOwner(user("tswarm-proxy", 0), ""), { message: /other than root/ });
});

test.serial("at a shutdown behind a load balancer, the health URL fails while the proxy still serves", async (t) => {
  const node = new ProxyNode(t);
  await node.makeSandbox();
  await node.startAgent(["a"]);
  const programs = temporaryDirectory(t);
  // The notice lasts until the test ends the script's input.
  writeFileSync(join(programs, "sleep"), '#!/bin/sh\n[ "$1" = 20 ] && exec cat; exec /bin/sleep "$1"', { mode: 0o755 });
  writeFileSync(join(programs, "systemctl"), "#!/bin/sh\necho $STATE", { mode: 0o755 });
  const stop = async (state: string, trustedProxies: readonly string[], meanwhile?: () => Promise<void>) => {
    await node.untilServed(node.configure(true, trustedProxies));
    await until("the node is healthy", async () => (await node.ask("127.0.0.1", HEALTH_PATH)) === "ok\n");
    const identity = node.folder.process()!;
    const env = { PATH: `${programs}:${process.env.PATH}`, STATE: state };
    const script = spawn("/bin/sh", [node.folder.stopScript], { env });
    t.teardown(() => void script.stdin.end());
    const exited = once(script, "exit");
    await meanwhile?.().finally(() => script.stdin.end());
    t.deepEqual(await exited, [0, null]);
    await until("HAProxy has ended", () => !isAlive(identity));
  };
  await stop("stopping", ["192.0.2.1"], async () => {
    await until("the health URL fails", async () => (await node.ask("127.0.0.1", HEALTH_PATH)) === "stopping\n");
    t.is(await node.ask(), "a");
  });
  // Neither of these waits.
  await stop("running", ["192.0.2.1"]);
  await stop("stopping", []);
});
