/** Networks, and the containers of tasks on them: tswarm answers as the engine's own Swarm mode does. Needs root. */
import test from "ava";
import { Comparison, IMAGE, INIT, JOIN, type Row } from "../engine-api/comparison/comparison.js";

const anyOf = (...patterns: readonly RegExp[]) => new RegExp(patterns.map(({ source }) => source).join("|"));

/** Docker has null where tswarm has an empty map, and its fields depend on the engine's version instead of the request's. */
const FORMS = /^body(\[\])?\.(Labels|Containers|EnableIPv4|Status)$|\.(GwPriority|DNSNames)$/;
/** Both refuse, and tswarm has other words. */
const WORDS = /^body\.message$/;
/** No two containers share these. */
const OWN = /\.(Pid|SandboxKey|Created|Status|MacAddress)$/;
/** What the agent sets beyond Docker's agent, or in another way. */
const SETTINGS =
  /\.(ResolvConfPath|HostsPath|HostnamePath|StopTimeout|Labels\.com\.tswarm\..*)$|HostConfig\.(LogConfig|RestartPolicy|Isolation|Ulimits|Mounts)/;
/** Docker lists a port once more for IPv6. A task without an overlay has its address on tswarm's bridge. */
const ADDRESSES = /\.Ports(\.\d+\/\w+)?$|(Settings|bridge)\.(IPAddress|Gateway)$/;
/** tswarm has no sandbox for each network's load balancer, and no names of a gossip protocol. */
const MEMBERS = /Containers\.lb-|LocalLBIndex$|Peers\[\]\.Name$|MacAddress$/;

let both: Comparison;

test.before(async (t) => {
  t.timeout(180_000);
  both = await Comparison.start(`cn${process.pid % 10_000}`, { nodes: 2, differs: FORMS });
});

test.after.always(async () => {
  await both?.cluster.remove();
});

function check(title: string, rows: () => readonly Row[]): void {
  test.serial(title, async (t) => {
    t.timeout(180_000);
    await both.check(t, rows());
  });
}

const create = (Name: string, more: object = {}, node = 1): Row => ({
  ask: "POST /networks/create",
  body: { Name, Driver: "overlay", CheckDuplicate: true, ...more },
  node,
});
const kept = (name: string, row: Row): Row => ({ ...row, keep: { [name]: "Id" } });
const differing = (differs: RegExp, rows: readonly Row[]) => rows.map((row): Row => ({ ...row, differs }));
/** Leaves rows out for older engines, which answer differently from later ones. */
const since = (version: number, rows: readonly Row[]) => (both.version >= version ? rows : []);
const subnet = (Subnet: string, more: object = {}) => ({ IPAM: { Config: [{ Subnet, ...more }] } });
const list = (filters: object, node = 1): Row => ({ ask: "GET /networks", filters, node });
const prune = (filters: object, node = 1): Row => ({ ask: "POST /networks/prune", filters, node });

check("outside of a swarm", () => [
  { ask: "GET /networks/bridge", keep: { bridge: "Id" } },
  { ask: "GET /networks/host", keep: { hostnet: "Id" } },
  { ask: "GET /networks/none", keep: { none: "Id" } },
  { ask: "GET /networks" },
  ...since(42, [create("shop")]),
  { ask: "GET /networks/shop" },
  { ask: "GET /networks/shop?scope=swarm" },
  { ask: "DELETE /networks/shop" },
  prune({}),
]);

check("networks are created", () => [
  // Docker would create this network by itself.
  ...[1, 2].map((node) =>
    create("docker_gwbridge", { Driver: "bridge", Labels: { team: "docker" }, ...subnet("172.30.0.0/24") }, node),
  ),
  INIT,
  ...JOIN,
  { ask: "GET /networks/ingress", until: /ingress-sbox/, keep: { ingress: "Id" }, differs: /^body/ },
  kept("shop", create("shop", { Attachable: true, Labels: { team: "a", empty: "" }, ...subnet("10.9.1.0/24") })),
  kept("stock", create("shop_stock", { Internal: true, Labels: { team: "b" }, ...subnet("10.9.2.0/24") })),
  kept("plain", create("plain")),
  kept(
    "ranged",
    create("ranged", {
      Options: { "com.docker.network.driver.mtu": "1300" },
      ...subnet("10.9.3.0/24", { IPRange: "10.9.3.128/25", Gateway: "10.9.3.254" }),
    }),
  ),
  kept("local", create("local", { Driver: "bridge", Labels: { team: "a" }, ...subnet("172.30.1.0/24") })),
  ...["ranged", "plain", "shop", "shop_stock"].map((name) => ({ ask: `GET /networks/${name}`, until: /vxlanid/ })),
]);

check("a creation is refused", () => [
  ...["shop", "host", "bridge", "none", "default", "no good"].map((name) => create(name)),
  create("shop", { Driver: "bridge" }),
  create("local"),
  create("second", { Ingress: true, Attachable: true }),
  ...since(48, [create("bad", { EnableIPv4: false, EnableIPv6: true })]),
  ...differing(WORDS, [
    ...since(42, [create("")]),
    create("bad", subnet("10.9.300.0/24")),
    create("bad", subnet("10.9.7.0/24", { Gateway: "10.9.8.1" })),
    create("bad", { Labels: 7 }),
    create("second", { Ingress: true }),
    create("other", {}, 2),
    { ask: "POST /networks/create", body: "{" },
  ]),
]);

check("lists, by every filter", () => [
  list({}),
  ...["plain", "shop_stock", "loc", "("].map((name) => list({ name: [name] })),
  list({ name: { plain: true, local: true } }),
  ...["{shop}", "{shop:12}", "shop"].map((id) => list({ id: [id] })),
  // Before Docker 29 only the engine's own networks are matched by patterns, and those of the swarm by their whole names.
  ...since(52, [
    ...["shop", "hop", "^shop$", "^(plain|local)$", "s.*k", "(?i)SHOP", ""].map((name) => list({ name: [name] })),
    list({ id: ["^{shop:12}"] }),
  ]),
  ...[["team"], ["team=a"], ["team="], ["empty="], ["team=a", "team=b"], ["team", "empty"]].map((label) =>
    list({ label }),
  ),
  ...[["overlay"], ["bridge"], ["over"], ["overlay", "host"]].map((driver) => list({ driver })),
  ...["swarm", "local", "global", "any"].map((scope) => list({ scope: [scope] })),
  ...["custom", "builtin", "any"].map((type) => list({ type: [type] })),
  ...[["any"], ["true", "false"]].map((dangling) => list({ dangling })),
  ...["true", "0"].map((value) => list({ dangling: [value], name: ["plain", "local"] })),
  list({ name: ["shop_stock"], label: ["team=b"] }),
  ...since(42, [list({ any: ["x"] }), list({ until: ["1h"] })]),
  { ask: "GET /networks?filters=x", differs: WORDS },
  { ask: "GET /v1.30/networks", filters: { name: ["plain"] } },
]);

check("a network is found by its id, its name, or the beginning of its id", () => [
  ...["{plain}", "{plain:12}", "plain", "PLAIN", "pla", "{local}", "local", "nothing"].flatMap((given) =>
    ["", "?scope=swarm", "?scope=local"].map((query) => ({ ask: `GET /networks/${given}${query}` })),
  ),
  ...["{local:12}", "host", "plain?scope=global", "plain?verbose=true", "plain?verbose=maybe"].map((given) => ({
    ask: `GET /networks/${given}`,
  })),
  ...differing(/IPAM\.Driver$|Options$/, [
    { ask: "GET /networks/host?scope=swarm", keep: { swarmhost: "Id" } },
    { ask: "GET /networks/{swarmhost}" },
  ]),
  { ask: "GET /networks/plain", node: 2 },
  // A name counts for more than the beginning of another network's id.
  kept("lookalike", create("{plain:12}", { Driver: "bridge", ...subnet("172.30.2.0/24") })),
  { ask: "DELETE /networks/{plain:12}" },
  { ask: "GET /networks/{lookalike}" },
  { ask: "GET /networks/{plain}" },
]);

/** Creates a service on the worker, and names its container after it. */
const service = (Name: string, networks: readonly string[], Ports: readonly object[], more: object = {}): Row[] => [
  {
    ask: "POST /services/create",
    body: {
      Name,
      TaskTemplate: {
        ContainerSpec: { Image: IMAGE, ...more },
        Networks: networks.map((Target) => ({ Target, Aliases: [`${Name}-too`] })),
        Placement: { Constraints: ["node.role==worker"] },
        RestartPolicy: { Condition: "none" },
      },
      EndpointSpec: { Ports },
    },
    keep: { [`${Name}service`]: "ID" },
    differs: /^body/,
  },
  {
    ask: "GET /tasks",
    filters: { service: [Name] },
    until: /"State":"running"/,
    keep: { [`${Name}task`]: "0.ID", [Name]: "0.Status.ContainerStatus.ContainerID" },
    differs: /^body/,
  },
];
const container = (rows: readonly Row[]) =>
  differing(
    // Before Docker 26 the network mode of a task is "default".
    anyOf(OWN, SETTINGS, ADDRESSES, ...(both.version < 45 ? [/NetworkMode$/] : [])),
    rows.map((row) => ({ ...row, node: 2 })),
  );
const ps = (filters: object, query = ""): Row => ({ ask: `GET /containers/json${query}`, filters });

check("a task's container has its networks, addresses, ports and statistics", () => [
  ...service(
    "web",
    ["shop", "shop_stock"],
    [
      { TargetPort: 80, PublishedPort: 8080 },
      { TargetPort: 81, PublishedPort: 8081, PublishMode: "host" },
    ],
  ),
  ...service("lone", [], [{ TargetPort: 53, PublishedPort: 5300, Protocol: "udp", PublishMode: "host" }], {
    Hostname: "named",
  }),
  ...container([
    {
      ask: "GET /containers/{web}/json",
      until: /"Ports":\{"81\/tcp":\[\{"HostIp":"0.0.0.0","HostPort":"8081"\}/,
      keep: { webname: "Config.Hostname" },
    },
    { ask: "GET /containers/{webname}/json" },
    { ask: "GET /v1.41/containers/{web}/json" },
    { ask: "GET /containers/{lone}/json", until: /"bridge":\{.*"IPAddress":"172\./ },
    { ask: "GET /containers/nothing/stats" },
    ps({}),
    ...["shop", "{shop}", "{shop:12}", "ingress", "bridge", "none", "plain"].map((name) => ps({ network: [name] })),
    ...["8081", "8080", "5300", "5300/udp", "8000-9000/tcp", "x", "1:2"].map((port) => ps({ publish: [port] })),
    ...["81", "80", "53/udp"].map((port) => ps({ expose: [port] })),
    ...["true", "false", "any"].map((value) => ps({ "is-task": [value] })),
    ps({ network: ["shop"], name: ["lone"] }),
    ps({ network: ["shop"] }, "?limit=1"),
  ]),
  // The interfaces count, and the numbers do not.
  ...differing(/_stats\.|\.[rt]x_\w+$/, [
    { ask: "GET /containers/{web}/stats?stream=false&one-shot=true", node: 2, until: /"eth3":\{"rx_bytes":\d/ },
    { ask: "GET /containers/{lone}/stats?stream=false", node: 2 },
  ]),
]);

check("a worker knows the networks of its tasks, and who is on them", () => [
  ...differing(
    /Peers$/,
    [{}, { scope: ["swarm"] }, { name: ["^shop$"] }, { label: ["team"] }].map((filters) => list(filters, 2)),
  ),
  ...["shop", "{shop}", "{shop:12}", "shop?scope=swarm", "shop?scope=local", "shop?verbose=true", "shop_stock"].map(
    (given) => ({ ask: `GET /networks/${given}`, node: 2, differs: MEMBERS }),
  ),
  // The order of peers is arbitrary, and so is that in which nodes get their addresses. Docker 20.10 lists ingress sandboxes as a service.
  {
    ask: "GET /networks/ingress?verbose=true",
    node: 2,
    differs: anyOf(MEMBERS, /Peers\[\]\.IP$|sbox\.IPv4Address$|Services\.$/),
  },
  { ask: "GET /networks/shop" },
  { ask: "DELETE /networks/shop", node: 2 },
  create("shop", { Driver: "bridge" }, 2),
  prune({ label: ["team=a"] }, 2),
]);

check("a container that has ended keeps the names of its networks", () => [
  { ask: "POST /containers/{web}/kill", node: 2 },
  { ask: "GET /networks", filters: { name: ["shop"] }, node: 2, until: /^\[\]/ },
  ...container([
    { ask: "GET /containers/{web}/json" },
    ps({ network: ["shop"] }, "?all=1"),
    { ask: "GET /containers/{web}/stats?stream=false" },
  ]),
]);

check("networks are removed and pruned", () => [
  ...["host", "bridge", "nothing", "{ranged:12}", "{ranged}"].map((given) => ({ ask: `DELETE /networks/${given}` })),
  ...differing(WORDS, [{ ask: "DELETE /networks/shop" }, prune({ until: ["soon"] })]),
  ...since(42, [prune({ name: ["plain"] })]),
  prune({ until: ["1h", "2h"] }),
  ...["1h", "2020-01-01", "2020-01-01T10:00:00Z", "1600000000"].map((until) => prune({ until: [until] })),
  prune({ label: ["team=c"] }),
  prune({ until: ["0s"], label: ["team=a"] }),
  prune({ "label!": ["team"] }),
  list({}),
]);
