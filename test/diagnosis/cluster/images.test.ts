/** Tests what `why` says about the images that the cluster keeps. */

import test from "ava";
import {
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { ClusterImage } from "../../../src/api/generated/tswarm/v1/cluster_images.js";
import { viewerSnapshot } from "../../../src/dashboard/server/hidden-values.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { problemsOf } from "../../../src/diagnosis/problem.js";
import { leaderGaps } from "../../../src/diagnosis/sources/sources.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { ago, NOW_MS, node, restarting, service, task } from "../sample-cluster.js";

const services = ["api", "web"].map((name) =>
  service(name, { runtime: { $case: "container", value: { image: `tswarm.internal/${name}:1` } } }),
);
const CLUSTER = { nodes: [node("h1")], services, tasks: services.map((one) => task(one)) };
const DOWN = { problem: "node h2 is down", wantedCopies: 3 };

const CASES: Readonly<Record<string, readonly [images: readonly Partial<ClusterImage>[], ...summaries: string[]]>> = {
  "all copies are there": [[{ services: ["web"] }]],
  "no service needs the image": [[DOWN]],
  "a copy is missing": [[{ ...DOWN, services: ["web"] }], "the image of web has fewer than 3 copies"],
  "one cause is one problem": [
    ["web", "api"].map((name) => ({ ...DOWN, services: [name] })),
    "2 images of api, web have fewer than 3 copies",
  ],
  "no copy is left": [[{ ...DOWN, services: ["web"], isLost: true }], "the image of web is not available to new tasks"],
};

for (const [title, [images, ...summaries]] of Object.entries(CASES)) {
  test(title, (t) => {
    const snapshot = snapshotOf({ ...CLUSTER, images: images.map((one) => ClusterImage.fromPartial(one)) });
    const problems = problemsOf(findProblems(viewerSnapshot(snapshot), NOW_MS), services[1]!.id);
    t.deepEqual(
      problems.map(({ summary }) => summary),
      summaries,
    );
  });
}

test("no rollback is advised to an image without copies, and no docker pull of one of the cluster", (t) => {
  const before = `sha256:${"1".repeat(64)}`;
  const now = `sha256:${"2".repeat(64)}`;
  const running = (digest: string) =>
    ({ runtime: { $case: "container", value: { image: `tswarm.internal/web:1@${digest}` } } }) as const;
  const web = service("web", running(now), {
    previousSpec: { task: running(before) },
    updateStatus: { state: UpdateState.PAUSED, startedAt: ago(30) },
  });
  const advice = (isLost: boolean, reason: string) => {
    const tasks = restarting(web, `image tswarm.internal/web:1 cannot be pulled: ${reason}`, TaskState.REJECTED);
    const images = [ClusterImage.fromPartial({ digest: before, isLost })];
    const snapshot = viewerSnapshot(snapshotOf({ ...CLUSTER, services: [web], tasks, images }));
    return problemsOf(findProblems(snapshot, NOW_MS), web.id).map(({ command }) => command);
  };
  const lost = "no node has one of the image's layers: push the image again";
  t.deepEqual(advice(false, lost), ["tsctl service rollback web"]);
  t.deepEqual(advice(true, lost), ["tsctl image push IMAGE"]);
  t.deepEqual(advice(true, "the cluster's leader does not answer"), ["tsctl service inspect web"]);
});

test("without the leader's answer, the images count as not checked", (t) => {
  t.true(leaderGaps(snapshotOf(CLUSTER)).some(({ source }) => source === "images"));
});
