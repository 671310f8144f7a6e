/** Determines the resources and host ports that a task takes from its node. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { portKey } from "../../store/tables.js";

export interface Demand {
  readonly nanoCpus: number;
  readonly memoryBytes: number;
  /** Ports that are published in host mode, such as "8080/0", where 0 is the number of the protocol. */
  readonly hostPorts: readonly string[];
}

const NO_PORTS: readonly string[] = [];

export function demandOf(task: Task): Demand {
  const reserved = task.spec?.resources?.reservations;
  return { nanoCpus: reserved?.nanoCpus ?? 0, memoryBytes: reserved?.memoryBytes ?? 0, hostPorts: hostPortsOf(task) };
}

/** What a task holds beyond what another one on its node holds, when the two never run at the same time. */
export function excessOver(demand: Demand, other: Demand): Demand {
  return {
    nanoCpus: Math.max(0, demand.nanoCpus - other.nanoCpus),
    memoryBytes: Math.max(0, demand.memoryBytes - other.memoryBytes),
    hostPorts: demand.hostPorts,
  };
}

export function hostPortsOf({ endpoint }: Task): readonly string[] {
  if (!endpoint) return NO_PORTS;
  const ports = endpoint.ports.length > 0 ? endpoint.ports : (endpoint.spec?.ports ?? []);
  return ports.some(isHostPort) ? [...new Set(ports.filter(isHostPort).map(portKey))] : NO_PORTS;
}

function isHostPort(port: PortConfig): boolean {
  return port.publishMode === PublishMode.HOST && port.publishedPort > 0 && port.protocol in Protocol;
}
