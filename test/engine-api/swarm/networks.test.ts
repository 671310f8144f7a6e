/** Tests what a client of Docker's API may rely on when it creates networks, virtual IPs and published ports. */
import test from "ava";
import type { TestCluster } from "../../manager/test-cluster.js";
import { type Answer, type ApiUser, startApi } from "./api-user.js";

type Json = Record<string, unknown>;

interface Port {
  readonly Protocol?: string;
  readonly TargetPort: number;
  readonly PublishedPort?: number;
  readonly PublishMode?: string;
}

interface Service {
  readonly Version: { readonly Index: number };
  readonly Spec: Json;
  readonly Endpoint: {
    readonly Ports?: readonly Port[];
    readonly VirtualIPs?: readonly { readonly NetworkID: string; readonly Addr: string }[];
  };
}

interface Network {
  readonly Id: string;
  readonly Name: string;
  readonly Ingress: boolean;
  readonly Options: Readonly<Record<string, string>>;
  readonly Status: {
    readonly IPAM: { readonly Subnets: Readonly<Record<string, Record<"IPsInUse" | "DynamicIPsAvailable", number>>> };
  };
}

const VNI = "com.docker.network.driver.overlay.vxlanid_list";

/** Waits for the allocator after each change. */
class Client {
  readonly #user: ApiUser;
  readonly #cluster: TestCluster;

  constructor({ user, cluster }: { readonly user: ApiUser; readonly cluster: TestCluster }) {
    this.#user = user;
    this.#cluster = cluster;
  }

  async ask(call: string, body?: Json, query: Record<string, string> = {}): Promise<Answer> {
    const answer = await this.#user.ask(call, { body, query });
    await this.#cluster.manager.idle();
    return answer;
  }

  async read<T>(path: string): Promise<T> {
    return (await this.ask(`GET ${path}`)).body;
  }

  async createNetwork(Name: string, more: Json = {}): Promise<number> {
    return (await this.ask("POST /networks/create", { Name, Driver: "overlay", ...more })).status;
  }

  async createService(name: string, more: Json = {}): Promise<number> {
    return (await this.ask("POST /services/create", { Name: name, ...on(), ...replicas(0), ...more })).status;
  }

  async update(name: string, more: Json): Promise<number> {
    const { Spec, Version } = await this.read<Service>(`/services/${name}`);
    return (await this.ask(`POST /services/${name}/update`, { ...Spec, ...more }, { version: `${Version.Index}` }))
      .status;
  }

  async endpoint(name: string): Promise<Service["Endpoint"]> {
    return (await this.read<Service>(`/services/${name}`)).Endpoint;
  }
}

function on(...networks: readonly string[]): Json {
  return { TaskTemplate: { ContainerSpec: { Image: "web:1" }, Networks: networks.map((Target) => ({ Target })) } };
}

const replicas = (Replicas: number): Json => ({ Mode: { Replicated: { Replicas } } });
const publishing = (...Ports: readonly Port[]): Json => ({ EndpointSpec: { Ports } });
const subnet = (Subnet: string, more: Json = {}): Json => ({ IPAM: { Config: [{ Subnet, ...more }] } });
const meshPort = (PublishedPort: number, TargetPort = 80): Port => ({ PublishedPort, TargetPort });
const hostPort = (published: number, target = 80): Port => ({ ...meshPort(published, target), PublishMode: "host" });

/** Other services have 8080 in ingress mode and 8081 in host mode. */
const REFUSED_SERVICES: Readonly<Record<string, Json>> = {
  "a port with two targets": publishing(meshPort(9000), meshPort(9000, 81)),
  "a port in both modes": publishing(meshPort(9000), hostPort(9000, 81)),
  "a port twice in host mode": publishing(hostPort(9000), hostPort(9000, 81)),
  "another service's port": publishing(meshPort(8080)),
  "another service's port, in host mode": publishing(hostPort(8080)),
  "another service's host port, in ingress mode": publishing(meshPort(8081)),
  "dnsrr with a given port": { EndpointSpec: { Mode: "dnsrr", Ports: [meshPort(9000)] } },
  "dnsrr with a port of the cluster's choice": { EndpointSpec: { Mode: "dnsrr", Ports: [{ TargetPort: 80 }] } },
  "the ingress network": on("ingress"),
};

test("ports and networks that a service cannot have are refused, and change nothing", async (t) => {
  const client = new Client(await startApi(t));
  t.is(await client.createService("mesh", publishing(meshPort(8080))), 201);
  t.is(await client.createService("local", publishing(hostPort(8081))), 201);
  t.is(await client.createService("plain"), 201);
  const before = await client.read("/services");
  for (const [what, more] of Object.entries(REFUSED_SERVICES)) {
    t.is(await client.createService("new", more), 400, what);
    t.is(await client.update("plain", more), 400, what);
  }
  t.deepEqual(await client.read("/services"), before);

  t.is(await client.createService("udp", publishing({ ...meshPort(8080), Protocol: "udp" })), 201);
  t.like((await client.endpoint("udp")).Ports, [{ PublishedPort: 8080, Protocol: "udp" }]);
  t.is(await client.createService("beside", { EndpointSpec: { Mode: "dnsrr", Ports: [hostPort(8081)] } }), 201);
  await client.ask("DELETE /services/mesh");
  t.is(await client.createService("successor", publishing(meshPort(8080))), 201);
  t.like((await client.endpoint("successor")).Ports, [{ PublishedPort: 8080, Protocol: "tcp" }]);
});

test("a port of the cluster's choice avoids the given ones, and stays through updates", async (t) => {
  const client = new Client(await startApi(t));
  await client.createService("given", publishing(meshPort(30_000)));
  await client.createService("chosen", publishing(meshPort(9000, 81), { TargetPort: 80 }));
  const chosen = async () => (await client.endpoint("chosen")).Ports!.find(({ TargetPort }) => TargetPort === 80);
  t.like(await chosen(), { PublishedPort: 30_001 });
  for (const change of [{ Labels: { team: "a" } }, publishing(meshPort(9001, 81), { TargetPort: 80 })]) {
    t.is(await client.update("chosen", change), 200);
    t.like(await chosen(), { PublishedPort: 30_001 });
  }
});

test("a service has a virtual IP in the range of each of its networks, for as long as it is on them", async (t) => {
  const client = new Client(await startApi(t));
  await client.createNetwork("front", subnet("10.9.1.0/24", { IPRange: "10.9.1.128/25" }));
  await client.createNetwork("back", subnet("10.9.2.0/24"));
  await client.createService("web", { ...on("front"), ...publishing(meshPort(8080)) });
  const addresses = async () => ((await client.endpoint("web")).VirtualIPs ?? []).map(({ Addr }) => Addr).sort();
  const [ingress, front] = await addresses();
  t.regex(ingress!, /^10\.0\.0\./);
  t.regex(front!, /^10\.9\.1\.1[2-9]\d\/24$/);
  await client.update("web", on("front", "back"));
  t.deepEqual(await addresses(), [ingress, front, "10.9.2.2/24"]);
  await client.update("web", on("back"));
  t.deepEqual(await addresses(), [ingress, "10.9.2.2/24"]);
  await client.update("web", { EndpointSpec: { Mode: "dnsrr" } });
  t.deepEqual(await addresses(), []);
});

test("the used and the free addresses of a subnet add up to its size while tasks come and go", async (t) => {
  const api = await startApi(t, 1);
  const client = new Client(api);
  await client.createNetwork("shop", subnet("10.9.1.0/26"));
  await client.createService("web", on("shop"));
  const { ID } = await client.read<{ readonly ID: string }>("/services/web");
  const used: number[] = [];
  for (const count of [0, 5, 1]) {
    await client.update("web", replicas(count));
    await api.cluster.untilRunning(ID, count);
    await api.cluster.pass(1000);
    const { Status } = await client.read<Network>("/networks/shop");
    const { IPsInUse, DynamicIPsAvailable } = Status.IPAM.Subnets["10.9.1.0/26"]!;
    t.is(IPsInUse + DynamicIPsAvailable, 64);
    used.push(IPsInUse);
  }
  t.deepEqual(used, [4, 9, 5]);
});

test("a VNI belongs to one network at a time, and is free again after its removal", async (t) => {
  const client = new Client(await startApi(t));
  const vniOf = async (name: string) => (await client.read<Network>(`/networks/${name}`)).Options[VNI];
  for (let round = 0; round < 10; round++) {
    t.is(await client.createNetwork("brief", { Options: { [VNI]: "4098" } }), 201);
    t.is(await vniOf("brief"), "4098");
    t.is((await client.ask("DELETE /networks/brief")).status, 204);
  }
  await client.createNetwork("given", { Options: { [VNI]: "4098" } });
  const names = ["ingress", "given", "one", "two", "three"];
  for (const name of names.slice(2)) await client.createNetwork(name);
  t.is(new Set(await Promise.all(names.map(vniOf))).size, names.length);
});

test("a network that is removed while its name is created again leaves nothing that cannot be removed", async (t) => {
  const client = new Client(await startApi(t));
  const named = async () => (await client.read<readonly Network[]>("/networks")).filter(({ Name }) => Name === "shop");
  for (let round = 0; round < 5; round++) {
    t.is(await client.createNetwork("shop"), 201);
    const [old] = await named();
    const [removed, created] = await Promise.all([
      client.ask(`DELETE /networks/${old!.Id}`),
      client.createNetwork("shop"),
    ]);
    t.is(removed.status, 204);
    t.true([201, 409].includes(created), `${created}`);
    for (const { Id } of await named()) t.is((await client.ask(`DELETE /networks/${Id}`)).status, 204);
    t.deepEqual(await named(), []);
  }
});

/** The ways to ask for an ingress network. The second is that of Docker's clients before 17.05. */
const INGRESS_FORMS: Readonly<Record<string, Json>> = {
  mesh: { Ingress: true },
  ingress: { Labels: { "com.docker.swarm.internal": "" } },
};

for (const [name, form] of Object.entries(INGRESS_FORMS)) {
  test(`the ingress network is replaced by one with ${JSON.stringify(form)}`, async (t) => {
    const client = new Client(await startApi(t));
    await client.createService("plain");
    t.is((await client.ask("DELETE /networks/ingress")).status, 204);
    t.deepEqual(await client.read("/networks"), []);
    t.is(await client.createService("web", publishing(meshPort(8080))), 400);
    t.is(await client.update("plain", publishing(meshPort(8080))), 400);
    for (const Driver of ["", "bridge", "macvlan"])
      t.is(await client.createNetwork("bad", { Ingress: true, Driver }), 403);
    t.is(await client.createNetwork(name, { ...form, Attachable: true }), 400);

    const addresses = subnet("10.90.0.0/24", { Gateway: "10.90.0.254" });
    t.is(await client.createNetwork(name, { ...form, ...addresses }), 201);
    t.like(await client.read(`/networks/${name}`), { Ingress: true, ...addresses });
    t.is(await client.createNetwork("second", { Ingress: true }), 409);
    t.is(await client.createService("on", on(name)), 400);
    t.is(await client.createService("web", publishing(meshPort(8080))), 201);
    t.is((await client.ask(`DELETE /networks/${name}`)).status, 400);
  });
}
