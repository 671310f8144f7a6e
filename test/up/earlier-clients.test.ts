/**
 * Makes the calls of tsctl 0.5.0 and 0.6.0. earlier-clients-released.test.ts runs the same tests with the real ones.
 */
import { randomUUID } from "node:crypto";
import test from "ava";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { DeploymentPlan, DeploymentsService } from "../../src/api/generated/tswarm/v1/deployments.js";
import { CheckChangesRequest, PlannerService } from "../../src/api/generated/tswarm/v1/planner.js";
import { withKeptSettings } from "../../src/manager/features/stacks/deployments/earlier-plan.js";
import { withKeptRecord } from "../../src/manager/features/stacks/earlier-clients/kept-record.js";
import { lostSettings } from "../../src/manager/features/stacks/earlier-clients/lost-settings.js";
import { COMPOSE_LABELS, SERVICE_LABEL } from "../../src/model/stacks/compose-labels.js";
import { MEANING_LABEL } from "../../src/model/stacks/compose-meaning.js";
import { isOver } from "../../src/model/stacks/deployments.js";
import { DEFAULTS_LABEL } from "../../src/model/stacks/project-defaults.js";
import { PATHS_LABEL } from "../../src/model/stacks/project-volumes.js";
import { IMAGE_VOLUME_LABEL, RENEWAL } from "../../src/model/volumes/image-volumes.js";
import { PIN_LABEL } from "../../src/model/volumes/volume-directories.js";
import { containerOf } from "../../src/model/workload.js";
import { listServices } from "../../src/operations/objects.js";
import { IMAGE_LABEL } from "../../src/rollout/stack.js";
import { findPathsConfig, pathsIn } from "../../src/stacks/project/paths-record.js";
import type { TestCluster } from "../manager/test-cluster.js";
import { type EarlierUp, testEarlierClients } from "./earlier-clients.js";

/** Returns what an earlier client makes of the file, given what this one has made of it. */
function specOf({ version, args, image }: EarlierUp, deployed: Service): ServiceSpec {
  const spec = ServiceSpec.decode(ServiceSpec.encode(deployed.spec!).finish());
  const container = containerOf(spec.task)!;
  Object.assign(container, { image });
  Object.assign(spec.annotations!.labels, { [IMAGE_LABEL]: image });
  if (args.includes("--images-only")) return spec;
  Reflect.deleteProperty(spec.annotations!.labels, DEFAULTS_LABEL);
  Object.assign(spec.task!.placement ?? {}, { constraints: [] });
  for (const mount of container.mounts) Object.assign(mount, { source: mount.source.replace(RENEWAL, "") });
  if (version === "0.5.0") for (const label of COMPOSE_LABELS) Reflect.deleteProperty(container.labels, label);
  return { ...spec, update: undefined };
}

/** The service as it was last seen, which stands for the file after `down`. */
const lastSeen = new WeakMap<TestCluster, Service>();

testEarlierClients(async (up) => {
  const connection = up.cluster.connect(up.t);
  const [before] = await listServices(connection);
  if (before) lastSeen.set(up.cluster, before);
  const spec = specOf(up, lastSeen.get(up.cluster)!);
  if (!before) {
    // `down` has removed the networks and the secrets too.
    Object.assign(spec.task!, { networks: [] });
    Object.assign(containerOf(spec.task)!, { secrets: [] });
  }
  const changes = CheckChangesRequest.fromPartial({ services: [{ id: before?.id ?? "new shop_web", spec }] });
  const [refusal] = (await connection.call(PlannerService.checkChanges, changes)).refusals;
  if (refusal) return `${refusal.name}: ${refusal.reason}`;
  if (up.version === "0.5.0") {
    const config = (await findPathsConfig(connection, "shop"))!;
    const labels = { [PATHS_LABEL]: JSON.stringify({ paths: pathsIn(config).paths }) };
    const record = { ...config.spec!, annotations: { ...config.spec!.annotations!, labels } };
    const update = { configId: config.id, configVersion: config.meta?.version, spec: record };
    await connection.call(ControlService.updateConfig, update);
  }
  const services = [{ name: "shop_web", key: "web", before, spec }];
  const [id, plan] = [randomUUID(), DeploymentPlan.fromPartial({ stack: "shop", services, origin: {}, detach: true })];
  await connection.call(DeploymentsService.submit, { id, plan });
  for (let cursor = ""; ;) {
    const request = { id, stack: "shop", cursor, hasSeenFailure: false, interrupts: false };
    const answer = await connection.call(DeploymentsService.follow, request);
    if (isOver(answer.deployment!)) return undefined;
    cursor = answer.cursor;
  }
});

const IN_PLACE = { name: "./data", inPlace: { source: "/srv/data" } };
const recordOf = (paths: object, others: object = {}) => ({ [PATHS_LABEL]: JSON.stringify(paths), ...others });

const RECORDS: Readonly<Record<string, readonly [before: object, asked: object, stored?: object]>> = {
  "0.5.0 keeps --keep and the paths of the node, and adds a path": [
    recordOf({ kept: ["./data"], paths: [{ ...IN_PLACE, isOfNode: true }] }, { other: "1" }),
    recordOf({ paths: [IN_PLACE, { name: "./new" }] }),
    recordOf({ paths: [{ ...IN_PLACE, isOfNode: true }, { name: "./new" }], kept: ["./data"] }, { other: "1" }),
  ],
  "a later client empties --keep": [
    recordOf({ kept: ["./data"], paths: [IN_PLACE] }),
    recordOf({ kept: [], paths: [IN_PLACE] }),
  ],
  "a later client removes the last path in place": [
    recordOf({ kept: ["./data"], paths: [IN_PLACE] }),
    recordOf({ paths: [] }),
  ],
  "a later client removes another label": [recordOf({ paths: [] }, { other: "1" }), recordOf({ paths: [] })],
  "a damaged record is replaced": [recordOf({ paths: [null], owners: {} }), recordOf({ paths: [] })],
};

for (const [title, [before, asked, stored = asked]] of Object.entries(RECORDS)) {
  test(`the record: ${title}`, (t) => t.deepEqual<object, object>(withKeptRecord({ ...asked }, { ...before }), stored));
}

function serviceWith(container: object, labels: object = {}, constraints: string[] = []): ServiceSpec {
  const value = { labels: { [SERVICE_LABEL]: "web" }, ...container };
  return ServiceSpec.fromPartial({
    annotations: { name: "shop_web", labels: { [MEANING_LABEL]: "compose", ...labels } },
    task: { runtime: { $case: "container", value }, placement: { constraints } },
  });
}

test("the volume of an image is lost unless the file mounts something in its place", (t) => {
  const mount = { type: MountType.VOLUME, source: "shop_web.1--data", target: "/data" };
  const before = serviceWith({ mounts: [{ ...mount, volumeOptions: { labels: { [IMAGE_VOLUME_LABEL]: "" } } }] });
  t.regex(lostSettings(serviceWith({}), before, {})!, /without its data in \/data; use tsctl 0\.7\.0 or later$/);
  t.is(lostSettings(serviceWith({ mounts: [mount] }), before, {}), undefined);
  t.is(lostSettings(serviceWith({ mounts: [{ ...mount, source: "shop_named" }] }), before, {}), undefined);
});

test("--keep refuses 0.5.0, but not a later client that changes a service of 0.5.0 in place", (t) => {
  const [record, old] = [recordOf({ kept: ["./data"], paths: [IN_PLACE] }), serviceWith({ labels: {} })];
  t.regex(lostSettings(old, serviceWith({}), record)!, /paths of --keep; use tsctl 0\.6\.0 or later$/);
  t.is(lostSettings(old, old, record), undefined);
});

test("a plan of 0.6.0 keeps the pin of a file, and writes no service only for its defaults", (t) => {
  const amended = (before: ServiceSpec, spec: ServiceSpec, restores = 0) => {
    const plan = DeploymentPlan.fromPartial({ origin: { restores }, services: [{ before: { spec: before }, spec }] });
    return withKeptSettings(plan, undefined).services[0]!.spec;
  };
  const file = { mounts: [{ source: "/srv/app.db", target: "/app.db" }] };
  const pinned = serviceWith(file, { [PIN_LABEL]: "/app.db" });
  t.is(amended(pinned, serviceWith(file, {}, ["node.id==n1"]))!.annotations!.labels[PIN_LABEL], "/app.db");
  t.deepEqual(amended(pinned, serviceWith(file)), serviceWith(file));
  const isNew = serviceWith({}, { [DEFAULTS_LABEL]: "0.7" });
  t.is(amended(isNew, serviceWith({})), undefined);
  t.deepEqual(amended(isNew, serviceWith({}), 3), serviceWith({}));
});
