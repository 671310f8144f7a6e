/** A project whose service watches Docker's socket stays on one node, and its containers have Compose's labels. */
import test from "ava";
import { Network, Node, Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { COMPOSE_LABELS } from "../../src/model/stacks/compose-labels.js";
import { containerOf } from "../../src/model/workload.js";
import { changesBetween, mergedSpec } from "../../src/rollout/plan/service-change.js";
import type { Stack } from "../../src/rollout/stack.js";
import { withContainer } from "../../src/stacks/compose/meaning/changes.js";
import { findWatcher, planOneNode } from "../../src/stacks/project/one-node.js";
import { onNode } from "../../src/stacks/takeover/services.js";
import { loadText } from "../stacks/load-text.js";

const PROXY = { image: "traefik", volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"] };
const WEB = { image: "web", volumes: ["data:/data"] };
const EDGE = Network.fromPartial({ id: "edge", spec: { annotations: { name: "edge" } } });
const onHost = (name: string) => ({ deploy: { placement: { constraints: [`node.hostname==${name}`] } } });

function load(services: object, name = "shop"): Stack {
  const file = { services, volumes: { data: {} }, networks: { edge: { external: true } } };
  return loadText(JSON.stringify(file), { meaning: "compose", name });
}

/** Returns deployed services, each with a constraint for its node unless that is empty. */
function deployed(stack: Stack, nodes: Readonly<Record<string, string>>): readonly Service[] {
  return stack.services
    .filter(({ name }) => name in nodes)
    .map((one) => Service.fromPartial({ spec: (nodes[one.name] ? onNode(one, nodes[one.name]!) : one).spec }));
}

interface Case {
  readonly services?: object;
  readonly live?: Readonly<Record<string, string>>;
  readonly others?: readonly Service[];
  readonly nodes?: string;
  readonly dataOn?: string;
  readonly own?: string;
  readonly drained?: string;
  readonly down?: string;
  /** The node of each service, or - for any. */
  readonly gives: string;
  readonly says?: RegExp;
  readonly warns?: RegExp;
}

const ON_EDGE = { networks: ["edge"] };
const front = (node: string) => deployed(load({ proxy: { ...PROXY, ...ON_EDGE } }, "front"), { proxy: node });

const CASES: Readonly<Record<string, Case>> = {
  "a new project goes to a manager": { gives: "b b", says: /^shop runs on node b: proxy sees only its own node/ },
  "the client's own node comes first": { own: "c", gives: "c c" },
  "the data comes before the client's node": { own: "c", dataOn: "a", gives: "a a" },
  "a node that is down is avoided": { down: "b", gives: "a a" },
  "a cluster of one node may grow": { nodes: "b", gives: "b b" },
  "one constraint places all": { services: { proxy: PROXY, web: { ...WEB, ...onHost("c") } }, gives: "c c" },
  "the folder of the socket counts": {
    services: { proxy: { image: "cadvisor", volumes: ["/var/run:/var/run"] }, web: WEB },
    gives: "b b",
  },
  "an exporter stays on the host that has the project's data": {
    services: { exporter: { image: "node-exporter", volumes: ["/:/host:ro,rslave"] }, web: WEB },
    dataOn: "a",
    gives: "a a",
    says: /exporter sees only its own node through the host's files$/,
  },
  "a part of the host's files does not count": {
    services: { web: { image: "web", volumes: ["/sys/fs/cgroup:/sys/fs/cgroup:ro"] } },
    gives: "-",
  },
  "replicas spread their service": {
    services: { proxy: PROXY, web: { image: "web", deploy: { replicas: 2 } } },
    gives: "b -",
    says: /the "deploy:" settings of web allow other nodes$/,
  },
  "a global watcher sees every node": {
    services: { proxy: { ...PROXY, deploy: { mode: "global" } }, web: WEB },
    gives: "- -",
  },
  "a project without the socket is free": { services: { web: WEB }, gives: "-" },
  "what cannot be together is named": {
    services: { proxy: { ...PROXY, ...onHost("a") }, web: WEB },
    dataOn: "c",
    gives: "a -",
    warns: /web may run on another node; .*keep them off node a$/,
  },
  "an existing project is not moved": {
    live: { proxy: "", web: "" },
    gives: "- -",
    warns:
      /proxy, web may run on another node; to bring the project onto one node, run "tsctl down" and then "tsctl up"/,
  },
  "one node gives no reason to warn": { nodes: "b", live: { proxy: "", web: "" }, gives: "- -" },
  "an existing project keeps its node, also while that is down": {
    live: { proxy: "c", web: "c" },
    own: "a",
    down: "c",
    gives: "c c",
  },
  "a new service joins the others": { live: { proxy: "c" }, gives: "c c" },
  "a project leaves a drained node": { live: { proxy: "c", web: "c" }, drained: "c", gives: "b b" },
  "it stays there with its data": { live: { proxy: "c", web: "c" }, drained: "c", dataOn: "c", gives: "c c" },
  "it follows data that has moved": { live: { proxy: "c", web: "c" }, dataOn: "a", gives: "a a" },
  "it leaves a node that was removed": { live: { proxy: "x", web: "x" }, gives: "b b" },
  "a project on a watcher's network joins it": {
    services: { web: { ...WEB, ...ON_EDGE } },
    others: front("c"),
    gives: "c",
    says: /on node c: front_proxy sees/,
  },
  "a watcher of another project that may move is named": {
    services: { web: { ...WEB, ...ON_EDGE } },
    others: front(""),
    gives: "b",
    warns: /front_proxy may run on another/,
  },
};

for (const [title, given] of Object.entries(CASES)) {
  test(title, (t) => {
    const stack = load(given.services ?? { proxy: PROXY, web: WEB });
    const nodes = [...(given.nodes ?? "abc")].map((id) =>
      Node.fromPartial({
        id,
        role: id === "b" ? NodeRole.MANAGER : NodeRole.WORKER,
        description: { hostname: id },
        spec: { availability: id === given.drained ? Availability.DRAIN : Availability.ACTIVE },
        status: { state: id === given.down ? NodeState.DOWN : NodeState.READY },
      }),
    );
    const services = [...deployed(stack, given.live ?? {}), ...(given.others ?? [])];
    const copies = new Map(given.dataOn ? [["shop_data", [given.dataOn]]] : []);
    const watcher = findWatcher(stack, services, [EDGE]);
    const plan = watcher ? planOneNode(stack, watcher, { nodes, services, copies, ownNodeId: given.own }) : { stack };
    const ids = plan.stack.services.map(
      ({ spec }) => spec.task?.placement?.constraints.find((one) => one.startsWith("node.id"))?.at(-1) ?? "-",
    );
    t.is(ids.join(" "), given.gives);
    t.regex(plan.warning ?? "", given.warns ?? /^$/);
    if (given.says) t.regex(plan.line ?? "", given.says);
  });
}

const NAMED = { image: "a", container_name: "api", expose: [9000, "53/UDP"], ports: ["81:80"] };

test("containers get the labels that tools know from Compose, and none by which Compose would remove them", (t) => {
  const { services, warnings } = load({ "api.v1": { ...NAMED, labels: ["traefik.enable=true"] } });
  t.deepEqual(containerOf(services[0]!.spec.task)!.labels, {
    "traefik.enable": "true",
    "com.docker.stack.namespace": "shop",
    "com.docker.compose.project": "shop",
    "com.docker.compose.service": "api.v1",
    "tswarm.stack.meaning": "compose",
    "tswarm.stack.container-name": "api",
    "tswarm.stack.exposed": "53/udp,80/tcp,9000/tcp",
  });
  t.deepEqual(warnings, []);
});

test("a service of 0.5.0 gets those labels only with a change that replaces its tasks", (t) => {
  const naming = { network: (id: string) => id, payload: (_: string, name: string) => name };
  const specOf = (more: object) => load({ api: { ...NAMED, ...more } }).services[0]!.spec;
  const [now] = load({ api: NAMED }).services;
  const labels = Object.entries(containerOf(now!.spec.task)!.labels).filter(([key]) => !COMPOSE_LABELS.includes(key));
  const old = withContainer(now!, { labels: Object.fromEntries(labels) }).spec;
  t.deepEqual(changesBetween(old, now!.spec, naming), []);
  t.deepEqual(mergedSpec(old, specOf({ deploy: { replicas: 2 } }), naming, false).task!.runtime, old.task!.runtime);
  const changed = specOf({ image: "b" });
  t.deepEqual(mergedSpec(old, changed, naming, false).task!.runtime?.value, {
    ...containerOf(changed.task),
    pullOptions: undefined,
  });
  t.is(changesBetween(now!.spec, specOf({ expose: [] }), naming).length, 1);
});
