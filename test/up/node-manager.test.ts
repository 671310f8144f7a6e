/** What managers do with a service that has files of a project. */

import { status } from "@grpc/grpc-js";
import test from "ava";
import { reportedStep } from "../../src/agent/worker/task-status.js";
import { ControlService, CreateSecretRequest } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType, TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { dockerLimitsOf } from "../../src/manager/docker-guards/feature-use.js";
import { stepTask } from "../../src/manager/features/tasks/pre-start/step-job.js";
import { FEATURES } from "../../src/manager/features.js";
import { PROJECT_FILE } from "../../src/model/docker/docker-limits.js";
import { OUTDATED_LABEL } from "../../src/model/labels/task-label.js";
import {
  markOutdatedFiles,
  type ProjectMount,
  projectFilesLabel,
  projectMounts,
} from "../../src/model/stacks/project-files.js";
import { conflictNoteOf, engineWarningOf } from "../../src/model/status/task-facts.js";
import { writeReport } from "../../src/model/status/task-report.js";
import { containerOf } from "../../src/model/workload.js";
import { AGENT_LABELS } from "../agent-labels.js";
import { refusedAs } from "../manager/control/refused-as.js";
import { outcomeOf, placeAll, ready, stateOf, tasks } from "../manager/scheduler/sample-cluster.js";
import { TestCluster } from "../manager/test-cluster.js";
import { partReference } from "./node-files.js";

const TREE = { target: "/conf", readOnly: "a" };
const TASK = { spec: { runtime: { $case: "container" as const, value: { labels: projectFilesLabel([TREE]) } } } };

test("a manager refuses files of a project that no node could provide", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const request = CreateSecretRequest.fromPartial({ spec: { annotations: { name: "part" }, data: Buffer.of(1) } });
  const { secret } = await cluster.call(ControlService.createSecret, request);
  const create = (entries: readonly ProjectMount[]): Promise<Service> => {
    const value = {
      image: "a",
      labels: projectFilesLabel(entries),
      secrets: [partReference(secret!.id, "a", "part")],
      mounts: [{ type: MountType.BIND, source: "/srv/shop", target: "/data" }],
    };
    const mode = { $case: "replicated", value: { replicas: 0 } } as const;
    const task = { runtime: { $case: "container" as const, value } };
    return cluster.createService(ServiceSpec.fromPartial({ annotations: { name: "web" }, mode, task }));
  };
  for (const [entries, message] of [
    [[], /need the container label/],
    [[{} as ProjectMount], /cannot be read/],
    [[TREE, TREE], /are listed twice/],
    [[{ ...TREE, readOnly: "b" }], /need secrets that the service does not have/],
    [[{ ...TREE, target: "/data" }], /cannot share the path with a mount/],
    [[{ target: "/conf", follow: "a" }], /need a local volume or a bind mount/],
    [[{ target: "/data", subpath: "../x" }], /have an invalid subpath/],
  ] as const) {
    await refusedAs(t, create(entries), status.INVALID_ARGUMENT, message);
  }
  const service = await create([TREE]);
  t.true(dockerLimitsOf(service, FEATURES).includes(PROJECT_FILE));
  t.deepEqual(projectMounts(containerOf(stepTask(service, { command: ["x"] }))), [TREE]);
});

test("a task with files of a project avoids Docker's nodes", (t) => {
  const docker = ready("docker", { description: { engine: { engineVersion: "28.5.2" } } });
  const nodes = [ready("new", { description: { engine: { labels: AGENT_LABELS } } }), docker];
  t.deepEqual(outcomeOf(placeAll(stateOf(nodes, []), tasks(3, TASK), {})).counts, { new: 3 });
});

test("only a task of an earlier version is told that its files are outdated", (t) => {
  const service = Service.fromPartial({ specVersion: { index: 2 } });
  const marked = [1, 2].map((index) =>
    markOutdatedFiles(Task.fromPartial({ ...TASK, specVersion: { index } }), service),
  );
  t.deepEqual(
    marked.map(({ annotations }) => annotations?.labels[OUTDATED_LABEL]),
    ["", undefined],
  );
});

test("a task's status names conflicts once, beside the engine's warning", (t) => {
  const started = { warning: "no swap", conflicts: ["/a;\n", "/b", "/c", "/d"] };
  const first = reportedStep({ state: TaskState.RUNNING }, Task.create(), started);
  t.deepEqual(reportedStep(first, Task.create(), started), first);
  const task = Task.fromPartial({ status: { state: first.state, ...writeReport(first) } });
  t.deepEqual([conflictNoteOf(task), engineWarningOf(task)], ["/a??, /b, /c and 1 more", "no swap"]);
});
