/** Tests what a return to Docker says of the ingress, restricted ports, schedules and backups. */
import test from "ava";
import { UpdateStatus } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupOverview } from "../../../src/api/generated/tswarm/v1/backups.js";
import { IngressStatus } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { NotificationTarget } from "../../../src/api/generated/tswarm/v1/notifications.js";
import { ListPinsResponse } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { returnFindings } from "../../../src/migrate/check/back.js";
import { volumeFindings } from "../../../src/migrate/check/volumes.js";
import {
  changedObjects,
  lostChanges,
  objectDigests,
  serviceContents,
} from "../../../src/migrate/move/object-digests.js";
import { needsAssessment, reversalFindings } from "../../../src/migrate/move/prepare.js";
import type { Survey } from "../../../src/migrate/survey.js";
import { writeUpdate } from "../../../src/model/status/update-report.js";
import { JOB, lines, pinned, survey, TSWARM_HOSTS, type Workload } from "../surveys.js";

const NOTHING = /^$/;
const using = (workload: Workload) => survey([workload], TSWARM_HOSTS);
const having = (more: Partial<Survey>) => survey([], TSWARM_HOSTS, more);
const ingressOn = (nodeId: string) => ({
  ingress: IngressStatus.fromPartial({ settings: { isEnabled: true }, proxies: [{ nodeId }] }),
});
const backedUpOn = (nodeId: string) => ({
  ...pinned({ data: nodeId }),
  backups: BackupOverview.fromPartial({
    targets: [{ name: "s3" }],
    statuses: [{ volume: "data", schedule: "@daily" }],
  }),
});
/** The volume is locked by the operation "x", and its newest backup has the given id. */
const locked = (runId: string, nodeId: string) => ({
  pins: ListPinsResponse.fromPartial({ pins: [{ name: "data", nodeId, moveId: "x" }] }),
  backups: BackupOverview.fromPartial({ statuses: [{ volume: "data", run: { id: runId, nodeId } }] }),
});
const ROUTED = { labels: { "tswarm.http.host": "shop.example.com", "tswarm.http.port": "80" } };
const RESTRICTED = {
  labels: { "tswarm.publish-on": "127.0.0.1:5432" },
  spec: { endpoint: { ports: [{ publishedPort: 5432, targetPort: 5432 }] } },
};
const LISTED = { ...RESTRICTED, labels: { "tswarm.allow-from": "10.0.0.1" } };
const LIST = /^refusal service db: .*tswarm.allow-from[^\n]*$/;
const CRONJOB = {
  service: { updateStatus: UpdateStatus.fromPartial({ message: writeUpdate({ kind: "on-schedule" }) }) },
};
const ROUTE = /^refusal service db: .*tswarm.http.host/;
const PORT = /^refusal service db: .*tswarm.publish-on[^\n]*$/;
const INGRESS = /^refusal cluster: .*"tsctl ingress disable"[^\n]*$/;
const TARGET = /^refusal backup target s3: [^\n]*$/;
const PHONE = NotificationTarget.fromPartial({ name: "phone" });
const BUSY = /^refusal volume data: the volume is being backed up or restored/;

/** The title, the cluster, and what is found when the manager b and when the worker c returns. */
const RETURNS: readonly (readonly [string, Survey, RegExp, RegExp])[] = [
  ["a route to the worker", using({ ...ROUTED, on: ["c"] }), ROUTE, ROUTE],
  ["a route to another host", using({ ...ROUTED, on: ["a"] }), ROUTE, NOTHING],
  ["a proxy on the worker", having(ingressOn("c")), INGRESS, /^refusal host c: it runs the HTTPS proxy/],
  ["a proxy on another host", having(ingressOn("a")), INGRESS, NOTHING],
  ["a list of the worker's task", using({ ...LISTED, on: ["c"] }), LIST, LIST],
  [
    "a list on another host",
    using({ ...LISTED, on: ["a"] }),
    LIST,
    /^warning service db: .*will not accept connections on the ports/,
  ],
  ["a restricted port of the worker's task", using({ ...RESTRICTED, on: ["c"] }), PORT, PORT],
  [
    "a restricted port of another task",
    using({ ...RESTRICTED, on: ["a"] }),
    PORT,
    /^warning service db: .*will not accept connections/,
  ],
  ["a schedule", using({ spec: JOB, labels: { "tswarm.schedule": "@daily" } }), /^refusal .*tswarm.schedule/, NOTHING],
  ["the labels of swarm-cronjob", using(CRONJOB), /^refusal service db: .*swarm-cronjob/, NOTHING],
  ["backups of the worker's volume", having(backedUpOn("c")), TARGET, /^refusal volume data: its backups/],
  ["backups of another volume", having(backedUpOn("a")), TARGET, NOTHING],
  ["a backup that runs on the worker", having(locked("x", "c")), NOTHING, BUSY],
  ["a notification target", having({ notifications: [PHONE] }), /^refusal .*"tsctl notify rm phone"/, NOTHING],
  ["a restore", having(locked("earlier", "a")), BUSY, BUSY],
];

for (const [title, cluster, ...expected] of RETURNS) {
  test(`a return to Docker beside ${title}`, (t) => {
    for (const [at, node] of cluster.nodes.slice(1).entries())
      t.regex(lines([...returnFindings(cluster, node), ...volumeFindings(cluster, node, "docker")]), expected[at]!);
  });
}

test("a reversal judges a demoted manager as a manager, unless Docker still leads", (t) => {
  const found = (cluster: Survey, wasManager: boolean) => lines(reversalFindings(cluster, { nodeId: "c", wasManager }));
  t.regex(found(having(ingressOn("a")), true), INGRESS);
  t.is(found(having(ingressOn("a")), false), "");
  t.is(found(survey([{ ...ROUTED, on: ["a"] }], ["a leader", "c tswarm"]), true), "");
});

test("an interrupted return is assessed again only where it would discard what has changed since", (t) => {
  t.true(needsAssessment({ goal: "docker", isOnlyHost: true }, "tswarm", "docker"));
  t.false(needsAssessment({ goal: "docker", isOnlyHost: true }, undefined, "docker"));
  t.false(needsAssessment({ goal: "docker", isOnlyHost: false }, "tswarm", "docker"));
  t.true(needsAssessment({ goal: "tswarm", isOnlyHost: false }, "tswarm", "docker"));
  t.false(needsAssessment({ goal: "docker", isOnlyHost: true }, "tswarm", "tswarm"));
});

test("the only host would lose what Docker's saved state has no place for", (t) => {
  const saved = objectDigests(survey([{}], ["a leader"]));
  const changes = (workload: Workload, more: Partial<Survey>) =>
    changedObjects(saved, objectDigests(survey([workload], ["a leader tswarm"], more)));
  t.deepEqual(changes({}, { ingress: IngressStatus.fromPartial({ settings: {} }) }), []);
  t.deepEqual(changes(CRONJOB, { ...ingressOn("a"), ...backedUpOn("a") }), [
    "backup target s3",
    "the HTTPS proxy",
    "the switch for swarm-cronjob's labels",
  ]);
});

const AT_IMPORT: Workload = { on: ["a"], container: { env: ["A=1", "B=2"] } };
const REDEPLOYMENTS: readonly (readonly [string, Workload, boolean])[] = [
  ["the same", {}, false],
  ["defaults spelled out", { container: { env: ["B=2", "A=1"], stopGracePeriod: { seconds: 10 } } }, false],
  ["a forced restart", { task: { forceUpdate: 1 } }, false],
  ["another value of a variable", { container: { env: ["A=1", "B=3"] } }, true],
  ["another label", { labels: { team: "shop" } }, true],
  ["more replicas", { on: ["a", "a"] }, true],
  ["a new service of that name", { service: { id: "other" } }, true],
];

for (const [title, change, isLost] of REDEPLOYMENTS) {
  test(`the only host loses ${isLost ? "a change" : "nothing"} after a deployment of ${title}`, (t) => {
    const imported = survey([AT_IMPORT], ["a leader"]);
    const released = { spec: {}, objects: objectDigests(imported) };
    const service = { specVersion: { index: 7 }, ...change.service };
    const now = survey([{ ...AT_IMPORT, ...change, service }], ["a leader tswarm"]);
    t.deepEqual(lostChanges({ ...released, contents: serviceContents(imported) }, now), isLost ? ["service db"] : []);
    t.deepEqual(lostChanges(released, now), ["service db"], "an earlier release has saved only versions");
    t.deepEqual(lostChanges(released, imported), []);
  });
}
