/** Tests when `why` says that replicas share a node, and when that is no problem. */

import test from "ava";
import type { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { ListPinsResponse } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { STRATEGY_LABEL } from "../../../src/model/labels/spec-labels.js";
import { writeRefusal } from "../../../src/model/status/refusal.js";
import { volumeUses } from "../../../src/model/volumes/volume-use.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { DOWN, idOf, NOW_MS, node, pending, service, type TaskSpecFields, task } from "../sample-cluster.js";

interface Case {
  /** The node of each slot. */
  readonly on: readonly string[];
  readonly spec?: TaskSpecFields;
  readonly labels?: Record<string, string>;
  readonly others?: readonly Node[];
  readonly strategy?: string;
}

function mounting(source: string, type = MountType.VOLUME): TaskSpecFields {
  return { runtime: { $case: "container", value: { image: "db:1", mounts: [{ type, source, target: "/data" }] } } };
}

function spread({ on, spec, labels, others = [node("h2"), node("h3")], strategy = "spread" }: Case) {
  const mode = { $case: "replicated", value: { replicas: on.length } } as const;
  const db = service("db", spec, { spec: { annotations: { name: "db", labels }, mode } });
  const tasks = on.map((host, at) => task(db, { slot: at + 1, on: host }));
  const pins = ListPinsResponse.fromPartial({
    pins: on.map((host, at) => ({ name: volumeUses(tasks[at]!)[0]?.name, nodeId: idOf(host) })),
  });
  const snapshot = snapshotOf({ nodes: [node("h1"), ...others], services: [db], tasks, pins, strategy });
  return findProblems(snapshot, NOW_MS).filter(({ key }) => key.endsWith("/spread"));
}

const MEMBERS = mounting("data{{.Task.Slot}}");
const TOGETHER = ["h1", "h1"];

test("members that share a node are named, with the move that separates them", (t) => {
  t.like(spread({ on: ["h1", "h2", "h1"], spec: MEMBERS }), [
    {
      severity: "warning",
      summary: "its replicas db.1, db.3 share node h1",
      command: "tsctl volume move --to h3 data3",
    },
  ]);
});

test("services of a group that share a node are named once", (t) => {
  const labels = { "tswarm.group": "etcd" };
  const hosts = { e1: "h1", e2: "h2", e3: "h1" };
  const members = Object.entries(hosts).map(([name, on]) => {
    const one = service(name, mounting(name), { spec: { annotations: { name, labels } } });
    return { service: one, task: task(one, { slot: 1, on }), pin: { name, nodeId: idOf(on) } };
  });
  const snapshot = snapshotOf({
    nodes: ["h1", "h2", "h3"].map((name) => node(name)),
    services: members.map((one) => one.service),
    tasks: members.map((one) => one.task),
    pins: ListPinsResponse.fromPartial({ pins: members.map(({ pin }) => pin) }),
    strategy: "spread",
  });
  t.deepEqual(
    findProblems(snapshot, NOW_MS).map(({ summary, command }) => [summary, command]),
    [["its replicas e1.1, e3.1 share node h1", "tsctl volume move --to h3 e3"]],
  );
});

test("members in directories of a host are separated by a restore, because a move is refused", (t) => {
  const spec = mounting("/srv/db{{.Task.Slot}}", MountType.BIND);
  const [problem] = spread({ on: TOGETHER, spec, labels: { "tswarm.volume.pin": "/data" } });
  t.regex(problem!.cause, /then run "tsctl backup create (\S+)" and "tsctl backup restore \1 --to h2"$/);
  t.regex(problem!.command!, /^tsctl volume inspect /);
});

test("replicas that are all on one node are named, with the rebalancing", (t) => {
  t.like(spread({ on: TOGETHER }), [
    { severity: "warning", summary: "all of its 2 replicas run on node h1", command: "tsctl service rebalance db" },
  ]);
});

const FINE: Readonly<Record<string, Case>> = {
  "one replica": { on: ["h1"] },
  "replicas on two of three nodes": { on: ["h1", "h1", "h2"] },
  "members on nodes of their own": { on: ["h1", "h2"], spec: MEMBERS },
  "more members than nodes": { on: ["h1", "h2", "h3", "h1"], spec: MEMBERS },
  "the only node": { on: TOGETHER, others: [] },
  "another node that is down": { on: TOGETHER, others: [node("h2", DOWN)] },
  "another node that is drained": {
    on: TOGETHER,
    others: [node("h2", { spec: { availability: Availability.DRAIN } })],
  },
  "a constraint": { on: TOGETHER, spec: { placement: { constraints: ["node.hostname==h1"] } } },
  "another platform": { on: TOGETHER, spec: { placement: { platforms: [{ os: "linux", architecture: "arm64" }] } } },
  "nodes without room": { on: TOGETHER, spec: { resources: { reservations: { memoryBytes: 2 ** 31 } } } },
  "a packed service": { on: TOGETHER, labels: { [STRATEGY_LABEL]: "binpack" } },
  "a packed cluster": { on: TOGETHER, strategy: "binpack" },
  "a volume in common": { on: TOGETHER, spec: mounting("data") },
  "a directory in common": { on: TOGETHER, spec: mounting("/srv", MountType.BIND) },
};

for (const [name, fine] of Object.entries(FINE)) {
  test(`no alarm for ${name}`, (t) => t.deepEqual(spread(fine), []));
}

test("a task that waits for its node after a cold start is no problem of its own", (t) => {
  const web = service("web");
  const snapshot = snapshotOf({
    nodes: [node("h1")],
    services: [web],
    tasks: [pending(web, writeRefusal({ kind: "cold-start" }))],
  });
  t.deepEqual(findProblems(snapshot, NOW_MS), []);
});
