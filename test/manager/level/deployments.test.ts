/** Tests how deployments, clients and new settings meet the cluster's level, with a real manager and tsctl. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { DeploymentPlan, DeploymentsService } from "../../../src/api/generated/tswarm/v1/deployments.js";
import { DowngradesService } from "../../../src/api/generated/tswarm/v1/downgrades.js";
import { LevelsService } from "../../../src/api/generated/tswarm/v1/levels.js";
import { CheckChangesRequest, PlannerService } from "../../../src/api/generated/tswarm/v1/planner.js";
import { combineFeatures, type Feature } from "../../../src/manager/feature.js";
import { FEATURES } from "../../../src/manager/features.js";
import { FIRST_LEVEL, OWN_LEVEL } from "../../../src/model/nodes/levels.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { refusedAs } from "../control/refused-as.js";
import { app, startShop } from "../deployments/shop.js";
import { processService, TestCluster } from "../test-cluster.js";
import { levelIn, lowerLevel, startWorker } from "./bed.js";

const ON_HOST1 = { placement: { constraints: ["node.hostname==host1"] } };

function web(version: number): object {
  const service = app(`web:${version}`) as { deploy: object };
  return { web: { ...service, deploy: { ...service.deploy, ...ON_HOST1 } } };
}

test("deployments wait for the last upgrade while repairs work, and the first one raises the level", async (t) => {
  const { cluster, run, deploy, images } = await startShop(t);
  await run(deploy(web(1)));
  await run(deploy(web(2)));
  await lowerLevel(cluster);
  await startWorker(cluster, "previous");

  const refusal = /needs tswarm 0\.8\.0 on the cluster's nodes, but host2 runs an older version.*"tsctl upgrade"/;
  t.regex(oneLine((await run(deploy(web(3)), 1)).stderr), refusal);
  t.regex(oneLine((await run(deploy(web(3), "--images-only"), 1)).stderr), refusal);
  await refusedAs(t, cluster.call(LevelsService.raiseLevel, {}), status.FAILED_PRECONDITION, refusal);
  t.deepEqual(images(), ["web:2"]);
  await run("service scale --detach shop_web=2");
  await run("stack rollback --yes --verify 0s shop");
  t.deepEqual(images(), ["web:1"]);

  await startWorker(cluster, "own");
  await run(
    deploy({ web: app("web:3", { networks: ["absent"] }, {}) }, "", { networks: { absent: { external: true } } }),
    1,
  );
  t.is(levelIn(cluster), FIRST_LEVEL, "a refused deployment leaves the way back open");
  t.deepEqual((await cluster.call(DowngradesService.check, {})).settings, []);

  t.regex((await run(deploy(web(3)))).stderr, /upgrade is now final/);
  t.is(levelIn(cluster), OWN_LEVEL);
  t.is((await cluster.call(DowngradesService.check, {})).settings.length, 1);
  const { stdout } = await run("events --since 2020-01-01 --until 0s --filter type=cluster");
  t.is(stdout.match(/can no longer be downgraded/g)?.length, 1, stdout);
});

test("beside a manager of Docker's, a deployment works and the level stays", async (t) => {
  const { cluster, run, deploy, images } = await startShop(t);
  await lowerLevel(cluster);
  const role = NodeRole.MANAGER;
  const description = { hostname: "dock", engine: { engineVersion: "28.5.2" } };
  const docker = Node.fromPartial({ id: "dock", role, spec: { desiredRole: role }, description });
  await cluster.manager.store.update((tx) => tx.create("node", docker));
  await run(deploy(web(1)));
  t.deepEqual(images(), ["web:1"]);
  t.like(await cluster.call(LevelsService.raiseLevel, {}), { level: FIRST_LEVEL });
});

test("at the new level, the previous tsctl may change only single services and images", async (t) => {
  const { cluster, run, deploy } = await startShop(t);
  await run(deploy(web(1)));
  const [service] = cluster.manager.store.view((read) => read.all("service"));
  const { spec } = service!;
  const container = { ...(spec!.task!.runtime!.value as object), image: "web:2" };
  const newImage = { ...spec, task: { ...spec!.task, runtime: { $case: "container", value: container } } } as const;
  const scaled = { ...spec, mode: { $case: "replicated", value: { replicas: 3 } } } as const;
  const removed = { serviceIds: [] };
  const dryRun = (fields: Parameters<typeof CheckChangesRequest.fromPartial>[0]) =>
    cluster.call(PlannerService.checkChanges, CheckChangesRequest.fromPartial({ ...fields, clientLevel: FIRST_LEVEL }));
  const submit = (id: string, fields: Parameters<typeof DeploymentPlan.fromPartial>[0]) => {
    const plan = DeploymentPlan.fromPartial({ stack: "shop", ...fields });
    return cluster.call(DeploymentsService.submit, { id, plan, clientLevel: FIRST_LEVEL });
  };
  const isRefused = (call: Promise<unknown>) =>
    refusedAs(t, call, status.FAILED_PRECONDITION, /needs tsctl 0\.8\.0 or later/);

  await dryRun({ services: [{ id: service!.id, spec: scaled }] });
  await dryRun({ services: [{ id: service!.id, spec: newImage }], removed });
  await dryRun({ removed: { serviceIds: [service!.id] } });
  await submit("images", {});
  await isRefused(dryRun({ services: [{ id: service!.id, spec: scaled }], removed }));
  await isRefused(dryRun({ networks: [{ id: "new", spec: { annotations: { name: "back" } } }], removed }));
  await isRefused(submit("files", { retries: true }));
  await isRefused(submit("rollback", { origin: { restores: 1 } }));

  await lowerLevel(cluster);
  await dryRun({ services: [{ id: service!.id, spec: scaled }], removed });
  await submit("files", { retries: true });
});

const LABEL = "com.example.new";
const NEW: Feature = {
  newSettings: [
    {
      level: OWN_LEVEL,
      what: `the label ${LABEL}`,
      isUsedBy: ({ annotations }) => LABEL in (annotations?.labels ?? {}),
    },
  ],
};

test("a new setting is refused below its level, except in a service that has it already", async (t) => {
  const cluster = await TestCluster.start(t, 1, { features: combineFeatures([...FEATURES.all, NEW]) });
  const labelled = (name: string) => processService(name, 0, { annotations: { name, labels: { [LABEL]: "" } } });
  const stored = await cluster.createService(labelled("stored"));
  await lowerLevel(cluster);
  await startWorker(cluster, "previous");
  const isRefused = (text: RegExp) =>
    refusedAs(t, cluster.createService(labelled("web")), status.FAILED_PRECONDITION, text);
  await isRefused(/^the label com\.example\.new needs tswarm 0\.8\.0 .* host2 runs an older version/);
  await cluster.updateService(stored.id, (spec) => ({
    ...spec,
    mode: { $case: "replicated", value: { replicas: 1 } },
  }));

  await startWorker(cluster, "own");
  await isRefused(/accepts new settings after the next "tsctl up"/);
  const services = [{ id: "new web", spec: labelled("web") }];
  const deployment = CheckChangesRequest.fromPartial({ services, removed: {}, clientLevel: OWN_LEVEL });
  t.deepEqual((await cluster.call(PlannerService.checkChanges, deployment)).refusals, []);
  t.is(levelIn(cluster), FIRST_LEVEL, "a dry run raises nothing");

  await cluster.call(LevelsService.raiseLevel, {});
  t.truthy(await cluster.createService(labelled("web")));
});
