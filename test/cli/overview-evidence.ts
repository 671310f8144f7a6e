/** Builds what a healthy cluster tells `tsctl net inspect` about the service web, for tests that then break it. */
import { Network, type Node, type Service, type Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { IngressStatus } from "../../src/api/generated/tswarm/v1/ingress.js";
import { NodeObservation, ObservedItem } from "../../src/api/generated/tswarm/v1/link.js";
import { HealthReport } from "../../src/api/generated/tswarm/v1/node_reports.js";
import { TaskSample } from "../../src/api/generated/tswarm/v1/task_traffic.js";
import type { Evidence } from "../../src/cli/net/overview/evidence.js";
import { PORT } from "../../src/cli/net/path/hops.js";
import type { Finding } from "../../src/model/findings/finding.js";
import { portRanges } from "../../src/model/ports/port-ranges.js";
import { nodeName } from "../../src/operations/objects.js";
import { snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { idOf, NOW_MS, node, service, type TaskFacts, task } from "../diagnosis/sample-cluster.js";

type Fields<Codec extends { fromPartial(fields: never): unknown }> = NonNullable<Parameters<Codec["fromPartial"]>[0]>;
/** A value for some nodes, by their numbers from 1. */
type ByNode<Value> = Readonly<Record<number, Value>>;

export interface Scene {
  readonly nodes?: number;
  readonly hostname?: (number: number) => string;
  readonly name?: string;
  /** One on each of the first nodes. */
  readonly replicas?: number;
  readonly ports?: readonly number[];
  readonly labels?: Record<string, string>;
  /** Whether the overview is that of the network shop. */
  readonly ofNetwork?: boolean;
  readonly node?: ByNode<Parameters<typeof node>[1]>;
  readonly task?: ByNode<TaskFacts>;
  readonly sample?: ByNode<Fields<typeof TaskSample>>;
  /** A string says why there is none. */
  readonly report?: ByNode<Fields<typeof HealthReport> | string>;
  /** The last step of a client that calls the first port. */
  readonly step?: ByNode<Finding>;
  /** Changes a destination of a node's load balancers; null leaves it out. */
  readonly destination?: (node: number, task: number) => Fields<typeof ObservedItem> | null | undefined;
  readonly items?: ByNode<readonly Fields<typeof ObservedItem>[]>;
  readonly refusals?: ByNode<NonNullable<Fields<typeof NodeObservation>["result"]>["refusals"]>;
  /** Why a node does not answer. */
  readonly silent?: ByNode<string>;
}

const network = (name: string, subnet: string): Network =>
  Network.fromPartial({
    id: idOf(name),
    spec: { annotations: { name }, ingress: name === "ingress" },
    driverState: { name: "overlay" },
    ipam: { configs: [{ subnet }] },
  });
const [INGRESS, SHOP] = [network("ingress", "10.0.0.0/24"), network("shop", "10.0.1.0/24")];
export const WEB_ID = idOf("web");

export function evidenceOf(scene: Scene = {}): Evidence {
  const { nodes: size = 3, hostname = (number) => `host${number}`, replicas = 3, ports = [8080, 8443] } = scene;
  const nodes = Array.from({ length: size }, (_, at) =>
    node(hostname(at + 1), { id: idOf(`n${at + 1}`), ...scene.node?.[at + 1] }),
  );
  const networks = ports.length > 0 ? [INGRESS, SHOP] : [SHOP];
  const web = webOf(scene, replicas, ports, networks);
  const tasks = Array.from({ length: replicas }, (_, at) => ({
    ...task(web, { slot: at + 1, on: `n${(at % size) + 1}`, ...scene.task?.[at + 1] }),
    networks: networks.map((one) => ({
      network: one,
      addresses: [`10.0.1.${at + 3}/24`],
      aliases: [],
      driverAttachmentOpts: {},
    })),
  }));
  const reports = nodes.map(({ id }, at) => {
    const fields = scene.report?.[at + 1] ?? {};
    const times = { askedMs: NOW_MS, answeredMs: NOW_MS };
    return [
      id,
      typeof fields === "string" ? { problem: fields } : { report: HealthReport.fromPartial(fields), ...times },
    ] as const;
  });
  const listeners = [{ protocol: "tcp", address: "0.0.0.0", port: 80, backlog: 511 }];
  const sampled = tasks.map((one) => ({
    task: one,
    sample: TaskSample.fromPartial({ listeners, ...scene.sample?.[one.slot] }),
  }));
  const followed = portRanges(scene.ofNetwork ? [] : web.endpoint!.ports).map((port, number) => ({
    port,
    unpublished: [],
    ways: nodes.map((one, at) => ({
      node: one,
      steps: [(number === 0 && scene.step?.[at + 1]) || PORT.ok("published", "")],
    })),
  }));
  return {
    subject: scene.ofNetwork
      ? { kind: "network", id: SHOP.id, name: "shop" }
      : { kind: "service", id: WEB_ID, name: scene.name ?? "web" },
    snapshot: snapshotOf({
      nodes,
      networks: [INGRESS, SHOP],
      services: [web],
      tasks,
      reports: new Map(reports),
      ingress: IngressStatus.fromPartial({}),
    }),
    services: [web],
    observations: nodes.map((one, at) => observationOf(scene, one, at + 1, tasks)),
    survey: { byService: new Map([[WEB_ID, sampled]]), unread: [], unasked: 0 },
    ports: new Map([[WEB_ID, followed]]),
    nowMs: NOW_MS,
  };
}

function webOf(scene: Scene, replicas: number, ports: readonly number[], networks: readonly Network[]): Service {
  const { name = "web", labels } = scene;
  const published = ports.map((publishedPort) => ({ publishedPort, targetPort: 80 }));
  const virtualIps = networks.map(({ id }) => ({ networkId: id, addr: `10.0.${id === SHOP.id ? 1 : 0}.2/24` }));
  const mode = { $case: "replicated", value: { replicas } } as const;
  const spec = { annotations: { name, labels }, mode, endpoint: { ports: published } };
  return service(
    name,
    { networks: [{ target: SHOP.id }] },
    { id: WEB_ID, spec, endpoint: { ports: published, virtualIps } },
  );
}

function observationOf(scene: Scene, host: Node, number: number, tasks: readonly Task[]): NodeObservation {
  const about = { nodeId: host.id, hostname: nodeName(host) };
  const error = scene.silent?.[number];
  if (error) return NodeObservation.fromPartial({ ...about, error });
  const balancers = [
    ...(scene.ofNetwork || scene.ports?.length === 0 ? [] : [{ place: "ingress", networkId: INGRESS.id }]),
    ...tasks.flatMap(({ id, nodeId }) => (nodeId === host.id ? { place: `web.1.${id}`, networkId: SHOP.id } : [])),
  ];
  const destinations = balancers.flatMap((balancer) =>
    tasks.flatMap(({ id, slot, nodeId }) => {
      const changes = scene.destination?.(number, slot);
      const isDirect = (balancer.place === "ingress" && nodeId === host.id) || undefined;
      const item = { kind: "destination", serviceId: WEB_ID, endpointId: `${id}/${balancer.networkId}`, isDirect };
      return changes === null
        ? []
        : { ...balancer, ...item, weight: 1, connections: number === 1 ? slot : 0, ...changes };
    }),
  );
  const items = [...destinations, ...(scene.items?.[number] ?? [])].map((one) => ObservedItem.fromPartial(one));
  return NodeObservation.fromPartial({ ...about, result: { items, refusals: scene.refusals?.[number] } });
}
