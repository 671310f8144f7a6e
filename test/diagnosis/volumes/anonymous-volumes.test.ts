/** Tests when files in anonymous volumes are a problem of their service. */
import test from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { anonymousProblem } from "../../../src/diagnosis/volumes/anonymous-volumes.js";
import { ANONYMOUS_DATA_LABEL } from "../../../src/model/labels/node-labels.js";
import { VOLUMES_FROM_LABEL } from "../../../src/model/labels/task-label.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { node, service, task } from "../sample-cluster.js";

const CACHE = { target: "/data/", volumeOptions: { labels: { "tswarm.volume.scope": "per-node" } } };

for (const [what, report, mounts, state, isNamed] of [
  ["files of a running task", '{"ID":["/data"]}', [], TaskState.RUNNING, true],
  ["files of a task that has ended", '{"ID":["/data"]}', [], TaskState.FAILED, false],
  ["files that the task has inherited", '{"donor":["/data"]}', [], TaskState.RUNNING, true],
  ["files of another task", '{"other":["/data"]}', [], TaskState.RUNNING, false],
  ["files in a mount that is declared a cache", '{"ID":["/data"]}', [CACHE], TaskState.RUNNING, false],
  ["a report that is not JSON", "{", [], TaskState.RUNNING, false],
  ["a report of another form", '{"ID":[7]}', [], TaskState.RUNNING, false],
] as const) {
  test(`${what}: ${isNamed ? "a warning" : "no problem"}`, (t) => {
    const db = service("db", { runtime: { $case: "container", value: { image: "db", mounts: [...mounts] } } });
    const one = {
      ...task(db, { state }),
      annotations: { name: "", indices: [], labels: { [VOLUMES_FROM_LABEL]: "donor" } },
    };
    const host = node("h1", {}, { [ANONYMOUS_DATA_LABEL]: report.replace("ID", one.id) });
    const problem = anonymousProblem({
      snapshot: snapshotOf({ nodes: [host], services: [db], tasks: [one] }),
      service: db,
      nowMs: 0,
    });
    t.is(
      problem && `${problem.severity}: ${problem.cause.split(";")[0]}`,
      isNamed ? "warning: task db.1 has files in an anonymous volume at /data" : undefined,
    );
  });
}
