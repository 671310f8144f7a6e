/** Tests a manager with the bytes of SwarmKit's swarmctl. */
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:tls";
import { Client, status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import {
  ControlService,
  ListConfigsResponse,
  ListNetworksResponse,
  ListNodesResponse,
  ListSecretsResponse,
  ListServicesResponse,
  ListTasksResponse,
  UpdateServiceRequest,
} from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { Network, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ConfigSpec, type ContainerSpec, SecretSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { ProcessSpec } from "../../src/api/generated/tswarm/v1/process.js";
import { shownNetwork, shownTask } from "../../src/manager/control/swarmctl-view.js";
import { containerOf, processRuntime, readWorkload } from "../../src/model/workload.js";
import { callUnary } from "../../src/rpc/client-call.js";
import { CHANNEL_OPTIONS } from "../../src/rpc/transport-options.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";
import { refusedAs } from "../manager/control/refused-as.js";
import { FakeAgent } from "../manager/fake-agent.js";
import { nodeId, processService, TestCluster } from "../manager/test-cluster.js";
import { PREFACE, RECORDED_SOCKET, replay } from "./replay.js";

const PROCESS = ProcessSpec.fromPartial({ command: ["sleep", "1000"], env: ["A=1"], stopSignal: "SIGINT" });

/** Starts a cluster with the node and the service of the recording. */
async function recordedCluster(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 0);
  const agent = new FakeAgent(cluster.socket, nodeId(1), "node-1");
  cluster.agents.push(agent);
  await agent.start();
  const { id } = await cluster.createService(processService("web", 1, { task: { runtime: processRuntime(PROCESS) } }));
  const [task] = await cluster.untilRunning(id, 1);
  await cluster.manager.idle();
  return { cluster, task: task!, ids: { node: nodeId(1), service: id } };
}

test("nodes and networks are listed, and processes are shown as containers to swarmctl alone", async (t) => {
  const { cluster, ids } = await recordedCluster(t);
  const [nodes] = await replay(cluster.socket, "node ls");
  t.like(ListNodesResponse.decode(nodes!).nodes, [{ description: { hostname: "node-1" } }]);
  const [networks] = await replay(cluster.socket, "network ls");
  t.true(ListNetworksResponse.decode(networks!).networks.some(({ spec }) => spec?.ingress));

  const shown = { image: "process:sleep", command: ["sleep", "1000"], env: ["A=1"] };
  const [byId, services, ofService] = await replay(cluster.socket, "service inspect web", { ids });
  t.is(byId, undefined);
  t.like(containerOf(ListServicesResponse.decode(services!).services[0]?.spec?.task), shown);
  const [, , ofNode] = await replay(cluster.socket, "node inspect node-1", { ids });
  for (const tasks of [ofService, ofNode]) t.like(containerOf(ListTasksResponse.decode(tasks!).tasks[0]?.spec), shown);

  const { tasks } = await cluster.call(ControlService.listTasks, { filters: undefined });
  t.is(readWorkload(tasks[0]?.spec).kind, "process");
});

test("a process service that swarmctl scales keeps its process and its task", async (t) => {
  const { cluster, task, ids } = await recordedCluster(t);
  const serviceVersion = cluster.service(ids.service)?.meta?.version;
  const override = UpdateServiceRequest.encode(UpdateServiceRequest.fromPartial({ serviceVersion })).finish();
  const [, , updated] = await replay(cluster.socket, "service update web --replicas 2", { ids, override });
  t.truthy(updated);
  t.deepEqual(cluster.service(ids.service)?.spec?.task?.runtime, processRuntime(PROCESS));
  await cluster.untilRunning(ids.service, 2);
  await cluster.manager.idle();
  t.is(cluster.tasks(ids.service).length, 2);
  t.true(cluster.running(ids.service).some(({ id }) => id === task.id));
});

test("a change of the shown container applies to the process, or is refused by name", async (t) => {
  const { cluster, ids } = await recordedCluster(t);
  const options = { ...CHANNEL_OPTIONS, "grpc.primary_user_agent": "grpc-go/1.79.3" };
  const client = new Client(grpcTarget(cluster.socket), skipVerifyCredentials(), options);
  t.teardown(() => client.close());
  const limit = { timeoutMs: 60_000 };
  const update = async (change: Partial<ContainerSpec>) => {
    const request = { serviceId: ids.service, insertDefaults: false };
    const { meta, spec } = (await callUnary(client, ControlService.getService, request, limit)).service!;
    const runtime = { $case: "container", value: { ...containerOf(spec!.task)!, ...change } } as const;
    const changed = { ...spec!, task: { ...spec!.task!, runtime } };
    const sent = { serviceId: ids.service, serviceVersion: meta?.version, spec: changed, rollback: 0 };
    return callUnary(client, ControlService.updateService, sent, limit);
  };
  const refusal = "--tty is only for containers, and service web runs processes";
  await refusedAs(t, update({ tty: true }), status.INVALID_ARGUMENT, refusal);
  await update({ env: ["B=2"] });
  t.deepEqual(cluster.service(ids.service)?.spec?.task?.runtime, processRuntime({ ...PROCESS, env: ["B=2"] }));
});

test("secrets and configs are found by name or by the beginning of their id", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const data = Buffer.from("x");
  const create = async (name: string) => {
    const given = { annotations: { name }, data };
    await cluster.call(ControlService.createConfig, { spec: ConfigSpec.fromPartial(given) });
    return (await cluster.call(ControlService.createSecret, { spec: SecretSpec.fromPartial(given) })).secret!.id;
  };
  const pw = await create("pw");
  const conf = await create("conf");
  const names = (found: readonly { spec?: SecretSpec | ConfigSpec | undefined }[]) =>
    found.map(({ spec }) => spec?.annotations?.name).sort();
  const [secrets] = await replay(cluster.socket, "secret inspect pw");
  t.deepEqual(names(ListSecretsResponse.decode(secrets!).secrets), ["pw"]);
  const [configs] = await replay(cluster.socket, "config inspect conf");
  t.deepEqual(names(ListConfigsResponse.decode(configs!).configs), ["conf"]);

  const none = { names: [] as string[], idPrefixes: [] as string[], namePrefixes: [] as string[], labels: {} };
  const listed = async (filters: Partial<typeof none>) =>
    names((await cluster.call(ControlService.listSecrets, { filters: { ...none, ...filters } })).secrets);
  t.deepEqual(await listed({ names: ["pw"], idPrefixes: [conf.slice(0, 9)] }), ["conf", "pw"]);
  t.deepEqual(await listed({ names: ["pw"], idPrefixes: [conf], labels: { a: "" } }), []);
  t.deepEqual(await listed({ namePrefixes: ["conf"], idPrefixes: [pw] }), ["conf", "pw"]);
});

test("the task of a standalone container and a network that is not allocated have what swarmctl reads", (t) => {
  const attachment = Task.fromPartial({ spec: { runtime: { $case: "attachment", value: { containerId: "c" } } } });
  t.is(containerOf(shownTask(attachment).spec)?.image, "");
  t.is(shownNetwork(Network.fromPartial({})).driverState?.name, "");
});

test("other encodings of a path are accepted too, and a frame that is too large ends only its connection", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const open = (servername: string) =>
    connect({ path: cluster.socket, servername, ALPNProtocols: ["h2"], rejectUnauthorized: false });
  const broken = open(RECORDED_SOCKET).resume();
  broken.on("error", () => broken.destroy());
  broken.write(Buffer.concat([PREFACE, Buffer.from("ffffff000000000001", "hex")]));
  await new Promise((resolve) => broken.on("close", resolve));

  // Later versions of grpc-go escape the path.
  const escaped = encodeURIComponent(RECORDED_SOCKET);
  for (const [servername, authority] of [
    [escaped, escaped],
    ["", `/a folder/${"ü~".repeat(100)}/swarm.sock`],
  ] as const) {
    const session = connectHttp2("https://localhost", { createConnection: () => open(servername) });
    t.teardown(() => session.destroy());
    for (const { path } of [ControlService.listNodes, ControlService.listClusters]) {
      const headers = { ":method": "POST", ":authority": authority, ":path": path, "content-type": "application/grpc" };
      const [trailers] = await once(session.request(headers).end(Buffer.alloc(5)).resume(), "trailers");
      t.is(trailers["grpc-status"], "0");
    }
  }
});
