/** Tests the routes of swarm mode on a real manager. Errors have the text of Docker's daemon. */
import test from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { UpdateStatus_UpdateState as UpdateState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { nodeToJson } from "../../../src/engine-api/swarm/convert/node.js";
import { processService } from "../../manager/test-cluster.js";
import { startApi } from "./api-user.js";

type Json = Record<string, unknown>;

const service = (name: string, more: Json = {}, task: Json = {}): Json => ({
  Name: name,
  TaskTemplate: { ContainerSpec: { Image: "web:1" }, ...task },
  ...more,
});
const filters = (values: Json) => ({ query: { filters: JSON.stringify(values) } });

test("a service is found by its id, its name and the beginning of its id", async (t) => {
  const { user } = await startApi(t);
  t.deepEqual((await user.ask("GET /services")).body, [], "an empty list is no null");
  const created = await user.ask("POST /services/create", { body: service("web") });
  t.like(created, { status: 201, body: { Warnings: null } });
  const { ID } = created.body as { readonly ID: string };
  for (const given of [ID, "web", ID.slice(0, 12)]) {
    t.like(await user.ask(`GET /services/${given}`), { status: 200, body: { ID, Spec: { Name: "web", Labels: {} } } });
  }
  t.deepEqual(await user.ask("GET /services/we"), { status: 404, body: "service we not found" as never });
  t.is((await user.ask(`DELETE /services/web`)).status, 200);
  t.is((await user.ask(`GET /services/${ID}`)).status, 404);
});

test("the beginning of several ids is ambiguous", async (t) => {
  const { cluster, user } = await startApi(t);
  const ids: string[] = [];
  for (let at = 0; ids.length === new Set(ids.map((id) => id[0])).size; at++) {
    ids.push((await cluster.createService(processService(`s${at}`, 0))).id);
  }
  const first = ids.at(-1)![0]!;
  t.deepEqual(await user.ask(`GET /services/${first}`), {
    status: 400,
    body: `service ${first} is ambiguous (2 matches found)` as never,
  });
});

test("every update keeps the specification before it, and an old version is refused", async (t) => {
  const { cluster, user } = await startApi(t);
  await user.ask("POST /services/create", { body: service("web") });
  await cluster.manager.idle();
  const read = async () =>
    (await user.ask("GET /services/web")).body as { Version: { Index: number }; Spec: Json } & Json;
  const before = await read();
  const query = { version: String(before.Version.Index) };
  t.deepEqual(await user.ask("POST /services/web/update", { query, body: before.Spec }), {
    status: 200,
    body: { Warnings: null } as never,
  });
  const after = await read();
  t.deepEqual(after.PreviousSpec, before.Spec, "although nothing has changed");
  t.deepEqual(after.Spec, before.Spec);
  t.deepEqual(await user.ask("POST /services/web/update", { query, body: before.Spec }), {
    status: 500,
    body: "rpc error: code = Unknown desc = update out of sequence" as never,
  });
  t.is(
    (await user.ask("POST /services/web/update", { body: before.Spec })).body,
    `invalid service version '': strconv.ParseUint: parsing "": invalid syntax` as never,
  );
});

test("a rollback takes the specification before the last update", async (t) => {
  const { user, cluster } = await startApi(t);
  await user.ask("POST /services/create", { body: service("web", { Labels: { color: "blue" } }) });
  const version = async () => {
    await cluster.manager.idle();
    const { body } = await user.ask("GET /services/web");
    return String((body as { Version: { Index: number } }).Version.Index);
  };
  await user.ask("POST /services/web/update", { query: { version: await version() }, body: service("web") });
  const query = { version: await version(), rollback: "previous" };
  t.is((await user.ask("POST /services/web/update", { query, body: service("web") })).status, 200);
  t.like((await user.ask("GET /services/web")).body, { Spec: { Labels: { color: "blue" } } });
  const wrong = await user.ask("POST /services/web/update", {
    query: { ...query, rollback: "x" },
    body: service("web"),
  });
  t.deepEqual(wrong, { status: 400, body: "unrecognized rollback option x" as never });
});

test("networks of a service become ids in the order in which they are named", async (t) => {
  const { cluster, user } = await startApi(t);
  const front = await cluster.createNetwork("front");
  const back = await cluster.createNetwork("back");
  const Networks = [{ Target: "back", Aliases: ["db"] }, { Target: "front" }];
  await user.ask("POST /services/create", { body: service("web", {}, { Networks }) });
  const { body } = await user.ask("GET /services/web");
  t.like(body, { Spec: { TaskTemplate: { Networks: [{ Target: back.id, Aliases: ["db"] }, { Target: front.id }] } } });
  const unknown = await user.ask("POST /services/create", {
    body: service("x", {}, { Networks: [{ Target: "side" }] }),
  });
  t.deepEqual(unknown, { status: 404, body: "network side not found" as never });
});

test("a service without a name gets one", async (t) => {
  const { user } = await startApi(t);
  const { body } = await user.ask("POST /services/create", { body: service("") });
  const { ID } = body as { readonly ID: string };
  t.regex(((await user.ask(`GET /services/${ID}`)).body as { Spec: { Name: string } }).Spec.Name, /^[a-z]+_[a-z]+$/);
});

test("the list of services includes task counts on request", async (t) => {
  const { cluster, user } = await startApi(t, 1);
  const web = await cluster.createService(processService("web", 2));
  await cluster.untilRunning(web.id, 2);
  const [counted] = (await user.ask("GET /services", { query: { status: "True" } })).body as Json[];
  t.deepEqual(counted?.ServiceStatus, { RunningTasks: 2, DesiredTasks: 2, CompletedTasks: 0 });
  const [plain] = (await user.ask("GET /services")).body as Json[];
  t.false("ServiceStatus" in plain!);
});

test("filters of services", async (t) => {
  const { user } = await startApi(t);
  await user.ask("POST /services/create", { body: service("web-1", { Labels: { tier: "front" } }) });
  await user.ask("POST /services/create", { body: service("tool", { Mode: { Global: {} } }) });
  const names = async (values: Json) =>
    ((await user.ask("GET /services", filters(values))).body as { Spec: { Name: string } }[]).map(
      (one) => one.Spec.Name,
    );
  t.deepEqual(await names({ name: { web: true } }), ["web-1"]);
  t.deepEqual(await names({ name: ["web", "to"], mode: ["global"] }), ["tool"]);
  t.deepEqual(await names({ name: ["WEB"] }), []);
  t.deepEqual(await names({ label: { "tier=front": true } }), ["web-1"]);
  t.deepEqual(await names({ label: ["tier"] }), ["web-1"]);
  t.deepEqual(await names({ label: ["tier=back"] }), []);
  t.deepEqual(await names({ runtime: ["plugin"] }), []);
  const { status, body } = await user.ask("GET /services", filters({ color: ["blue"] }));
  t.deepEqual([status, body], [400, "invalid filter 'color'" as never]);
});

test("tasks are found by the names of their service and node", async (t) => {
  const { cluster, user } = await startApi(t, 2);
  const web = await cluster.createService(processService("web", 2));
  const [task] = await cluster.untilRunning(web.id, 2);
  const found = await user.ask("GET /tasks", filters({ service: ["web"], node: ["host1", "host2"] }));
  t.is((found.body as Json[]).length, 2);
  t.like((found.body as Json[])[0], { ServiceID: web.id, DesiredState: "running", Status: { State: "running" } });
  t.like((await user.ask(`GET /tasks/${task!.id}`)).body, { ID: task!.id, NodeID: task!.nodeId });
  const current = await user.ask(
    "GET /tasks",
    filters({ "_up-to-date": { true: true }, "desired-state": ["running"] }),
  );
  t.is((current.body as Json[]).length, 2);
  t.deepEqual(await user.ask("GET /tasks", filters({ service: ["none"] })), {
    status: 404,
    body: "service none not found" as never,
  });
  t.is((await user.ask("GET /tasks", filters({ "desired-state": ["asleep"] }))).status, 400);
});

test("a process is shown as a container, and stays a process when it comes back", async (t) => {
  const { cluster, user } = await startApi(t, 1);
  const web = await cluster.createService(processService("web", 1));
  await cluster.untilRunning(web.id, 1);
  await cluster.manager.idle();
  const read = async () => (await user.ask("GET /services/web")).body as { Version: { Index: number }; Spec: Json };
  const { Spec, Version } = await read();
  t.like(Spec, { TaskTemplate: { ContainerSpec: { Image: "process:true", Command: ["/bin/true"] } } });
  const body = { ...Spec, Mode: { Replicated: { Replicas: 0 } } };
  const updated = await user.ask("POST /services/web/update", { query: { version: String(Version.Index) }, body });
  t.is(updated.status, 200);
  t.deepEqual(cluster.service(web.id)?.spec?.task?.runtime, web.spec?.task?.runtime);
  t.not(cluster.service(web.id)?.updateStatus?.state, UpdateState.UPDATING, "its tasks are as before");
});

test("the data of configs is returned, and that of secrets is not", async (t) => {
  const { user } = await startApi(t);
  const Data = Buffer.from("grüße").toString("base64");
  for (const [kind, shown] of [
    ["secrets", undefined],
    ["configs", Data],
  ]) {
    const created = await user.ask(`POST /${kind}/create`, { body: { Name: "greeting", Data, Labels: { a: "b" } } });
    t.is(created.status, 201);
    const { ID } = created.body as { readonly ID: string };
    const found = await user.ask(`GET /${kind}/greeting`);
    t.like(found.body, { ID, Spec: { Name: "greeting", Labels: { a: "b" } } });
    t.is((found.body as { Spec: { Data?: string } }).Spec.Data, shown);
    const query = { version: String((found.body as { Version: { Index: number } }).Version.Index) };
    t.is((await user.ask(`POST /${kind}/${ID}/update`, { query, body: { Name: "greeting", Data } })).status, 200);
    t.like((await user.ask(`GET /${kind}/greeting`)).body, { Spec: { Labels: {} } });
    t.like((await user.ask(`GET /${kind}`, filters({ name: ["none"], id: [ID] }))).body, [{ ID }]);
    t.deepEqual(await user.ask(`DELETE /${kind}/GREETING`), { status: 204, body: undefined as never });
    t.deepEqual(await user.ask(`GET /${kind}`), { status: 200, body: [] as never });
  }
  t.deepEqual((await user.ask("GET /secrets", { query: { name: "x" } })).body, [], "an unknown parameter is ignored");
});

test("docker's encryption options are applied to networks, and invalid values are rejected", async (t) => {
  const { user } = await startApi(t);
  const create = (Name: string, Options: Json) =>
    user.ask("POST /networks/create", { body: { Name, Driver: "overlay", Options } });
  t.is((await create("pay", { encrypted: "" })).status, 201);
  t.like((await user.ask("GET /networks/pay")).body, { Options: { encrypted: "" } });
  const refused = await create("bad", { encrypted: "maybe" });
  t.is(refused.status, 400);
  t.regex(String(refused.body), /option encrypted: "maybe" is neither true nor false$/);
});

test("network names are unique, and node-local networks are not treated as the cluster's", async (t) => {
  const { user } = await startApi(t);
  const body = { Name: "shop", Driver: "overlay", Labels: { a: "b" }, IPAM: { Config: [{ Subnet: "10.9.0.0/24" }] } };
  const created = await user.ask("POST /networks/create", { body });
  t.like(created, { status: 201, body: { Warning: "" } });
  t.deepEqual(await user.ask("POST /networks/create", { body }), {
    status: 409,
    body: "network with name shop already exists" as never,
  });
  const found = (await user.ask("GET /networks", filters({ name: ["ho"] }))).body as Json[];
  t.deepEqual(
    found.map(({ Name }) => Name),
    ["shop"],
    "and not host, although a service can name it",
  );
  t.like((await user.ask("GET /networks/shop", { query: { scope: "swarm" } })).body, { Name: "shop", Scope: "swarm" });
  t.is((await user.ask("GET /networks/shop", { query: { scope: "local" } })).status, 404);
  t.is((await user.ask("GET /networks/host")).status, 404, "this is the node's own");
  t.like((await user.ask("GET /networks/host", { query: { scope: "swarm" } })).body, { Name: "host", Driver: "host" });
  t.is((await user.ask("DELETE /networks/shop")).status, 204);
});

test("a node update applies availability and labels, and keeps the node accepted", async (t) => {
  const { cluster, user } = await startApi(t, 2);
  const read = async () =>
    (await user.ask("GET /nodes/host2")).body as { ID: string; Version: { Index: number }; Spec: Json };
  await cluster.manager.idle();
  const { ID, Version, Spec } = await read();
  t.deepEqual(Spec, { Labels: {}, Role: "worker", Availability: "active" });
  const wanted = { Role: "worker", Availability: "drain", Labels: { zone: "a" } };
  const query = { version: String(Version.Index) };
  t.deepEqual(await user.ask("POST /nodes/host2/update", { query, body: { Labels: {} } }), {
    status: 400,
    body: 'invalid Role: ""' as never,
  });
  t.is((await user.ask("POST /nodes/host2/update", { query, body: wanted })).status, 200);
  t.deepEqual((await read()).Spec, wanted);
  t.is(cluster.manager.store.view((store) => store.get("node", ID))?.spec?.membership, 1, "it is still accepted");
  t.is(((await user.ask("GET /nodes", filters({ role: ["worker"] }))).body as Json[]).length, 1);
  t.deepEqual(await user.ask("DELETE /nodes/host2"), {
    status: 400,
    body: `rpc error: code = FailedPrecondition desc = node ${ID} is not down and can't be removed` as never,
  });
});

test("a node has the version of its engine, or without one that of tswarm", (t) => {
  for (const [labels, EngineVersion] of [
    [{ "tswarm.engine": "docker 28.5.2" }, "28.5.2"],
    [{ "tswarm.engine": "docker 28.5.2", "tswarm.engine.problem": "it cannot start containers" }, "28.5.2"],
    [{ "tswarm.engine.problem": "it does not answer" }, undefined],
    [{}, "0.1.0"],
  ] as const) {
    const node = Node.fromPartial({ description: { engine: { engineVersion: "0.1.0", labels } } });
    t.like(nodeToJson(node, 55), { Description: { Engine: { EngineVersion } } });
  }
});
