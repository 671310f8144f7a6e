/** Tests which problems a snapshot has. */

import test from "ava";
import { Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { TaskState as State } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { findProblems } from "../../src/diagnosis/find-problems.js";
import { problemsOf } from "../../src/diagnosis/problem.js";
import { strandedReason } from "../../src/manager/features/storage/volumes/wait-reasons.js";
import { FILTERS } from "../../src/manager/scheduler/filters.js";
import * as labels from "../../src/model/labels/node-labels.js";
import { writeHold } from "../../src/model/status/refusal.js";
import { type ClusterObjects, snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { manager, NOW_MS, node, pending, problemLine, restarting, service, task } from "./sample-cluster.js";
import { EXIT, H1, H2_DOWN, HEALTHY, having, NO_ENGINE, ONE_PROBLEM, refusedBy, WEB } from "./sample-problems.js";

function lines(objects: ClusterObjects): readonly string[] {
  return findProblems(snapshotOf(objects), NOW_MS).map(problemLine);
}

for (const [title, objects] of Object.entries(HEALTHY)) {
  test(`no problem: ${title}`, (t) => t.deepEqual(lines(objects), []));
}

for (const [title, [objects, expected]] of Object.entries(ONE_PROBLEM)) {
  test(`one problem: ${title}`, (t) => {
    const found = lines(objects);
    t.is(found.length, 1, found.join("\n"));
    t.regex(found[0]!, expected);
  });
}

test("every refusal of the scheduler gives a problem with a command", (t) => {
  for (const { name } of FILTERS) {
    const found = lines(having(WEB, (of) => pending(of, refusedBy(name))));
    t.regex(found.join("\n"), /^error web \| .+ \| .+ \| tsctl .+$/, name);
  }
});

test("a dead node under fifty services is one problem, which each of them has", (t) => {
  const services = Array.from({ length: 50 }, (_, at) =>
    service(`s${at}`, { placement: { constraints: ["node.hostname==h2"] } }),
  );
  const tasks = services.map((of) => pending(of, refusedBy("ready")));
  const problems = findProblems(snapshotOf({ nodes: [H1, H2_DOWN], services, tasks }), NOW_MS);
  t.deepEqual(
    problems.map(({ summary }) => summary),
    ["the node is down, and s0, s1, s2 and 47 more are missing replicas"],
  );
  t.deepEqual(problemsOf(problems, services[49]!.id), problems);
  t.deepEqual(problemsOf(problems, H1.id), []);
});

test("a stopped engine is the problem of a service whose container it should stop", (t) => {
  const objects = having(WEB, (of) => ({ ...task(of), desiredState: State.SHUTDOWN }), {
    nodes: [node("h1", {}, NO_ENGINE)],
  });
  const problems = problemsOf(findProblems(snapshotOf(objects), NOW_MS), WEB.id);
  t.true(problems.some(({ kind }) => kind === "node-engine"));
});

test("an engine that refuses the cluster's images is a problem once a service has such an image", (t) => {
  const nodes = [node("h1", {}, { "tswarm.engine.image-problem": "its insecure-registries are in the way" })];
  const causes = (image: string) => {
    const services = [
      Service.fromPartial({ id: "s", spec: { task: { runtime: { $case: "container", value: { image } } } } }),
    ];
    const problems = findProblems(snapshotOf({ nodes, services }), NOW_MS);
    return problems.flatMap(({ kind, cause }) => (kind === "node-images" ? [cause] : []));
  };
  t.deepEqual(causes("nginx"), []);
  t.deepEqual(causes(`tswarm.internal/app:1@sha256:${"a".repeat(64)}`), ["its insecure-registries are in the way"]);
});

test("a volume behind a stopped engine is neither to be moved nor released", (t) => {
  const stopped = node("h1", {}, NO_ENGINE);
  const reason = writeHold(strandedReason("data", "h1", stopped, { kind: "plugins" }));
  const text = lines(having(WEB, (of) => pending(of, reason), { nodes: [stopped] })).join("\n");
  t.regex(reason, /volume data is on node h1, which runs no containers: the Docker Engine/);
  t.notRegex(reason + text, /volume (move|release)/);
});

test("a release is never offered while the volume's node is up, whatever keeps the task from it", (t) => {
  const nodes = [
    node("h1"),
    node("h1", {}, NO_ENGINE),
    node("h1", {}, { [labels.ENGINE_PROBLEM_LABEL]: labels.ENGINE_UNPROVEN }),
  ];
  for (const up of nodes) {
    for (const availability of [Availability.ACTIVE, Availability.PAUSE, Availability.DRAIN]) {
      const holder = { ...up, spec: { ...up.spec!, availability } };
      for (const { name: kind } of FILTERS) {
        const reason = writeHold(strandedReason("data", "h1", holder, { kind }, true));
        const text = lines(having(WEB, (of) => pending(of, reason), { nodes: [holder] })).join("\n");
        t.notRegex(reason + text, /volume release|backup restore|empty/);
      }
    }
  }
});

test("errors come before warnings", (t) => {
  const nodes = [manager("h1"), node("h2", {}, { [labels.DISK_PRESSURE_LABEL]: "full" })];
  const problems = findProblems(snapshotOf(having(WEB, (of) => restarting(of, EXIT), { nodes })), NOW_MS);
  t.deepEqual(
    problems.map(({ subject }) => subject.name),
    ["web", "h2"],
  );
});

test("a long start period hides a member that is not healthy for only five minutes", (t) => {
  const value = { healthcheck: { startPeriod: { seconds: 3600 } } };
  const severities = (labels: Record<string, string>) => {
    const db = service(
      "db",
      { runtime: { $case: "container", value } },
      { spec: { annotations: { name: "db", labels } } },
    );
    return [290, 310, 3700].map((created) => {
      const starting = { state: State.STARTING, err: "task: not healthy yet: it took long", created };
      return lines(having(db, (of) => task(of, starting)))[0]?.split(" ")[0];
    });
  };
  t.deepEqual(severities({ "tswarm.max-unavailable": "1" }), [undefined, "warning", "error"]);
  t.deepEqual(severities({}), [undefined, undefined, "error"]);
});
