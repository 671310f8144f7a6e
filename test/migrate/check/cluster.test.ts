/** Tests what is said about the state of a cluster: its readiness, its volumes, and the interruptions of a drain. */
import test from "ava";
import { Cluster, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  Mount_Type as MountType,
  PortConfig_PublishMode as PublishMode,
  RestartPolicy_RestartCondition as RestartCondition,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
  UpdateStatus,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { ListPinsResponse, VolumeMove_Phase as Phase } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { findingLines } from "../../../src/cli/migrate/findings-text.js";
import { interruption, refusal, warning } from "../../../src/migrate/check/findings.js";
import { hostInterruptions } from "../../../src/migrate/check/interruptions.js";
import { readinessFindings } from "../../../src/migrate/check/readiness.js";
import { holdFindings, volumeFindings } from "../../../src/migrate/check/volumes.js";
import type { Side, Survey } from "../../../src/migrate/survey.js";
import { DOCKER_HOSTS, GLOBAL, JOB, lines, survey, TSWARM_HOSTS, volume, type Workload } from "../surveys.js";

const mounts = [volume("data")];
const PER_SLOT = { mounts: [volume("data{{.Task.Slot}}")], on: ["a", "b"] };
const inState = (state: UpdateState) => ({ service: { updateStatus: UpdateStatus.fromPartial({ state }) } });
const ROTATING = { cluster: Cluster.fromPartial({ rootCa: { rootRotation: {} } }) };
const MOVING = {
  pins: ListPinsResponse.fromPartial({
    moves: [{ phase: Phase.COPYING, fromNodeId: "a", toNodeId: "b", volumes: [{ name: "data" }] }],
  }),
};
const ONE_LOST = ["a leader", "b manager unreachable", "c", "d manager"];

/** The title, the cluster, the host that moves, what is found, and the goal unless it is tswarm. */
const STATES: readonly (readonly [string, Survey, string, RegExp, Side?])[] = [
  ["a cluster at rest", survey([{ mounts, on: ["a"] }], [...DOCKER_HOSTS, "x manager unregistered"]), "a", /^$/],
  ["a manager while another is lost", survey([], ONE_LOST), "a", /^refusal host b: .*quorum/],
  ["a worker while a manager is lost", survey([], ONE_LOST), "c", /^warning host b: [^\n]*$/],
  ["a worker is down", survey([], ["a leader", "b", "c down"]), "a", /^warning host c: the node is down[^\n]*$/],
  ["the host itself is down", survey([], ["a leader", "b", "c down"]), "c", /^refusal host c: the node is down/],
  ["no stand-in", survey([], ["a leader", "b down"]), "a", /^refusal host a: this is the only manager/m],
  ["a root rotation", survey([], DOCKER_HOSTS, ROTATING), "c", /^refusal cluster: the root CA/],
  ["an update", survey([inState(UpdateState.UPDATING)]), "c", /^refusal service db: an update/],
  ["an update, going back", survey([inState(UpdateState.UPDATING)], TSWARM_HOSTS), "c", /^warning/, "docker"],
  [
    "a paused update",
    survey([inState(UpdateState.PAUSED)]),
    "c",
    /^warning service db: the service's update is paused; the move drains/,
  ],
  ["a paused update of a database", survey([{ ...inState(UpdateState.PAUSED), mounts, on: ["a"] }]), "c", /^refusal/],
  [
    "volumes per slot",
    survey([PER_SLOT]),
    "c",
    /^refusal service db: the service has volumes on several hosts.* scale the service to 0/,
  ],
  ["volumes per slot, and a worker returns", survey([PER_SLOT], TSWARM_HOSTS), "c", /^$/, "docker"],
  ["volumes per slot, and a manager returns", survey([PER_SLOT], TSWARM_HOSTS), "b", /^refusal/, "docker"],
  ["a copy for each replica", survey([{ mounts, on: ["a", "b"] }]), "c", /^refusal .*tswarm.volume.scope=per-node$/],
  [
    "a copy for each reader",
    survey([{ mounts: [volume("data", { readonly: true })], on: ["a", "b"] }]),
    "c",
    /^warning/,
  ],
  [
    "replicas that have nowhere else to go",
    survey([{ mounts, on: ["a", "b"], maxReplicas: 1, constraints: ["node.hostname!=c"] }]),
    "c",
    /^$/,
  ],
  ["a global service with a volume", survey([{ mounts, on: ["a", "b"], spec: GLOBAL }]), "c", /^$/],
  [
    "a database without replicas or history",
    survey([{ mounts }]),
    "c",
    /^warning service db: .*cannot tell which host/,
  ],
  ["a job that runs on a volume", survey([{ mounts, on: ["a"], spec: JOB }]), "c", /^refusal service db: this job/],
  ["a job that has ended", survey([{ mounts, before: ["a"], spec: JOB }]), "c", /^warning service db: /],
  ["a volume moves, and a manager returns", survey([], TSWARM_HOSTS, MOVING), "b", /^refusal volume data: /, "docker"],
  ["a volume moves, and another worker returns", survey([], TSWARM_HOSTS, MOVING), "c", /^$/, "docker"],
];

for (const [title, cluster, name, expected, goal = "tswarm"] of STATES) {
  test(`findings: ${title}`, (t) => {
    const moving = cluster.nodes.find(({ id }) => id === name);
    t.regex(lines([...readinessFindings(cluster, moving, goal), ...volumeFindings(cluster, moving, goal)]), expected);
  });
}

test("a hold is announced, and so is the restart that Docker makes of it after a change of credentials", (t) => {
  const withAuth = (registryAuth: string) =>
    survey([{ mounts, on: ["a"], container: { pullOptions: { registryAuth } } }]);
  const found = (cluster: Survey) => lines(holdFindings(cluster, undefined, "tswarm"));
  t.regex(found(withAuth("old")), /^warning service db: a node\.id constraint will keep [^\n]*$/);
  t.regex(
    found({ ...withAuth("new"), tasks: withAuth("old").tasks }),
    /\nwarning service db: .*restarts the tasks once/,
  );
});

const bind = (source: string) => ({ mounts: [volume(source, { type: MountType.BIND })], on: ["a", "b"] });
const restart = (policy: object) => ({
  on: ["a", "b"],
  task: { restart: { condition: RestartCondition.ANY, ...policy } },
});
const HOST_PORT = { endpoint: { ports: [{ targetPort: 80, publishedPort: 80, publishMode: PublishMode.HOST }] } };
const reserving = (cpus: number) => ({ task: { resources: { reservations: { nanoCpus: cpus * 1e9 } } } });

const DRAINS: readonly (readonly [string, readonly Workload[], readonly RegExp[]])[] = [
  ["replicas on several hosts", [{ on: ["a", "b"] }, { name: "elsewhere", on: ["c"], mounts }], []],
  [
    "databases",
    [
      { mounts, on: ["a"] },
      { name: "cache", mounts, on: ["a"] },
    ],
    [/volumes are on that host\): cache, db$/],
  ],
  ["a constraint", [{ on: ["a"], constraints: ["node.hostname==a"] }], [/no other host can run the tasks\): db$/]],
  [
    "room for one of two",
    [
      { name: "one", on: ["a"], ...reserving(1) },
      { name: "two", on: ["a"], ...reserving(1) },
      { name: "others", on: ["b", "b", "c"], ...reserving(1) },
    ],
    [/no other host can run the tasks\): two$/, /all replicas are on the host that moves\): one$/],
  ],
  ["a host-mode port on every host", [{ on: ["a", "b", "c"], spec: HOST_PORT }], [/^fewer/, /host-mode ports/]],
  ["a global service", [{ on: ["a", "b"], spec: GLOBAL }], [/global services/]],
  ["a job", [{ on: ["a"], spec: JOB }], [/^running jobs/]],
  ["an anonymous volume", [{ on: ["a", "b"], mounts: [volume("")] }], [/anonymous volumes is lost: db$/]],
  ["a bind mount", [bind("/srv/uploads")], [/bind mounts/]],
  ["the engine's socket", [bind("/var/run/docker.sock")], []],
  ["no restarts", [restart({ condition: RestartCondition.NONE })], [/restart condition none/]],
  ["limited attempts", [restart({ maxAttempts: 3 })], [/restart attempt/]],
  ["limited attempts within a window", [restart({ maxAttempts: 3, window: { seconds: 120 } })], []],
];

for (const [title, workloads, expected] of DRAINS) {
  test(`a drain with ${title}`, (t) => {
    const cluster = survey(workloads);
    const texts = hostInterruptions(cluster, cluster.nodes[0]!).map(({ text }) => text);
    t.is(texts.length, expected.length, texts.join("\n"));
    for (const [at, pattern] of expected.entries()) t.regex(texts[at]!, pattern);
  });
}

test("the host itself knows the names of standalone containers, and the volumes of images", (t) => {
  const cluster = survey([{ on: ["a", "b"] }]);
  const attachment = Task.fromPartial({
    nodeId: "a",
    status: { state: TaskState.RUNNING },
    spec: { runtime: { $case: "attachment", value: { containerId: "c0ffee" } } },
  });
  const containers = {
    names: new Map([["c0ffee", "desk"]]),
    withImageVolumes: new Set([cluster.tasks[0]!.id]),
    withSocket: ["portainer"],
  };
  const found = hostInterruptions({ ...cluster, tasks: [...cluster.tasks, attachment] }, cluster.nodes[0]!, containers);
  t.regex(lines(found), /anonymous volumes is lost: db\n.*created again: desk\n.*Docker's socket.*: portainer$/);
});

test("the report gives a text once for all its subjects, wraps, and ends with the refusals", (t) => {
  const findings = [
    refusal("cluster", "wait"),
    warning("service db", "its update is paused"),
    warning("service web", "its update is paused"),
    interruption("host a", "down until the host is back: db"),
    interruption("host b", "down until the host is back: db"),
  ];
  const down = ["    - down until the host is", "      back: db"];
  t.deepEqual(findingLines(findings, 30), [
    "Interruptions:",
    "  host a",
    ...down,
    "  host b",
    ...down,
    "",
    "Warnings:",
    "  services db, web",
    "    - its update is paused",
    "",
    "Cannot move:",
    "  cluster",
    "    - wait",
  ]);
});

test("the report gives each clause of a finding its own line, and never wraps a command", (t) => {
  const text =
    'the runtime is missing; the engine has lost it; to register it, run "tswarmd engine-setup --state-dir /srv"';
  t.deepEqual(findingLines([refusal("host a", text)], 30), [
    "Cannot move:",
    "  host a",
    "    - the runtime is missing",
    "      The engine has lost it.",
    "      To register it:",
    "        tswarmd engine-setup --state-dir /srv",
  ]);
});
