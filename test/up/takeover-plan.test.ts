import test from "ava";
import { Network, Node, Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { BridgeNetwork, ProjectContainer } from "../../src/api/generated/tswarm/v1/compose_projects.js";
import { VolumePin } from "../../src/api/generated/tswarm/v1/volume_pins.js";
import { ROUTES_LABEL } from "../../src/model/labels/node-labels.js";
import { containerOf } from "../../src/model/workload.js";
import type { Stack } from "../../src/rollout/stack.js";
import { loadStack } from "../../src/stacks/compose/load.js";
import { checkConflicts } from "../../src/stacks/deploy/preconditions.js";
import { subnetsOf, withBridges, withSharedBridges } from "../../src/stacks/takeover/networks.js";
import {
  type FoundProject,
  lostHostnames,
  planTakeover,
  strandedData,
  type TakeoverFacts,
} from "../../src/stacks/takeover/plan.js";
import { afterTakeover } from "../../src/stacks/takeover/services.js";
import { AGENT_LABELS } from "../agent-labels.js";
import { EMPTY } from "../stacks/deploy/shop.js";

type Container = Partial<ProjectContainer>;

const DIGEST = `sha256:${"d".repeat(64)}`;
const ANONYMOUS = "a".repeat(64);
const OWN_TAG = "compose-111111111111";
const PLAIN = "image: pg:15";

function stackOf(db = PLAIN, others = ""): Stack {
  const readFile = () => Buffer.from(`services: { db: { ${db} }, ${others} }\nvolumes: { data: {} }`);
  const request = { name: "shop", files: ["compose.yaml"], envFile: [], env: {}, directory: "/laptop", readFile };
  return loadStack({ ...request, meaning: "compose", readsBuilds: true });
}

function on(node: string, ...changes: readonly Container[]): FoundProject {
  const image = { image: "pg:15", imageId: `sha256:${"1".repeat(64)}`, imageNames: ["pg:15"] };
  const usual = { ...image, service: "db", isRunning: true, restart: "always" };
  const containers = changes.map((one, at) =>
    ProjectContainer.fromPartial({ ...usual, id: node + at, name: `c${at}`, ...one }),
  );
  return { node, nodeId: node, containers, neighbours: [] };
}

const planOf = (stack: Stack, found: readonly FoundProject[], facts: Partial<TakeoverFacts> = {}) =>
  planTakeover(stack, { found, record: undefined, isDeployed: false, pushed: [], ...facts });
const writing = (source: string): Container => ({ mounts: [{ source, target: "/data", isWritable: true }] });
const sources = ({ services }: Stack) =>
  services.flatMap(({ spec }) => containerOf(spec.task)!.mounts.map(({ source }) => source));

for (const [title, file, container, image, pushed = []] of [
  ["a pulled image whose tag has moved", PLAIN, { imageNames: [`pg@${DIGEST}`] }, `pg:15@${DIGEST}`],
  ["an image with another repository's digest", PLAIN, { imageNames: [`other@${DIGEST}`] }, `pg:${OWN_TAG}`],
  ["a local image", PLAIN, {}, "pg:15"],
  ["a local image whose tag has moved", PLAIN, { imageNames: [] }, `pg:${OWN_TAG}`],
  ["a local image that would be pulled", `${PLAIN}, pull_policy: always`, {}, `pg:${OWN_TAG}`],
  ["a local image whose name the cluster has", PLAIN, {}, `pg:${OWN_TAG}`, ["pg:15"]],
  ["an image that the file no longer names", "image: pg:16", {}, "pg:15"],
  ["a built image", "build: .", { image: "shop-db", imageNames: [`shop-db@${DIGEST}`] }, `shop-db:${OWN_TAG}`],
  ["an image without a name", PLAIN, { image: DIGEST }, `unnamed:${OWN_TAG}`],
] satisfies [string, string, Container, string, string[]?][]) {
  test(`a takeover keeps ${title}`, (t) => {
    const { spec, build } = planOf(stackOf(file), [on("a", container)], { pushed })!.stack.services[0]!;
    t.deepEqual([containerOf(spec.task)!.image, build], [image, undefined]);
  });
}

const STOPPED = { isRunning: false, restart: "no" };
const BEGUN = planOf(stackOf(), [on("a", {})])!.record;
const DONE = { ...BEGUN, isDone: true };

for (const [title, found, record, node] of [
  ["no container", [on("a")], undefined, undefined],
  ["only a one-off container", [on("a", { isOneOff: true })], undefined, undefined],
  ["stopped containers", [on("a"), on("b", STOPPED)], undefined, "b"],
  ["running and stopped containers", [on("a", STOPPED), on("b", {})], undefined, "b"],
  ["containers that were taken over or passed over", [on("a", STOPPED), on("b", STOPPED)], DONE, undefined],
  ["containers that were started again", [on("a", {})], DONE, "a"],
  ["containers that were made anew", [on("a", { ...STOPPED, id: "new" })], DONE, "a"],
  ["an unfinished takeover", [on("a", STOPPED), on("b", {})], BEGUN, "a"],
] as const) {
  test(`the node to take over from, with ${title}`, (t) => {
    t.is(planOf(stackOf(), found, { record })?.node, node);
  });
}

test("a takeover that goes on keeps the original policies", (t) => {
  const plan = planOf(stackOf(), [on("a", STOPPED)], { record: BEGUN, isDeployed: true })!;
  t.like(plan.record.containers, [{ restart: "always", wasRunning: true }]);
  t.deepEqual(plan.stack.obstacles, []);
});

test("containers get their rounds from depends_on", (t) => {
  const others =
    "web: { image: a, depends_on: [api, db] }, api: { image: a, depends_on: { db: { condition: service_healthy } } }";
  const { record } = planOf(stackOf(PLAIN, others), [on("a", { service: "web" }, { service: "api" }, {})])!;
  t.deepEqual(
    record.containers.map(({ round, isAwaited }) => `${round} ${isAwaited}`),
    ["2 false", "1 false", "0 true"],
  );
});

for (const [obstacle, found, isDeployed = false] of [
  [/nodes a and b both have/, [on("a", {}), on("b", {})]],
  [/is deployed already/, [on("a", {})], true],
  [/c1 of "docker compose run"/, [on("a", {}, { isOneOff: true })]],
  [/the Compose files have no service cron/, [on("a", {}, { service: "cron" }, { ...STOPPED, service: "old" })]],
  [/image was deleted/, [on("a", { imageId: "" })]],
  [/different images/, [on("a", {}, { imageId: DIGEST })]],
  [/its own anonymous volumes/, [on("a", writing(ANONYMOUS), writing("b".repeat(64)))]],
] satisfies [RegExp, FoundProject[], boolean?][]) {
  test(`a takeover is refused: ${obstacle.source}`, (t) => {
    t.deepEqual(
      planOf(stackOf(), found, { isDeployed })!.stack.obstacles!.map((one) => obstacle.test(one)),
      [true],
    );
  });
}

for (const [mounted, source, holder, problem] of [
  ["data:/data/", "shop_data", "a", /^$/],
  ["/srv/db/:/data", "/srv/db", "", /^$/],
  ["/data", ANONYMOUS, "", /^$/],
  ["", ANONYMOUS, "", /^$/],
  ["data:/data", ANONYMOUS, "", /would have shop_data/],
  ["/home/me/db:/data", "/root/db", "", /has \/root\/db at \/data/],
  ["", "shop_data", "", /would have nothing/],
  ["data:/data", "shop_data", "b", /pinned to node b/],
] as const) {
  test(`data in ${source.slice(0, 9)} with the mount "${mounted}" and the holder "${holder}"`, (t) => {
    const plan = planOf(stackOf(`${PLAIN}, volumes: [${mounted}]`), [on("a", writing(source))])!;
    const pin = VolumePin.fromPartial({ name: "shop_data", nodeId: holder, nodeName: holder });
    t.regex(strandedData(plan, plan.stack, [pin]).join(), problem);
  });
}

test("services keep sharing an anonymous volume, also after the stack was removed", (t) => {
  const stack = stackOf(`${PLAIN}, volumes: [/data]`, "web: { image: a, volumes_from: [db] }");
  const plan = planOf(stack, [on("a", writing(ANONYMOUS), { ...writing(ANONYMOUS), service: "web" })])!;
  t.deepEqual(sources(plan.stack), [ANONYMOUS, ANONYMOUS]);
  t.deepEqual(sources(afterTakeover(stack, plan.record, [])), [ANONYMOUS, ANONYMOUS]);
});

test("a takeover warns of what changes, without values", (t) => {
  const found = { ...on("a", { env: ["PASSWORD=real", "SAME=1"] }, {}), neighbours: ["proxy"] };
  t.deepEqual(planOf(stackOf(`${PLAIN}, environment: [PASSWORD=default, SAME=1]`), [found])!.warnings, [
    "service db gets different values than its running container for these variables: PASSWORD",
    "service db gets fewer tasks than its 2 containers; set deploy.replicas",
    "container proxy is on one of the project's networks, and can no longer connect to the services after the takeover",
  ]);
});

for (const [title, file, imageNames, constraints] of [
  ["an image that only the node has", PLAIN, [], ["node.id==a"]],
  ["a pulled image", PLAIN, [`pg@${DIGEST}`], []],
  ["another image in the file", "image: pg:16", [], []],
  ["a build", "build: .", [], []],
] satisfies [string, string, string[], string[]][]) {
  test(`the constraints of the deployment after a takeover, with ${title}`, (t) => {
    const { stack, record } = planOf(stackOf(file), [on("a", { imageNames })])!;
    const next = afterTakeover(stackOf(file), record, [Service.fromPartial({ spec: stack.services[0]!.spec })]);
    t.deepEqual(next.services[0]!.spec.task?.placement?.constraints ?? [], constraints);
  });
}

test("a takeover records host names", (t) => {
  const stack = stackOf(PLAIN, "side: { image: a, network_mode: 'service:db' }, web: { image: a }");
  const containers = [
    { hostname: "0123456789ab" },
    { service: "side", hostname: "0123456789ab" },
    { service: "web", hostname: "own" },
  ];
  t.deepEqual(planOf(stack, [on("a", ...containers)])!.record.hostnames, [
    { service: "shop_db", hostname: "0123456789ab" },
    { service: "shop_side", hostname: "0123456789ab" },
    { service: "shop_web", hostname: "own" },
  ]);
});

const DOCKER = { engineVersion: "28.5.2" };

for (const [title, db, engine, count] of [
  ["Docker's manager", "volumes: [data:/data]", DOCKER, 1],
  ["tswarm's manager", "volumes: [data:/data]", { labels: AGENT_LABELS }, 0],
  ["Docker's manager and a name in the file", "volumes: [data:/data], hostname: db", DOCKER, 0],
  ["Docker's manager and nothing to write", "volumes: [data:/data:ro, /run/a.sock:/a.sock]", DOCKER, 0],
] as const) {
  test(`the host names that a takeover would lose, with ${title}`, (t) => {
    const plan = planOf(stackOf(`${PLAIN}, ${db}`), [on("a", { hostname: "old" })])!;
    const description = { hostname: "m", engine };
    const lost = lostHostnames(plan, plan.stack, [Node.fromPartial({ role: NodeRole.MANAGER, description })]);
    t.is(lost.length, count);
    for (const text of lost) t.regex(text, /manager m runs Docker.*"hostname: old"/);
  });
}

function withBridge(
  found: FoundProject,
  name: string,
  prefix: string,
  more: Partial<BridgeNetwork> = {},
): FoundProject {
  const subnets = [{ subnet: `${prefix}.0.0/16`, gateway: `${prefix}.0.1` }];
  const members = [{ name: "c0", project: "shop", address: `${prefix}.0.2` }];
  return {
    ...found,
    surroundings: { mounted: [], bridges: [BridgeNetwork.fromPartial({ name, subnets, members, ...more })] },
  };
}

const routing = (id: string, route: string): Node =>
  Node.fromPartial({ id, description: { hostname: id, engine: { labels: { [ROUTES_LABEL]: route } } } });
const overlay = (name: string, subnet: string): Network =>
  Network.fromPartial({ spec: { annotations: { name } }, ipam: { configs: [{ subnet }] } });
const naming = (address: string): string => `${PLAIN}, environment: [TRUST=${address}]`;

for (const [title, prefix, file, facts, isKept, warning] of [
  ["is kept", "172.20", PLAIN, { nodes: [routing("a", "172.20.0.0/16,172.20.0.1/32")] }, true, /^$/],
  ["is kept beside another engine's bridge", "172.21", PLAIN, { nodes: [routing("b", "172.21.0.0/16")] }, true, /^$/],
  ["gives way to a node's route", "172.20", PLAIN, { nodes: [routing("b", "172.20.0.0/16")] }, false, /node b uses/],
  [
    "gives way to a network",
    "172.20",
    PLAIN,
    { networks: [overlay("x", "172.20.1.0/24")] },
    false,
    /overlaps network x/,
  ],
  ["is left to new nodes", "172.18", PLAIN, {}, false, /does not keep 172.18.0.0\/16/],
  ["is not left to them if it is relied on", "172.18", naming("172.18.0.0/16"), {}, true, /--gateway-subnet/],
  [
    "has another gateway",
    "172.20",
    naming("172.20.0.1"),
    {},
    true,
    /^db.environment contains 172.20.0.1, the host's address/,
  ],
  ["has other addresses", "172.20", naming("172.20.0.2"), {}, true, /the address of c0/],
] as const) {
  test(`the subnet that Docker has chosen ${title}`, (t) => {
    const found = [withBridge(on("a", {}), "shop_default", prefix), withBridge(on("b"), "other", "172.21")];
    const plan = planOf(stackOf(file), found)!;
    const stack = withBridges(plan, plan.stack, { found, networks: [], nodes: [], ...facts });
    t.deepEqual(subnetsOf(stack), isKept ? { shop_default: `${prefix}.0.0/16` } : {});
    t.regex(stack.warnings.join(), warning);
  });
}

test("an external network that is a bridge is not called missing, and a second one is no surprise", (t) => {
  const stack = { ...stackOf(), external: { networks: ["proxy"], secrets: [], configs: [] } };
  const members = [{ name: "traefik", project: "edge", address: "" }];
  const shared = (more: Partial<BridgeNetwork>, networks: Network[] = []) =>
    withSharedBridges(stack, { found: [withBridge(on("a"), "proxy", "172.20", more)], networks, nodes: [] });
  for (const [more, message] of [
    [{}, /is a bridge of Docker on node a.*no other container/],
    [{ members }, /a new cluster network of that name could not connect to traefik/],
    [{ members, project: "edge" }, /first run "tsctl up" in project edge/],
  ] as const) {
    t.throws(() => checkConflicts(shared(more), EMPTY), { message });
  }
  t.regex(
    shared({ members }, [overlay("proxy", "10.0.1.0/24")]).warnings.join(),
    /exists both in the cluster and as a Docker bridge.*traefik/,
  );
});
