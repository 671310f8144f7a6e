/** Works out the direct paths of a node from its tasks and the rows. It holds no kernel state and writes none. */
import { isDeepStrictEqual } from "node:util";
import type { Family } from "../../../../ipvs/family.js";
import type { Destination } from "../../../../ipvs/load-balancer.js";
import { pairedIpv6 } from "../../../../overlay/paired-ipv6.js";
import { rowPorts } from "../../../model/ports/publish-rows.js";
import type { ServiceRow } from "../../cluster-view.js";
import type { LocalTask } from "../local-task.js";
import { serviceKey } from "../rows/row-table.js";
import type { HostRulesInput } from "../rules/host-rules.js";
import { key6Of, type SharedDestinations, transportProtocol } from "../wanted/virtual-services.js";
import { type Detour, type DirectTasks, directSlots, isSplit, taskDetour } from "./direct-plan.js";

/** A task of this node with published ports, and its bare IPv4 addresses on the ingress network and the gateway bridge. */
export interface MeshTask {
  readonly task: LocalTask;
  readonly networkId: string;
  readonly address: string;
  readonly gatewayAddress: string | undefined;
}

/** One family of a service with TCP ports and a task on this node. Its maps are keyed by the tasks' ingress addresses. */
export interface DirectPath extends DirectTasks {
  readonly family: Family;
  readonly ports: HostRulesInput["meshPorts"];
  /** The ports that the service has lost. They keep their open connections. */
  readonly closedPorts?: HostRulesInput["meshPorts"];
  /** See {@link directSlots}. */
  readonly slots: readonly (string | undefined)[];
  /** Whether the client's address selects the slot. */
  readonly isHashed: boolean;
  /** The gateway addresses of the tasks that may keep the connections that they have. */
  readonly kept: ReadonlyMap<string, string>;
  readonly detours: ReadonlyMap<string, Detour>;
  /** The backends on all nodes. */
  readonly destinations: readonly Destination[];
}

export interface DirectInput {
  readonly tasks: readonly MeshTask[];
  readonly shared: SharedDestinations;
  /** The rows of the ports that services have lost, by their keys. */
  readonly closed?: ReadonlyMap<string, ServiceRow>;
  /** Returns why the node has no direct path at all. It is called only where a task could have one. */
  readonly nodeDetour: () => Detour | undefined;
  /** Whether IPv6 clients reach the ports of a service through the kernel. */
  readonly isNative: (row: ServiceRow) => boolean;
  readonly isHashed: (row: ServiceRow) => boolean;
}

/** By the ids of the balanced services. */
export type DirectPaths = ReadonlyMap<string, DirectPath>;

/** @returns the objects of `before` for all that has not changed */
export function directPaths(input: DirectInput, before: DirectPaths): DirectPaths {
  const paths = new Map<string, DirectPath>();
  for (const [key, tasks] of Map.groupBy(input.tasks, ({ task, networkId }) => serviceKey({ ...task, networkId }))) {
    const closed = input.closed?.get(key);
    const closedPorts = closed ? tcpPortsOf(closed) : [];
    const row = input.shared.rows.services.get(key) ?? (closed && { ...closed, ports: [] });
    if (!row || tcpPortsOf(row).length + closedPorts.length === 0) continue;
    const hasIpv6 = tasks.some(({ task }) => task.hasNativePorts);
    for (const family of hasIpv6 ? (["ip", "ip6"] as const) : (["ip"] as const)) {
      const id = family === "ip" ? key : key6Of(key);
      const path = { ...directPath(row, family, tasks, input, before.get(id)), ...(closed && { closedPorts }) };
      paths.set(id, isDeepStrictEqual(path, before.get(id)) ? before.get(id)! : path);
    }
  }
  return paths.size === before.size && [...paths].every(([id, path]) => before.get(id) === path) ? before : paths;
}

function directPath(
  row: ServiceRow,
  family: Family,
  tasks: readonly MeshTask[],
  input: DirectInput,
  before: DirectPath | undefined,
): DirectPath {
  const inFamily = (address: string): string => (family === "ip" ? address : pairedIpv6(address));
  const destinations = family === "ip" ? input.shared.of(serviceKey(row)) : input.shared.of6(serviceKey(row));
  const byAddress = new Map(tasks.map((one) => [inFamily(one.address), one]));
  const ports = tcpPortsOf(row);
  const [direct, kept, detours] = [new Map<string, string>(), new Map<string, string>(), new Map<string, Detour>()];
  for (const { address, weight } of destinations) {
    const { task, gatewayAddress } = byAddress.get(address) ?? {};
    if (!task) continue;
    const detour = detourOf(task, gatewayAddress !== undefined, row) ?? input.nodeDetour();
    if (detour) detours.set(address, detour);
    else if (weight > 0 && ports.length > 0 && (family === "ip" || input.isNative(row)))
      direct.set(address, inFamily(gatewayAddress!));
    const mayHaveConnections = direct.has(address) || (before?.kept.has(address) ?? true);
    if (gatewayAddress && mayHaveConnections) kept.set(address, inFamily(gatewayAddress));
  }
  const isHashed = input.isHashed(row);
  const service = { destinations, algorithm: isHashed ? "source-hash" : "round-robin" } as const;
  const slots = direct.size === 0 ? [] : directSlots(service, direct);
  const spares = isSplit(service, direct) ? direct : undefined;
  const isUnused = ({ address, weight }: Destination): boolean => {
    if (!before || !byAddress.has(address) || (weight > 0 && !spares?.has(address))) return false;
    return before.neverBalanced.has(address) || !before.destinations.some((one) => one.address === address);
  };
  const neverBalanced = new Set(destinations.filter(isUnused).map(({ address }) => address));
  return { family, ports, isHashed, slots, direct, kept, detours, destinations, neverBalanced };
}

/** A range has thousands of ports, so what follows from them is kept with the row and the task. */
const knownPorts = new WeakMap<ServiceRow, DirectPath["ports"]>();
const knownDetours = new WeakMap<LocalTask, { readonly row: ServiceRow; readonly detour: Detour | undefined }>();

function tcpPortsOf(row: ServiceRow): DirectPath["ports"] {
  const ports =
    knownPorts.get(row) ??
    rowPorts(row).flatMap(({ protocol, publishedPort: port, addresses }) =>
      transportProtocol(protocol) === "tcp" ? { protocol: "tcp" as const, port, addresses } : [],
    );
  knownPorts.set(row, ports);
  return ports;
}

function detourOf(task: LocalTask, hasGateway: boolean, row: ServiceRow): Detour | undefined {
  if (!hasGateway) return taskDetour(task, false);
  const known = knownDetours.get(task);
  if (known?.row === row) return known.detour;
  const own = new Set(
    task.ingressPorts.flatMap(({ protocol, publishedPort }) => (protocol === "tcp" ? publishedPort : [])),
  );
  // Its sandbox guards only the ingress network against a port that the task does not publish yet.
  const detour =
    taskDetour(task, true) ?? (tcpPortsOf(row).every(({ port }) => own.has(port)) ? undefined : "other-ports");
  knownDetours.set(task, { row, detour });
  return detour;
}
