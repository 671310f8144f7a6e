/** A service with `network_mode: host` or `host-gateway` stays on one node. test/up/host-engine.test.ts has engines. */
import test from "ava";
import { Node, Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { planHostServices } from "../../src/stacks/project/host-services.js";
import { onNode } from "../../src/stacks/takeover/services.js";
import { loadText } from "../stacks/load-text.js";

const PLAIN = { image: "app" };
const HOST = { ...PLAIN, network_mode: "host" };
const CALLER = { ...PLAIN, extra_hosts: ["host.docker.internal:host-gateway"] };
const DATA = { volumes: ["data:/data"] };
const onHost = (name: string) => ({ deploy: { placement: { constraints: [`node.hostname==${name}`] } } });

interface Case {
  readonly services?: object;
  /** The deployed file, if it is another one. */
  readonly before?: object;
  /** The node of each deployed service; with a = before it if a constraint keeps it there. */
  readonly live?: Readonly<Record<string, string>>;
  readonly takeover?: string;
  readonly own?: string;
  readonly dataOn?: string;
  readonly drained?: string;
  readonly down?: string;
  /** The node of each service, or - for any. */
  readonly gives: string;
  readonly warns?: RegExp;
}

const CASES: Readonly<Record<string, Case>> = {
  "only the services that need their host are kept, on a manager": {
    services: { dns: HOST, app: CALLER, web: { ...PLAIN, extra_hosts: ["db:192.0.2.1"] } },
    gives: "b b -",
  },
  "the node where up runs comes before a manager": { own: "c", gives: "c" },
  "the node of the takeover comes before that": { own: "c", takeover: "a", gives: "a" },
  "a node that is down is not chosen": { own: "c", down: "c", gives: "b" },
  "the data comes first": { services: { dns: { ...HOST, ...DATA } }, own: "c", dataOn: "a", gives: "a" },
  "a constraint places only its own service": {
    services: { dns: { ...HOST, ...onHost("a") }, app: CALLER },
    gives: "a b",
  },
  "deploy spreads a service": {
    services: { dns: { ...HOST, deploy: { mode: "global" } }, app: { ...CALLER, deploy: { replicas: 2 } } },
    gives: "- -",
  },
  "a service that shares a volume cannot pin it elsewhere": {
    services: { dns: { ...HOST, ...DATA }, db: { ...PLAIN, ...DATA }, web: PLAIN },
    gives: "b b -",
  },
  "the constraint of such a service counts": {
    services: { dns: { ...HOST, ...DATA }, db: { ...PLAIN, ...DATA, ...onHost("c") } },
    gives: "c c",
  },
  "a sidecar stays with its owner": {
    services: { app: CALLER, side: { ...PLAIN, network_mode: "service:app" } },
    gives: "b b",
  },
  "a service keeps its node, also while that is down": { live: { dns: "=c" }, own: "a", down: "c", gives: "c" },
  "a new service joins the one that it may call": {
    services: { dns: HOST, app: CALLER },
    live: { dns: "=c" },
    own: "a",
    gives: "c c",
  },
  "services without a constraint, as 0.6.0 has left them, stay where they run": {
    services: { dns: HOST, app: CALLER },
    live: { dns: "a", app: "c" },
    own: "b",
    gives: "a c",
  },
  "a service that gets the setting comes to the user's node": {
    before: { dns: PLAIN },
    live: { dns: "a" },
    own: "c",
    gives: "c",
  },
  "leaving a drained node is said": {
    live: { dns: "=c" },
    drained: "c",
    gives: "b",
    warns: /^dns uses network_mode: host, and moves from node c to b, since c is drained$/,
  },
  "a service that was scaled over two nodes stays on both": {
    before: { dns: { ...HOST, deploy: { replicas: 2 } } },
    live: { dns: "ac" },
    gives: "-",
  },
};

function load(services: object) {
  return loadText(JSON.stringify({ services, volumes: { data: {} } }), { meaning: "compose", name: "shop" });
}

for (const [title, given] of Object.entries(CASES)) {
  test(title, (t) => {
    const { services: file = { dns: HOST }, live = {} } = given;
    const nodes = [..."abc"].map((id) =>
      Node.fromPartial({
        id,
        role: id === "b" ? NodeRole.MANAGER : NodeRole.WORKER,
        description: { hostname: id },
        spec: { availability: id === given.drained ? Availability.DRAIN : Availability.ACTIVE },
        status: { state: id === given.down ? NodeState.DOWN : NodeState.READY },
      }),
    );
    const services = load(given.before ?? file).services.flatMap((one) => {
      const place = live[one.name];
      const { spec } = place?.startsWith("=") ? onNode(one, place.slice(1)) : one;
      return place ? Service.fromPartial({ id: one.name, spec }) : [];
    });
    const tasks = Object.entries(live).flatMap(([serviceId, place]) =>
      [...place.replace("=", "")].map((nodeId) => Task.fromPartial({ serviceId, nodeId })),
    );
    const copies = new Map(given.dataOn ? [["shop_data", [given.dataOn]]] : []);
    const wishes = { ownNodeId: given.own, takeoverNodeId: given.takeover };
    const plan = planHostServices(load(file), { nodes, services, tasks, copies, ...wishes }, "host");
    const ids = plan.stack.services.map(({ spec }) => {
      const constraints = spec.task?.placement?.constraints.filter((one) => one.startsWith("node.id"));
      return constraints?.map((one) => one.at(-1)).join("") || "-";
    });
    t.is(ids.join(" "), given.gives);
    t.regex(plan.services.flatMap(({ warning }) => warning ?? []).join("\n"), given.warns ?? /^$/);
  });
}
