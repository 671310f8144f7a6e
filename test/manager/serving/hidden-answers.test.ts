/** Puts a secret into every field that may hold one, and searches for them in all that limited and read-only certificates are told. */

import type { Client } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { unaryHandler } from "../../../src/agent/calls/call-handler.js";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { LogsService } from "../../../src/api/generated/docker/swarmkit/v1/logbroker.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { WatchActionKind, WatchRequest, WatchService } from "../../../src/api/generated/docker/swarmkit/v1/watch.js";
import { AddressCheckService } from "../../../src/api/generated/tswarm/v1/address_check.js";
import { ClusterImagesService } from "../../../src/api/generated/tswarm/v1/cluster_images.js";
import { DeploymentsService } from "../../../src/api/generated/tswarm/v1/deployments.js";
import { FailureLogsService } from "../../../src/api/generated/tswarm/v1/failure_logs.js";
import { HistoryService } from "../../../src/api/generated/tswarm/v1/history.js";
import { IngressService, IngressSettings } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { LevelsService } from "../../../src/api/generated/tswarm/v1/levels.js";
import { InspectorService } from "../../../src/api/generated/tswarm/v1/link.js";
import { PlannerService } from "../../../src/api/generated/tswarm/v1/planner.js";
import { ProjectVariablesService } from "../../../src/api/generated/tswarm/v1/project_variables.js";
import { RecoveriesService } from "../../../src/api/generated/tswarm/v1/recovery.js";
import { ReleasesService } from "../../../src/api/generated/tswarm/v1/releases.js";
import { SchedulesService } from "../../../src/api/generated/tswarm/v1/schedules.js";
import { ServiceImagesService } from "../../../src/api/generated/tswarm/v1/service_images.js";
import { TaskTrafficService } from "../../../src/api/generated/tswarm/v1/task_traffic.js";
import { VolumeMove, VolumeMove_Phase, VolumePinsService } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { NodeVolume, VolumeAccessService } from "../../../src/api/generated/tswarm/v1/volumes.js";
import { systemClock } from "../../../src/async/clock.js";
import { MOVES } from "../../../src/manager/features/storage/volumes/records.js";
import { addExtension } from "../../../src/manager/resource-records.js";
import { LIMITED_CALLS } from "../../../src/manager/serving/limited/calls.js";
import { outputOf, tsctlAt } from "../../dashboard/server/client.js";
import { connectAs } from "../client-identity.js";
import { WITHOUT_HEARTBEATS } from "../manager-group.js";
import { serveCalls } from "../node-link.js";
import { nodeId, TestCluster } from "../test-cluster.js";

interface Method {
  readonly path: string;
  requestSerialize(request: object): Buffer;
  requestDeserialize(bytes: Buffer): object;
}

const METHODS: readonly Method[] = [
  ControlService,
  LogsService,
  ClusterImagesService,
  DeploymentsService,
  LevelsService,
  FailureLogsService,
  HistoryService,
  IngressService,
  InspectorService,
  PlannerService,
  ProjectVariablesService,
  RecoveriesService,
  ReleasesService,
  SchedulesService,
  ServiceImagesService,
  TaskTrafficService,
  AddressCheckService,
  VolumePinsService,
  VolumeAccessService,
].flatMap((service) => Object.values(service));
const DUMP = "tswarm.backup.dump";
const OF_OTHERS = "acme ca config default dns dump earlier env hook job log mount move process share step volume";
const OWN = ["ownconfig", "ownenv"];

function secretsIn(text: string): readonly string[] {
  return [...new Set([...text.matchAll(/private-([a-z]+)-/g)].map(([, name]) => name!))].sort();
}

/** Sends one request. @returns the bytes of all answers, and the error @param last the text after which a stream is cancelled */
function ask(client: Client, method: Method, fields: object, last?: string): Promise<string> {
  const request = method.requestSerialize({
    ...method.requestDeserialize(Buffer.alloc(0)),
    ...fields,
  });
  const same = (bytes: Buffer): Buffer => bytes;
  const stream = client.makeBidiStreamRequest(method.path, same, same, { deadline: Date.now() + 30_000 });
  let text = "";
  stream.end(request);
  return new Promise((resolve) => {
    stream.on("data", (bytes: Buffer) => {
      text += bytes.toString("latin1");
      if (last !== undefined && text.includes(last)) stream.cancel();
    });
    stream.on("error", ({ message }) => resolve(text + message)).on("end", () => resolve(text));
  });
}

/** Lets the first node say that it has a volume of another stack. */
async function serveVolume(t: ExecutionContext, { client }: TestCluster): Promise<void> {
  const options = { type: "cifs", device: "//nas/private-share-", o: "password=private-volume-" };
  const volume = NodeVolume.fromPartial({
    name: "bank_files",
    driver: "local",
    options,
    labels: { [DUMP]: "private-dump-" },
  });
  const list = unaryHandler(VolumeAccessService.list, async ({ name }) => ({
    volumes: name === "" ? [volume] : [],
    problem: "",
  }));
  serveCalls(t, client, [list]);
  const answer = () => ask(client, VolumeAccessService.list, { nodeId: nodeId(1) });
  await until("the node answers", async () => (await answer()).includes("bank_files"));
}

async function clusterWithSecrets(t: ExecutionContext): Promise<TestCluster> {
  const cluster = await TestCluster.start(t, 0, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  const { store } = cluster.manager;
  const service = (...args: readonly string[]) => outputOf(tsctlAt(cluster.socket)("service", ...args));
  const create = (name: string, ...args: readonly string[]) =>
    service("create", "-d", "--name", name, "--label", `com.docker.stack.namespace=${name.split("_")[0]}`, ...args);
  await store.update((tx) => {
    const stored = tx.all("cluster")[0]!;
    const taskDefaults = { logDriver: { name: "splunk", options: { "splunk-token": "private-default-" } } };
    const externalCas = [{ protocol: 0, url: "https://127.0.0.1:1/private-ca-", options: {}, caCert: Buffer.alloc(0) }];
    const spec = { ...stored.spec!, taskDefaults, caConfig: { ...stored.spec!.caConfig!, externalCas } };
    tx.update("cluster", { ...stored, spec });
    addExtension(tx, MOVES.kind);
    const volumes = [{ name: "bank_old", labels: { [DUMP]: "private-move-" } }];
    const since = { seconds: Math.floor(Date.now() / 1000) };
    MOVES.put(tx, VolumeMove.fromPartial({ id: "move", phase: VolumeMove_Phase.DONE, volumes, since }));
  });
  for (const name of ["config", "ownconfig"]) {
    const spec = { annotations: { name, labels: {}, indices: [] }, data: Buffer.from(`private-${name}-`) };
    await cluster.call(ControlService.createConfig, { spec: { ...spec, templating: undefined } });
    await cluster.call(ControlService.createSecret, {
      spec: { ...spec, data: Buffer.from("private-secret-"), templating: undefined, driver: undefined },
    });
  }
  const image = ["--image", "127.0.0.1:1/web", "--no-resolve-image"];
  const steps = JSON.stringify([{ command: ["migrate"], environment: { KEY: "private-step-" } }]);
  const hooks = JSON.stringify([{ command: ["warm"], environment: { KEY: "private-hook-" } }]);
  await create("shop_web", ...image, "--env", "KEY=private-ownenv-", "--config", "ownconfig", "--secret", "ownconfig");
  await create("bank_worker", "--env", "KEY=private-earlier-", "--", "/bin/true");
  await service("update", "-d", "--env-add", "KEY=private-process-", "bank_worker");
  await create(
    "bank_job",
    "--mode",
    "replicated-job",
    "--label",
    "tswarm.schedule=@daily",
    "--env",
    "KEY=private-job-",
    "--",
    "/bin/true",
  );
  await create(
    ...(["bank_web", ...image, "--env", "KEY=private-env-", "--config", "config", "--secret", "config"] as const),
    ...["--log-driver", "splunk", "--log-opt", "splunk-token=private-log-", "--label", `tswarm.pre-start=${steps}`],
    ...["--container-label", `com.tswarm.post-start=${hooks}`],
    ...["--mount", "type=volume,src=data,dst=/data,volume-opt=type=cifs,volume-opt=o=password=private-mount-"],
  );
  for (const project of ["shop", "bank"]) {
    await outputOf(tsctlAt(cluster.socket)("env", "set", "-p", project, "KEY=private-variable-"));
  }
  for (const domain of ["first.test", "last.test"]) {
    const dns = {
      provider: "httpreq",
      endpoint: `https://127.0.0.1:1/private-dns-/${domain.length}`,
      domains: [domain],
    };
    const settings = IngressSettings.fromPartial({ acmeDirectory: "https://127.0.0.1:1/private-acme-", dns });
    await cluster.call(IngressService.configure, { settings });
  }
  const agent = await cluster.join(1);
  await serveVolume(t, cluster);
  const jobId = store.view((read) => read.find("service", "name", "bank_job"))[0]!.id;
  agent.outcome = () => TaskState.PREPARING;
  await cluster.call(SchedulesService.startRun, { serviceId: jobId });
  const jobTask = () => [...agent.tasks.values()].find(({ serviceId }) => serviceId === jobId);
  await until("the job has a task", () => jobTask() !== undefined);
  await agent.report(jobTask()!.id, TaskState.PREPARING, "cannot use private-job-");
  await cluster.manager.idle();
  return cluster;
}

/** Lists the fields of requests that name each object of the cluster, and none. */
function requestsFor({ manager }: TestCluster): readonly object[] {
  return manager.store.view((read) => [
    {},
    ...["shop", "bank"].map((stack) => ({ stack, project: stack })),
    ...read.all("node").map(({ id }) => ({ nodeId: id })),
    ...read.all("network").map(({ id }) => ({ networkId: id })),
    ...read.all("extension").map(({ id }) => ({ extensionId: id })),
    ...read.all("secret").map(({ id }) => ({ secretId: id })),
    ...read.all("task").map(({ id, serviceId, nodeId }) => ({ taskId: id, serviceId, nodeId })),
    ...read.all("service").map(({ id, spec }) => ({ serviceId: id, spec: { ...spec, task: undefined } })),
  ]);
}

test("a limited certificate is told no secret, not even those of its own services", async (t) => {
  t.timeout(120_000);
  const cluster = await clusterWithSecrets(t);
  const requests = requestsFor(cluster);
  const answers = async (client: Client, method: Method | undefined) =>
    secretsIn((await Promise.all(requests.map((fields) => ask(client, method!, fields)))).join());
  const limited = await connectAs(t, cluster, "limited");
  const seenByAdministrator = new Set<string>();
  for (const path of LIMITED_CALLS.keys()) {
    const method = METHODS.find((one) => one.path === path);
    t.truthy(method, `add the service of ${path} to METHODS`);
    t.deepEqual(await answers(limited, method), [], path);
    if (/\/(Get|List)\w*$/.test(path))
      for (const name of await answers(cluster.client, method)) seenByAdministrator.add(name);
  }
  t.deepEqual([...seenByAdministrator].sort(), [...OF_OTHERS.split(" "), ...OWN].sort());
});

test("a read-only certificate is told no URL of the DNS provider, and no value or option", async (t) => {
  t.timeout(120_000);
  const cluster = await clusterWithSecrets(t);
  const reader = await connectAs(t, cluster, "reader");
  await cluster.createNetwork("the-end");
  const watch = WatchRequest.fromPartial({
    entries: [WatchActionKind.WATCH_ACTION_CREATE, WatchActionKind.WATCH_ACTION_UPDATE].flatMap((action) =>
      ["resource", "network"].map((kind) => ({ kind, action })),
    ),
    resumeFrom: { index: cluster.manager.store.oldestVersion },
    includeOldObject: true,
  });
  const ways = (client: Client) => [
    ask(client, IngressService.getIngress, {}),
    ask(client, HistoryService.events, {}),
    ask(client, WatchService.watch, watch, "the-end"),
  ];
  for (const text of await Promise.all(ways(cluster.client))) t.true(secretsIn(text).includes("dns"));
  for (const text of await Promise.all(ways(reader))) {
    t.deepEqual(secretsIn(text), []);
    t.regex(text, /\(hidden\)|ingress-settings/);
  }
  const resourceId = "tswarm.ingress-settings/cluster";
  for (const method of [ControlService.getResource, ControlService.listResources])
    t.false(secretsIn(await ask(reader, method, { resourceId })).includes("dns"));
  const lists = [ControlService.listServices, ControlService.listConfigs, VolumeAccessService.list];
  const told = (await Promise.all(lists.map((method) => ask(reader, method, { nodeId: nodeId(1) })))).join();
  t.deepEqual(secretsIn(told), []);
  for (const text of ["KEY=(hidden)", "ownconfig", "bank_files"]) t.true(told.includes(text), text);
});
