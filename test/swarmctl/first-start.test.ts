/** Tests tswarmd with the command line that SwarmKit's instructions give for swarmd. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { until } from "../../scripts/fabric/poll.js";
import { DAEMON } from "../../scripts/fabric/programs.js";
import { ListNodesResponse } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { NodeStatus_State as NodeState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { execute } from "../cli/run.js";
import { type DaemonHost, DaemonHosts } from "../daemon/daemon-host.js";
import { replay } from "./replay.js";

test("a daemon that was started like swarmd waits, until the first call of swarmctl initializes a cluster", async (t) => {
  const [{ host, stateDir }] = new DaemonHosts(t, "swctl", 1).hosts as readonly [DaemonHost];
  const socket = join(stateDir, "swarm.sock");
  const [program, ...args] = inNamespaceCommand(host.namespace, [
    ...[DAEMON, "-d", stateDir, "--listen-control-api", socket, "--hostname", "node-1"],
    // The packages create a user for the manager, and the machine's own engine is none of this test's business.
    ...["--manager-user", "nobody", "--engine-socket", "off"],
  ]);
  const daemon = spawn(program!, args, { stdio: ["ignore", "ignore", "pipe"] });
  const ended = once(daemon, "close");
  let log = "";
  daemon.stderr.on("data", (text) => (log += text));
  t.teardown(async () => {
    daemon.kill();
    await ended;
    if (!t.passed) t.log(log);
  });
  await until("the daemon waits", () => log.includes("not part of a cluster"));
  const { stderr } = await execute(["-s", socket, "node", "ls"]);
  t.regex(stderr, /This node is not a swarm manager\. Use "tsctl init"/);
  t.false(existsSync(join(stateDir, "membership.json")));
  const listed = async () => {
    const [response] = await replay(socket, "node ls");
    return response && ListNodesResponse.decode(response).nodes;
  };
  await until("the node is ready", async () => (await listed())?.[0]?.status?.state === NodeState.READY, {
    intervalMs: 100,
  });
  t.like(await listed(), [{ description: { hostname: "node-1" }, managerStatus: { leader: true } }]);
});
