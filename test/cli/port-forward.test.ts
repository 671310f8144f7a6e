/** Tests which ports and tasks `port-forward` and `exec` choose. */

import { NodeStatus_State as NodeState, TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { parsePortPairs } from "../../src/cli/task/local-ports.js";
import { bestTask } from "../../src/cli/task/running.js";
import { withOneLine } from "../one-line.js";
import { HOST1, HOST2, processService, taskOf } from "./fixtures.js";
import { tsctl } from "./run.js";
import { test } from "./shop.js";

const db = processService("db", 2);
const running = (slot: number, message = "started", service = db) => {
  const task = taskOf(service, slot);
  return { ...task, status: { ...task.status!, message } };
};

test("ports are given as PORT, LOCAL:PORT or :PORT", (t) => {
  t.deepEqual(parsePortPairs(["5432", "8080:80/tcp", ":9", "0:9"]), [
    { local: 5432, remote: 5432 },
    { local: 8080, remote: 80 },
    { local: 0, remote: 9 },
    { local: 0, remote: 9 },
  ]);
  for (const text of ["", "0", "80:", "65536", "65536:1", "53/udp", "0.0.0.0:80:80", "http", "1e3"]) {
    t.throws(() => parsePortPairs([text]), { message: /^invalid port/ }, text);
  }
  t.throws(() => parsePortPairs(["80", "80:81"]), { message: "local port 80 is specified twice" });
});

test("the chosen task is on a node that is up, gets traffic and stays", (t) => {
  const one = running(1);
  const two = running(2);
  const down = { ...HOST1, status: { ...HOST1.status!, state: NodeState.DOWN } };
  for (const [tasks, nodes, former, slot] of [
    [[two, one], [HOST1, HOST2], undefined, 1],
    [[one, two], [HOST1, HOST2], two.id, 2],
    [[one, two], [down, HOST2], one.id, 2],
    [[running(1, "started; standby"), running(2, "started; primary")], [HOST1, HOST2], one.id, 2],
    [[taskOf(db, 1, TaskState.STARTING), two], [HOST1, HOST2], undefined, 2],
    [[{ ...one, desiredState: TaskState.SHUTDOWN }, two], [HOST1, HOST2], one.id, 2],
  ] as const) {
    t.is(bestTask(tasks, nodes, former)?.slot, slot);
  }
});

test("a standby is forwarded to only by its name, and exec names the task that it has chosen", async (t) => {
  const { peer } = t.context;
  const web = peer.services[0]!;
  peer.tasks = () => [running(1, "started; standby", web), running(2, "started; standby", web)];
  t.like(withOneLine(await tsctl(peer, "port-forward", "web", "80")), {
    status: 1,
    stderr:
      "tsctl: no task of web gets traffic from the load balancer at present; to forward to a task anyway, name the task, such as web.1\n",
  });
  peer.tasks = () => [running(1, "started; standby", web), running(2, "started; primary", web)];
  t.regex((await tsctl(peer, "exec", "web", "ls")).stderr, /^Using web\.2, one of 2 running tasks of web\n/);
});
