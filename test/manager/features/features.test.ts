/** Adds a feature to a real manager, and checks which admission steps each way of writing a service passes. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import {
  ControlService,
  UpdateServiceRequest_Rollback as Rollback,
} from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { Node, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { HistoryService } from "../../../src/api/generated/tswarm/v1/history.js";
import { CheckChangesRequest, PlannerService } from "../../../src/api/generated/tswarm/v1/planner.js";
import { type AdmissionStep, WITH_ROLLBACK, type WritePath } from "../../../src/manager/control/hooks.js";
import { checkPromotion, dockerLimitsOf } from "../../../src/manager/docker-guards/feature-use.js";
import { combineFeatures, type Feature } from "../../../src/manager/feature.js";
import { FEATURES } from "../../../src/manager/features.js";
import { hasPlugins, neededPlugins } from "../../../src/manager/scheduler/plugins.js";
import { admittedSpec } from "../../../src/manager/serving/docker-leader/checked-writes.js";
import { enforcesAllowLists, PACKET_FILTER_LABEL } from "../../../src/model/labels/node-labels.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { refusedAs } from "../control/refused-as.js";
import { writeContext } from "../service-write.js";
import { type PartialServiceSpec, processService, TestCluster } from "../test-cluster.js";
import { GREETING, GREETING_LABEL, GreetingsService } from "./greeting.js";

const features = combineFeatures([...FEATURES.all, GREETING]);

const greeted = (word: string, more: PartialServiceSpec = {}, label = GREETING_LABEL): ServiceSpec =>
  processService("web", 0, { annotations: { name: "web", labels: { [label]: word } }, ...more });

test("a feature needs its own files and one line in the list", async (t) => {
  const cluster = await TestCluster.start(t, 1, { features });
  await refusedAs(t, cluster.createService(greeted("hey")), status.INVALID_ARGUMENT, /"hey" is not hello or hi$/);
  const job = greeted("hi", { mode: { $case: "globalJob", value: {} } });
  await refusedAs(t, cluster.createService(job), status.INVALID_ARGUMENT, /^jobs are not greeted$/);
  const plan = CheckChangesRequest.fromPartial({ services: [{ id: "new", spec: job }] });
  t.like((await cluster.call(PlannerService.checkChanges, plan)).refusals, [{ reason: "jobs are not greeted" }]);

  const service = await cluster.createService(greeted("hello"));
  await cluster.manager.idle();
  t.is(await cluster.call(GreetingsService.list, ""), "hello web");

  const docker = Node.fromPartial({ description: { hostname: "dock", engine: { engineVersion: "28.5.2" } } });
  const runtime = { $case: "container", value: { image: `web@sha256:${"0".repeat(64)}` } } as const;
  await cluster.updateService(service.id, () => greeted("hello", { task: { runtime } }));
  t.throws(() => cluster.manager.store.view((read) => checkPromotion(read, docker, features)), {
    message:
      "node dock runs Docker, and cannot be a manager while service web uses the label tswarm.greeting: Docker greets nobody",
  });
  t.like(dockerLimitsOf(service, features).at(-1), { effect: "Docker greets nobody" });
});

test("a feature declares what the nodes of its tasks must support", (t) => {
  const isGreeted = ({ serviceAnnotations }: Task): boolean => serviceAnnotations?.labels[GREETING_LABEL] !== undefined;
  const task = Task.fromPartial({ serviceAnnotations: { labels: { [GREETING_LABEL]: "hi" } } });
  const takers = (feature: Feature): boolean[] => {
    const needed = neededPlugins(task, combineFeatures([...FEATURES.all, feature]));
    const withoutFilter = { ...AGENT_LABELS, [PACKET_FILTER_LABEL]: "none" };
    return [{ labels: AGENT_LABELS }, { labels: withoutFilter }, { engineVersion: "28.5.2" }].map((engine) =>
      hasPlugins(needed, Node.fromPartial({ description: { engine } })),
    );
  };
  const greetings = { type: "Feature", name: "greetings" } as const;
  t.deepEqual(takers({}), [true, true, true]);
  t.deepEqual(takers({ plugin: (one) => isGreeted(one) && greetings }), [true, true, false]);
  t.deepEqual(takers({ plugin: () => ({ ...greetings, isOn: enforcesAllowLists }) }), [true, false, false]);
});

test("a manager runs without any feature", async (t) => {
  const cluster = await TestCluster.start(t, 1, { features: combineFeatures([]) });
  const { id } = await cluster.createService(processService("web", 2));
  t.is((await cluster.untilRunning(id, 2)).length, 2);
});

test("two features cannot answer the same question about tasks", (t) => {
  t.throws(() => combineFeatures([...FEATURES.all, { tasks: { isHeldBack: () => true } }]), {
    message: /same task hook/,
  });
});

test("every way of writing a service passes the stages of the steps that name it, in their order", async (t) => {
  const seen = new Map<WritePath, string>();
  const note = (path: WritePath, stage: string): undefined =>
    void seen.set(path, `${seen.get(path) ?? ""} ${stage}`.trim());
  const watching: AdmissionStep = {
    paths: WITH_ROLLBACK,
    check: ({ path }) => note(path, "check"),
    prepare: async ({ path }) => note(path, "prepare"),
    verify: ({ path }) => note(path, "verify"),
    apply: (service, { path }) => note(path, "apply") ?? service,
  };
  const onlyNew: AdmissionStep = { paths: ["create"], verify: ({ path }) => note(path, "second") };
  const watched = combineFeatures([...FEATURES.all, { admission: [watching, onlyNew] }]);
  const cluster = await TestCluster.start(t, 1, { features: watched });
  const { id: serviceId } = await cluster.createService(processService("web", 0));
  const current = async () => {
    await cluster.manager.idle();
    return { serviceId, serviceVersion: cluster.service(serviceId)!.meta!.version };
  };
  const spec = greeted("b", {}, "a");
  await cluster.call(ControlService.updateService, { ...(await current()), spec, rollback: Rollback.NONE });
  await cluster.call(ControlService.updateService, { ...(await current()), spec, rollback: Rollback.PREVIOUS });
  await cluster.call(HistoryService.rollBack, { ...(await current()), revision: 2 });
  await cluster.call(
    PlannerService.checkChanges,
    CheckChangesRequest.fromPartial({ services: [{ id: serviceId, spec }] }),
  );
  await admittedSpec({ ...writeContext(cluster.manager.store), features: watched }, serviceId, spec);
  t.deepEqual(Object.fromEntries(seen), {
    create: "check prepare verify second apply",
    update: "check prepare verify apply",
    rollback: "check prepare verify apply",
    "rollback-to": "check prepare verify apply",
    "dry-run": "check verify",
    "docker-leader": "check prepare verify",
  });
});
