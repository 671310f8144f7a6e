/** What a manager would tell the nodes for each path. */
import { macFromAddress } from "../../overlay/mac-address.js";
import type { Endpoint, ServiceRow } from "../../src/agent/cluster-view.js";
import type { LocalTask } from "../../src/agent/network/local-task.js";
import type { NetworkFacts } from "../../src/agent/network/network-facts.js";
import { EndpointKind, EndpointState } from "../../src/api/generated/tswarm/v1/link.js";
import { ENCRYPTIONS } from "../../src/model/encryption/network-encryption.js";
import { endpoint, serviceRow } from "../../test/agent/network/rows.js";
import { type InnerPath, isInner, type Path } from "./mesh.js";
import { PUBLISHED_PORT, TARGET_PORT } from "./traffic.js";

export interface Node {
  readonly nodeId: string;
  readonly tunnelAddress: string;
  readonly wireguardKey?: Buffer;
}

export interface Service {
  readonly row: ServiceRow;
  readonly tasks: readonly { readonly node: Node; readonly task: LocalTask }[];
}

/** The last service is the one that is called. */
export interface Layout {
  readonly nodes: readonly Node[];
  readonly services: readonly Service[];
}

const LARGE = { nodes: 50, ports: 30 };
const LISTED_PREFIXES = 10_000;
const BASES = { ingress: "10.0.0", vip: "10.0.1", ipsec: "10.0.2", wireguard: "10.0.3" };

const NETWORKS: readonly NetworkFacts[] = Object.entries(BASES).map(([id, base], index) => ({
  id,
  name: id,
  vni: 4096 + index,
  subnet: `${base}.0/24`,
  gatewayPrefix: `${base}.1/24`,
  internal: false,
  ingress: id === "ingress",
  encryption: ENCRYPTIONS.find((encryption) => encryption === id),
}));

export function networksOf({ services }: Layout): readonly NetworkFacts[] {
  return NETWORKS.filter(({ id, ingress }) => ingress || services.some(({ row }) => row.networkId === id));
}

export function gatewayAddress(nodeNumber: number): string {
  return `${BASES.ingress}.${2 + nodeNumber}`;
}

/** @param real the nodes that exist */
export function layoutOf(path: Path, real: readonly Node[]): Layout {
  const nodes = real.slice(0, 2);
  const [entry, worker] = nodes as [Node, Node];
  const web = service("web", 60, [worker], PUBLISHED_PORT);
  if (isInner(path)) {
    const services = [service(`${path}-caller`, 60, [entry], path), service(`${path}-api`, 62, [worker], path)];
    return { nodes, services };
  }
  if (path === "preferring") {
    const { row, tasks } = service("spread", 62, real, PUBLISHED_PORT);
    const preferring = { ...row, prefersSameNode: true };
    return { nodes: real, services: [{ row: preferring, tasks }] };
  }
  if (path === "listed") {
    const others = Array.from(
      { length: LISTED_PREFIXES - 1 },
      (_, at) => `${11 + (at % 100)}.${Math.floor(at / 100)}.0.0/24`,
    );
    const allowFrom = [...others, entry.tunnelAddress.replace(/\d+$/, "0/24")].join();
    const guarded = { allowFrom, ports: web.row.ports.map((port) => ({ ...port, addresses: [] })) };
    const tasks = web.tasks.map(({ node, task }) => ({ node, task: { ...task, allowFrom } }));
    return { nodes, services: [{ row: { ...web.row, ports: [], guarded }, tasks }] };
  }
  if (path !== "large") return { nodes, services: [web] };
  // No packet goes to these nodes. Their addresses are free ones of the hosts' LAN.
  const absent = Array.from({ length: LARGE.nodes - real.length }, (_, index) => ({
    nodeId: `absent${index}`,
    tunnelAddress: entry.tunnelAddress.replace(/\d+$/, String(100 + index)),
  }));
  // The called port lies in the middle of the others.
  const others = absent
    .slice(0, LARGE.ports - 1)
    .map((node, index) => service(`other${index}`, 100 + 2 * index, [node], PUBLISHED_PORT - 29 + 2 * index));
  return { nodes: [...real, ...absent], services: [...others, web] };
}

export function endpointsOf({ nodes, services }: Layout): readonly Endpoint[] {
  const at = (node: Node, id: string, networkId: string, address: string) =>
    endpoint({ ...node, id: `${id}/${networkId}`, networkId, address, mac: macFromAddress(address) });
  const gateways = nodes.map((node, index) => ({
    ...at(node, node.nodeId, "ingress", gatewayAddress(index)),
    kind: EndpointKind.ENDPOINT_INGRESS_GATEWAY,
    state: EndpointState.ENDPOINT_CONNECTED,
    serviceId: "",
  }));
  const tasks = services.flatMap(({ row: { serviceId, networkId }, tasks }) =>
    tasks.map(({ node, task }) => ({
      ...at(node, task.id, networkId, task.attachments[0]!.addressPrefix.replace("/24", "")),
      serviceId,
      slot: task.slot,
      taskName: task.name,
    })),
  );
  return [...gateways, ...tasks];
}

/**
 * A service with a task on each of the nodes.
 * @param lastByte that of its virtual IP, which the addresses of the tasks follow
 * @param access the port that it publishes, or its network
 */
function service(name: string, lastByte: number, nodes: readonly Node[], access: number | InnerPath): Service {
  const [networkId, publishedPort] = typeof access === "number" ? (["ingress", access] as const) : [access];
  const address = (offset: number) => `${BASES[networkId]}.${lastByte + offset}`;
  const ports = publishedPort ? [{ protocol: "tcp" as const, targetPort: TARGET_PORT, publishedPort, name: "" }] : [];
  const task = (slot: number): LocalTask => ({
    id: `${name}.${slot}`,
    name: `${name}.${slot}`,
    slot,
    serviceId: name,
    serviceName: name,
    hostname: name,
    attachments: [{ networkId, addressPrefix: `${address(slot)}/24` }],
    ingressPorts: ports,
    hostPorts: [],
  });
  return {
    row: serviceRow({ serviceId: name, name, networkId, virtualAddress: address(0), ports }),
    tasks: nodes.map((node, index) => ({ node, task: task(index + 1) })),
  };
}
