/** Tests which specifications ask for the same tasks. */
import test from "ava";
import { type ContainerSpec, EndpointSpec, TaskSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { ProcessSpec } from "../../src/api/generated/tswarm/v1/process.js";
import { isSameEndpoint, isSameTask } from "../../src/model/task-meaning.js";
import { processRuntime } from "../../src/model/workload.js";

type Task = Parameters<typeof TaskSpec.fromPartial>[0];

const container = (value: Parameters<typeof ContainerSpec.fromPartial>[0]): Task => ({
  runtime: { $case: "container", value },
});
const process = (value: Parameters<typeof ProcessSpec.fromPartial>[0]): Task => ({
  runtime: processRuntime(ProcessSpec.fromPartial(value)),
});
const mounts = (...targets: readonly string[]) => ({ mounts: targets.map((target) => ({ target })) });
const ZERO = { seconds: 0, nanos: 0 };
const ANY = 2;

const CASES: readonly (readonly [what: string, one: Task, other: Task, isSame: boolean])[] = [
  ["empty objects", {}, { resources: { limits: {}, reservations: {} }, placement: {}, logDriver: {} }, true],
  ["the default restart policy", {}, { restart: { condition: ANY, delay: { seconds: 5 }, window: ZERO } }, true],
  ["no restart delay", {}, { restart: { condition: ANY, delay: ZERO } }, false],
  ["no restarts", {}, { restart: {} }, false],
  ["no swap", {}, { resources: { swapBytes: 0 } }, false],
  ["a swappiness of 0", {}, { resources: { memorySwappiness: 0 } }, false],
  ["a swappiness of -1", {}, { resources: { memorySwappiness: -1 } }, true],
  ["a container's empty objects", container({}), container({ dnsConfig: {}, privileges: {}, healthcheck: {} }), true],
  ["no new privileges", container({}), container({ privileges: { noNewPrivileges: true } }), false],
  ["the default grace period", process({}), process({ stopGracePeriod: { seconds: 10 } }), true],
  ["no grace period", container({}), container({ stopGracePeriod: ZERO }), false],
  ["no init, whatever the engine's default is", container({}), container({ init: false }), false],
  [
    "a health check with zeros",
    container({ healthcheck: { test: ["NONE"] } }),
    container({ healthcheck: { test: ["NONE"], interval: ZERO, startInterval: ZERO } }),
    true,
  ],
  [
    "a tmpfs without options",
    container({ mounts: [{}] }),
    container({ mounts: [{ tmpfsOptions: { options: "null" } }] }),
    true,
  ],
  [
    "sorted ulimits",
    container({ ulimits: [{ name: "b" }, { name: "a" }] }),
    container({ ulimits: [{ name: "a" }, { name: "b" }] }),
    true,
  ],
  ["a container's sorted mounts", container(mounts("/a/b", "/a")), container(mounts("/a", "/a/b")), true],
  ["a process's sorted mounts", process(mounts("/b", "/a")), process(mounts("/a", "/b")), true],
  ["a process's sorted nested mounts", process(mounts("/a/b", "/a")), process(mounts("/a", "/a/b")), false],
  ["sorted arguments", container({ args: ["b", "a"] }), container({ args: ["a", "b"] }), false],
];

for (const [what, one, other, isSame] of CASES) {
  test(`${what}: ${isSame ? "the same" : "other"} tasks`, (t) => {
    t.is(isSameTask(TaskSpec.fromPartial(one), TaskSpec.fromPartial(other)), isSame);
  });
}

test("an endpoint with a virtual IP and no ports is the default", (t) => {
  t.true(isSameEndpoint(undefined, EndpointSpec.fromPartial({})));
  t.false(isSameEndpoint(undefined, EndpointSpec.fromPartial({ mode: 1 })));
});
