/** Tests which numbers a node gives to ports in host mode that have none. */
import test from "ava";
import { type NodePorts, numberedPorts, withChosenPorts } from "../../../src/agent/network/free-ports.js";
import { type LocalTask, readTask } from "../../../src/agent/network/local-task.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_PublishMode as PublishMode } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { withFreePorts } from "../../../src/model/ports/free-ports.js";

function taskWith(numbers: readonly number[], labels: Record<string, string> = {}, id = "one"): Task {
  const ports = numbers.map((publishedPort, at) => ({
    publishedPort,
    targetPort: 80 + at,
    publishMode: PublishMode.HOST,
  }));
  return Task.fromPartial({ id, serviceAnnotations: { name: "web", labels }, endpoint: { ports, spec: { ports } } });
}

function connected(task: Task, node: Partial<NodePorts> = {}): LocalTask {
  return withChosenPorts(readTask(task).task, task, {
    tasks: [],
    readTaken: () => () => false,
    random: () => 0,
    ...node,
  });
}

const numbersOf = (ports: readonly { readonly publishedPort: number }[]) => ports.map((port) => port.publishedPort);

test("a task that the leader has not marked opens no port and reports none", (t) => {
  const task = taskWith([0, 8080]);
  t.deepEqual(numbersOf(connected(task).hostPorts), [8080]);
  t.deepEqual(numbersOf(numberedPorts(task, connected(task))), [8080]);
});

test("the numbers avoid the task's own and the node's, and wrap around", (t) => {
  const task = withFreePorts(taskWith([0, 61_000, 0]));
  const local = connected(task, { random: () => 0.99999, readTaken: () => (port) => port.publishedPort === 61_001 });
  t.deepEqual(numbersOf(numberedPorts(task, local)), [65_535, 61_000, 61_002]);
  t.throws(() => connected(task, { readTaken: () => () => true }), { message: /no free tcp port/ });
});

test("a task keeps its numbers, by its sandbox or else by its status, and its addresses", (t) => {
  const task = withFreePorts(taskWith([0, 0], { "tswarm.publish-on": "127.0.0.1::80" }));
  const local = connected(task);
  t.deepEqual(
    local.hostPorts.map(({ targetPort, addresses }) => [targetPort, addresses]),
    [
      [81, undefined],
      [80, ["127.0.0.1"]],
    ],
  );
  const later = { random: () => 0.5, readTaken: () => () => true };
  t.deepEqual(connected(task, { ...later, tasks: [local] }), local);
  const reported = Task.fromPartial({ ...task, status: { portStatus: { ports: [...numberedPorts(task, local)] } } });
  t.deepEqual(connected(reported, later), local);
});

test("a task that asks for a number which another one has got is rejected", (t) => {
  const tasks = [connected(withFreePorts(taskWith([0])))];
  t.throws(() => connected(taskWith([61_000], {}, "two"), { tasks }), { message: /port 61000\/tcp is in use by task/ });
});
