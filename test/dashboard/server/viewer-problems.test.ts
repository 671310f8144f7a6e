/** A viewer gets the same kinds of problems as an operator, in clusters with any mix of faults, and none of the values that are hidden. */

import assert from "node:assert/strict";
import test from "ava";
import * as fc from "fast-check";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupRun_Phase as Phase } from "../../../src/api/generated/tswarm/v1/backups.js";
import { ClusterImage } from "../../../src/api/generated/tswarm/v1/cluster_images.js";
import { ListDeploymentsResponse } from "../../../src/api/generated/tswarm/v1/deployments.js";
import { HealthReport } from "../../../src/api/generated/tswarm/v1/node_reports.js";
import { NotificationTarget } from "../../../src/api/generated/tswarm/v1/notifications.js";
import { VariableList } from "../../../src/api/generated/tswarm/v1/project_variables.js";
import { PullObstacles } from "../../../src/api/generated/tswarm/v1/pull_checks.js";
import { GetRecoveryResponse } from "../../../src/api/generated/tswarm/v1/recovery.js";
import { JobRun_State as RunState, ScheduleStatus } from "../../../src/api/generated/tswarm/v1/schedules.js";
import { Silence } from "../../../src/api/generated/tswarm/v1/silences.js";
import { VolumePin } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { viewerSnapshot } from "../../../src/dashboard/server/hidden-values.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { ALL_SOURCES } from "../../../src/diagnosis/sources/sources.js";
import {
  type ClusterObjects,
  type ClusterSnapshot,
  snapshotOf,
} from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NO_COPIES } from "../../../src/operations/volumes/filled-copies.js";
import { NO_PINS } from "../../../src/operations/volumes/pins.js";
import { overview, run, status } from "../../diagnosis/sample-backups.js";
import { DOWN, idOf, NOW_MS, node, pending, restarting, service, task } from "../../diagnosis/sample-cluster.js";
import { routed, serving } from "../../diagnosis/sample-ingress.js";
import { forAll } from "../../for-all.js";
import { notYetText, unhealthyText } from "../../task-errors.js";

const PRIVATE = "private-value";
const MOUNT = {
  type: 1,
  source: "data",
  target: "/data",
  volumeOptions: { driverConfig: { options: { o: `addr=nas,password=${PRIVATE}` } } },
};
const APP = service("app", {
  runtime: { $case: "container", value: { image: "app:1", env: [`KEY=${PRIVATE}`], mounts: [MOUNT] } },
  logDriver: { name: "loki", options: { url: `https://${PRIVATE}@logs.test` } },
});
const CHECK = { status: 1, output: `the key ${PRIVATE} is wrong` };
const SITE = routed("site");

const TASKS = [
  [task(APP)],
  restarting(APP, "task: non-zero exit (1)"),
  restarting(APP, "task: non-zero exit (137): out of memory"),
  restarting(APP, unhealthyText(3, CHECK, 1000)),
  restarting(APP, `failed to initialize logging driver: https://${PRIVATE}@logs.test`, TaskState.REJECTED),
  [task(APP, { state: TaskState.STARTING, err: notYetText(CHECK, 1000), created: 200 })],
  [pending(APP, "no suitable node (insufficient resources on 1 node)")],
  [task(APP, { on: "h2" })],
];
const REPORTS: readonly Parameters<typeof HealthReport.fromPartial>[0][] = [
  {},
  { network: { conntrack: { used: 100, limit: 100 } } },
  { network: { forwardingBlockedBy: "chain FORWARD" } },
  { network: { nameServers: [{ address: "192.0.2.53", serviceIds: [APP.id] }] } },
  { network: { missedNames: [{ serviceId: APP.id, name: PRIVATE, count: 9, firstAgeMs: 60_000 }] } },
  { host: { pause: { count: 2, durationMs: 8000 } } },
];
const BACKUP_ERRORS = [`the dump command exited with status 1: -p${PRIVATE}`, `repository /mnt/${PRIVATE} is full`];

const oneOf = <T>(values: readonly T[]): fc.Arbitrary<T> => fc.constantFrom(...values);

const CLUSTERS: fc.Arbitrary<ClusterObjects> = fc
  .record({
    second: oneOf([node("h2"), node("h2", DOWN)]),
    tasks: oneOf(TASKS),
    report: oneOf(REPORTS),
    serverErrors: oneOf([0, 500]),
    backup: oneOf([status(), ...BACKUP_ERRORS.map((error) => status({ run: run(Phase.FAILED, { error }) }))]),
    runState: oneOf([RunState.SUCCEEDED, RunState.FAILED]),
    imageProblem: oneOf(["", "only node h2 has it"]),
    deliveryError: oneOf(["", "it answered with status 500"]),
  })
  .map(({ second, tasks, report, serverErrors, backup, runState, imageProblem, deliveryError }) => {
    const site = serving([SITE], { lastMinute: [600, serverErrors] });
    const last = { number: 1, state: runState, reason: PRIVATE };
    return {
      nodes: [...site.nodes!, second],
      services: [SITE, APP],
      tasks: [...site.tasks!, ...tasks],
      ingress: {
        ...site.ingress,
        settings: { ...site.ingress.settings!, acmeDirectory: `https://ca.test/${PRIVATE}` },
      },
      pins: { ...NO_PINS, pins: [VolumePin.fromPartial({ name: "rows", serviceIds: [APP.id] })] },
      filledCopies: { ...NO_COPIES, copies: [{ name: "rows", nodeId: idOf("h1"), node: "h1", stack: undefined }] },
      backups: overview(backup),
      schedules: [ScheduleStatus.fromPartial({ serviceId: APP.id, last })],
      images: [ClusterImage.fromPartial({ problem: imageProblem, services: ["app"] })],
      notifications: [NotificationTarget.fromPartial({ name: "team", error: deliveryError })],
      holds: GetRecoveryResponse.fromPartial({
        recovery: { services: [{ id: "new", name: "new", newerNodeIds: [idOf("h1")] }] },
      }),
      variables: [VariableList.fromPartial({ project: "shop", variables: [{ name: "KEY", isPending: true }] })],
      silences: [Silence.fromPartial({ scope: { problem: "node-down" }, until: { seconds: NOW_MS } })],
      deployments: ListDeploymentsResponse.fromPartial({
        entries: [{ deployment: { stack: "shop", failure: { message: PRIVATE } } }],
        stacks: [{ stack: "shop", half: { number: 2, ahead: ["site"], behind: ["app"] } }],
      }),
      pullObstacles: PullObstacles.fromPartial({
        obstacles: [{ serviceId: APP.id, image: "app:1", nodeIds: [idOf("h1")] }],
      }),
      strategy: "spread",
      openDatabases: [],
      encryption: { isDeclined: false },
      expiringClients: [{ name: "ci", expiresMs: NOW_MS, usedMs: 0 }],
      reports: new Map([[idOf("h1"), { report: HealthReport.fromPartial(report), askedMs: 0, answeredMs: 0 }]]),
    };
  });

test("a viewer sees the same kinds of problems as an operator, and no hidden value", async (t) => {
  const seen = new Set<string>();
  const outline = (snapshot: ClusterSnapshot) =>
    findProblems(snapshot, NOW_MS).map(
      ({ kind, severity, subject, silence }) => `${kind} ${severity} ${subject.name} ${!!silence}`,
    );
  await forAll(t, [CLUSTERS], { numRuns: 300 }, (objects) => {
    t.deepEqual(
      ALL_SOURCES.flatMap(([name]) => (objects[name] ? [] : name)),
      [],
      "each source needs faults here",
    );
    const snapshot = snapshotOf(objects);
    const viewer = viewerSnapshot(snapshot);
    assert.deepEqual(outline(viewer), outline(snapshot));
    const problems = findProblems(viewer, NOW_MS);
    assert.doesNotMatch(JSON.stringify(problems), new RegExp(PRIVATE));
    for (const { kind } of problems) seen.add(kind);
  });
  t.true(seen.size >= 12 && !seen.has("rule-failed"), [...seen].join());
});
