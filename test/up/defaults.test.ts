/** Tests which services of a project overlap, which wait for each other, and when its file switches the undo off. */
import test from "ava";
import { Node, Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { UpdateConfig_UpdateOrder as Order, TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import type { StackPlan } from "../../src/rollout/plan/plan.js";
import type { Stack } from "../../src/rollout/stack.js";
import { type OverlapFacts, overlapLine, withOverlaps } from "../../src/stacks/project/defaults/overlap.js";
import { dependenciesOf, possibleWorkers } from "../../src/stacks/project/defaults/shared-code.js";
import { loadFiles } from "../stacks/load-text.js";

const ROUTE = { "tswarm.http.host": "shop.test", "tswarm.http.port": "80" };
const GIB = 2 ** 30;

function load(content: object, isProject = true): Stack {
  const files = { "compose.yaml": JSON.stringify(content) };
  return loadFiles(files, { readsBuilds: true, ...(isProject && { meaning: "compose" }) });
}

const web = (keys: object = {}, deploy: object = {}): object => ({
  build: ".",
  deploy: { labels: ROUTE, ...deploy },
  ...keys,
});
const reserving = (memory: string): object => web({}, { resources: { reservations: { memory } } });

const FACTS: OverlapFacts = {
  isTakenOver: false,
  networks: [],
  nodes: [Node.fromPartial({ id: "n1", spec: {}, description: { resources: { memoryBytes: 4 * GIB } } })],
  tasks: [
    Task.fromPartial({
      nodeId: "n1",
      spec: { resources: { reservations: { memoryBytes: GIB } } },
      status: { state: TaskState.RUNNING },
    }),
  ],
};

/** The reason for which the service is down during an update; undefined if its tasks overlap. */
const OVERLAPS: Readonly<Record<string, readonly [services: object, reason?: string, facts?: Partial<OverlapFacts>]>> =
  {
    "two labels": [{ web: web() }],
    "other settings of updates": [{ web: web({}, { update_config: { delay: "1s" } }) }],
    "a published port, a tmpfs and a read-only mount": [
      { web: web({ ports: ["80:80"], tmpfs: "/tmp", volumes: ["/etc/ssl:/ssl:ro"] }) },
    ],
    "room for two": [{ web: reserving("1500m") }],
    "start-first in spite of a name": [
      { web: web({ container_name: "web" }, { update_config: { order: "start-first" } }) },
    ],
    "an order": [{ web: web({}, { update_config: { order: "stop-first" } }) }, "its order is stop-first"],
    "a pulled image": [{ web: web({ build: undefined, image: "nginx" }) }, "an image that the project does not build"],
    "a takeover": [{ web: web() }, "taken over", { isTakenOver: true }],
    container_name: [{ web: web({ container_name: "web" }) }, "container_name"],
    "a writable mount": [{ web: web({ volumes: ["/srv:/data"] }) }, "write to /data"],
    "a port of the host": [{ web: web({ ports: [{ target: 81, published: 81, mode: "host" }] }) }, "port in host mode"],
    "the host's network": [{ web: web({ network_mode: "host" }) }, "host's network or LAN"],
    "a device": [{ web: web({ devices: ["/dev/fuse"] }) }, "a device"],
    "at-most-one": [{ web: web({}, { labels: { ...ROUTE, "tswarm.at-most-one": "true" } }) }, "only one task"],
    "no room for two": [{ web: reserving("2g") }, "no node has room"],
    "one replica for each node": [{ web: web({}, { placement: { max_replicas_per_node: 1 } }) }, "no node has room"],
    "a sidecar that writes": [
      { web: web(), log: { image: "a", network_mode: "service:web", volumes: ["/srv:/log"] } },
      "its sidecar log",
    ],
  };

for (const [title, [services, reason, more]] of Object.entries(OVERLAPS)) {
  test(`a routed service with ${title} ${reason ? "stops" : "starts"} first`, (t) => {
    const facts = { ...FACTS, ...more };
    const stack = withOverlaps(load({ services }), facts);
    const service = stack.services.find(({ name }) => name === "web")!;
    t.is(service.spec.update?.order === Order.START_FIRST, reason === undefined);
    t.regex(
      overlapLine(service, stack, facts, 1)!,
      new RegExp(reason ? `down for a moment.*${reason}` : "while the old one still runs"),
    );
    t.is(overlapLine(service, stack, facts, 2) === undefined, reason !== undefined, "a second replica serves");
  });
}

test("a service without a route keeps its order", (t) => {
  const stack = load({ services: { worker: { build: "." } } });
  t.deepEqual(withOverlaps(stack, FACTS), stack);
});

/** Plans an update of all services, or their creation. */
function planOf(services: object, isUpdate = true): StackPlan {
  const planned = load({ services }).services.map((wanted) => ({
    wanted,
    name: wanted.name,
    live: isUpdate ? Service.fromPartial({ spec: wanted.spec }) : undefined,
    action: isUpdate ? ("update" as const) : ("create" as const),
    changes: [],
  }));
  return { stack: "shop", networks: [], drift: [], payloads: [], orphans: [], services: planned };
}

const STEPS = { pre_start: [{ command: "migrate" }] };
const WORKER = { build: "." };
const JOB = { build: ".", deploy: { mode: "replicated-job", labels: { "tswarm.schedule": "0 3 * * *" } } };

const WAITS: Readonly<Record<string, readonly [services: object, waits: readonly string[], isUpdate?: false]>> = {
  "a worker waits for the steps and the check": [
    { web: web(STEPS), worker: WORKER },
    ["worker: web migrated", "worker: web healthy"],
  ],
  "in a first release only for the steps": [{ web: web(STEPS), worker: WORKER }, ["worker: web migrated"], false],
  "a job waits for the steps": [{ web: web(STEPS), report: JOB }, ["report: web migrated"]],
  "so does a server": [{ web: web(STEPS), api: { ...WORKER, expose: [80] } }, ["api: web migrated"]],
  "an image is shared too": [
    { web: web({ build: undefined, image: "a" }), worker: { image: "a" } },
    ["worker: web healthy"],
  ],
  "other code waits for nothing": [{ web: web(STEPS), worker: { build: "./worker" }, db: { image: "db" } }, []],
  "depends_on comes first": [
    { web: web({ ...STEPS, depends_on: ["cache"] }), cache: { image: "c", depends_on: ["worker"] }, worker: WORKER },
    ["web: cache started", "cache: worker started"],
  ],
  "two services with steps take turns": [{ a: { ...WORKER, ...STEPS }, b: { ...WORKER, ...STEPS } }, ["b: a migrated"]],
};

for (const [title, [services, waits, isUpdate]] of Object.entries(WAITS)) {
  test(`shared code: ${title}`, (t) => {
    const plan = planOf(services, isUpdate);
    const all = dependenciesOf(
      plan,
      possibleWorkers(plan).map(({ name }) => name),
    );
    const found = [...all].flatMap(([name, list]) => list.map((one) => `${name}: ${one.service} ${one.condition}`));
    t.deepEqual(found.sort(), [...waits].sort());
  });
}

const withAction = (action: string) => ({ web: { image: "a", deploy: { update_config: { failure_action: action } } } });

for (const [title, file, rollsBack] of [
  [
    "an update_config without a failure_action",
    { services: { web: { image: "a", deploy: { update_config: {} } } } },
    true,
  ],
  ["failure_action: rollback", { services: withAction("rollback") }, true],
  ["failure_action: pause", { services: withAction("pause") }, false],
  ["failure_action: continue", { services: withAction("continue") }, false],
  ["x-tswarm-rollback: false", { services: { web: { image: "a" } }, "x-tswarm-rollback": false }, false],
  ["x-tswarm-rollback: true beside a pause", { services: withAction("pause"), "x-tswarm-rollback": true }, true],
] as const) {
  test(`${title} leaves the undo ${rollsBack ? "on" : "off"}, under up and stack deploy`, (t) => {
    for (const isProject of [true, false]) t.like(load(file, isProject), { options: { rollsBack }, warnings: [] });
  });
}

test("the keys at the top of a file are never ignored in silence", (t) => {
  const services = { web: { image: "a" } };
  t.regex(
    load({ services, "x-tswarm-defaults": 0.6 }).options?.remark ?? "",
    /x-tswarm-defaults has no effect any more/,
  );
  t.regex(
    load({ services, "x-tswarm-rolback": false }).warnings.join(),
    /x-tswarm-rolback is unknown and has no effect/,
  );
  t.regex(
    load({ services: { web: { image: "a", "x-tswarm-rollback": false } } }).warnings.join(),
    /move it to the top/,
  );
});
