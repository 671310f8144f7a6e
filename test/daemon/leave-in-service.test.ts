import { execFile, execFileSync } from "node:child_process";
import { promisify } from "node:util";
import test from "ava";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { until } from "../../scripts/fabric/poll.js";
import { DaemonHosts } from "./daemon-host.js";

const run = promisify(execFile);
/** A server that responds with its task's name and closes each connection. */
const SERVER =
  'require("http").createServer((q, r) => r.setHeader("connection", "close").end(process.env.TASK)).listen(80)';

test("a node that leaves loses no request of others", async (t) => {
  t.timeout(300_000);
  const hosts = new DaemonHosts(t, "leave", 2).hosts;
  const first = hosts[0]!;
  const second = hosts[1]!;
  await Promise.all(hosts.map((one) => one.start()));
  const begun = await first.node.init({ advertiseAddr: first.host.address });
  await second.node.join({ remoteAddrs: [begun.managerAddr], joinToken: begun.workerJoinToken });
  const create = [
    "-s",
    first.control,
    "service",
    "create",
    "--detach",
    "--name",
    "web",
    "--replicas",
    "2",
    "-p",
    "8080:80",
  ];
  const service = [...create, "--env", "TASK={{.Task.ID}}", "--", "node", "-e", SERVER];
  const tsctl = inNamespaceCommand(first.host.namespace, [process.execPath, "build/src/cli/main.js", ...service]);
  execFileSync(tsctl[0]!, tsctl.slice(1));

  const [curl, ...args] = inNamespaceCommand(first.host.namespace, [
    ...["curl", "--silent", "--fail", "--max-time", "3", `http://${first.host.address}:8080`],
  ]);
  const ask = () =>
    run(curl!, args).then(
      ({ stdout }) => stdout,
      () => "lost",
    );
  const seen = new Set<string>();
  await until("both tasks answer", async () => {
    seen.add(await ask());
    seen.delete("lost");
    return seen.size === 2;
  });

  const answers: string[] = [];
  let hasLeft = false;
  const leaving = second.node.leave(false).then(() => {
    hasLeft = true;
  });
  // Send 40 more requests after the node has left, while other nodes may not have noticed yet.
  for (let more = 40; more > 0; more -= hasLeft ? 1 : 0) answers.push(await ask());
  await leaving;
  t.deepEqual(
    answers.filter((answer) => answer === "lost"),
    [],
    `of ${answers.length}`,
  );
});
