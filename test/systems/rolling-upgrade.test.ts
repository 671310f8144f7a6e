/** Tests upgrading three managers from the previous release one at a time, while a service receives requests. */
import { execFile, execFileSync } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { until } from "../../scripts/fabric/poll.js";
import { DAEMON } from "../../scripts/fabric/programs.js";
import { PREVIOUS_RELEASE } from "../../src/model/nodes/levels.js";
import { type DaemonHost, DaemonHosts } from "../daemon/daemon-host.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { releasedPackage } from "./released.js";

const run = promisify(execFile);
const SERVER = 'require("http").createServer((q, r) => r.setHeader("connection", "close").end("hello")).listen(80)';

test(`managers of ${PREVIOUS_RELEASE} are upgraded one after the other, and no request is lost`, async (t) => {
  t.timeout(600_000);
  const folder = temporaryDirectory(t);
  execFileSync("dpkg-deb", ["-x", releasedPackage(), folder]);
  execFileSync("chmod", ["755", folder]);
  const old = join(folder, "usr/lib/tswarm/build/src/daemon/main.js");
  const { hosts } = new DaemonHosts(t, "roll", 3, "nobody", old);
  await Promise.all(hosts.map((one) => one.start()));
  const [first, ...others] = hosts as [DaemonHost, ...DaemonHost[]];
  const begun = await first.node.init({ advertiseAddr: first.host.address });
  for (const one of others)
    await one.node.join({ remoteAddrs: [begun.managerAddr], joinToken: begun.managerJoinToken });

  const tsctl = async (host: DaemonHost, ...args: readonly string[]) => {
    const program = [process.execPath, "build/src/cli/main.js", "-s", host.control, ...args];
    const [command, ...rest] = inNamespaceCommand(host.host.namespace, program);
    return (await run(command!, rest)).stdout;
  };
  const service = ["--detach", "--runtime", "process", "--name", "web", "--replicas", "3", "-p", "8080:80"];
  await tsctl(first, "service", "create", ...service, "--", "node", "-e", SERVER);
  // Send requests to a host that is not being upgraded, as a load balancer would.
  const ask = async (from: DaemonHost) => {
    const url = `http://${from.host.address}:8080`;
    const [command, ...rest] = inNamespaceCommand(from.host.namespace, ["curl", "-sf", "--max-time", "5", url]);
    return run(command!, rest).then(
      ({ stdout }) => stdout,
      () => "lost",
    );
  };
  const allRun = async () => (await tsctl(first, "service", "ls", "--format", "json")).includes('"running": 3');
  await until("all tasks run", allRun);

  const answers: string[] = [];
  for (const [index, host] of hosts.entries()) {
    const asked = hosts[(index + 1) % hosts.length]!;
    let isUpgraded = false;
    const asking = (async () => {
      while (!isUpgraded) answers.push(await ask(asked));
    })();
    await host.stop();
    host.program = DAEMON;
    await host.start();
    await until(`${host.host.name} is ready again, and a manager`, async () => {
      const nodes = await tsctl(asked, "node", "ls").catch(() => "");
      return nodes.match(/ Ready .*(Leader|Reachable)/g)?.length === hosts.length;
    });
    isUpgraded = true;
    await asking;
  }
  t.true(answers.length > 30, `${answers.length} requests`);
  t.deepEqual(
    answers.filter((answer) => answer !== "hello"),
    [],
  );
  t.true(await allRun());
});
