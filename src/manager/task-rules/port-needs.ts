/** Finds what keeps a service from publishing its ports. The module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { clashes, portsOf } from "../../model/ports/port-clashes.js";
import { portKey, type StoreReader } from "../../store/tables.js";

export interface PortConflict {
  /** The other service, and its port. */
  readonly service: Service;
  readonly port: PortConfig;
}

export function findPortConflict(
  read: StoreReader,
  serviceId: string,
  ports: readonly PortConfig[],
): PortConflict | undefined {
  const known = new Map<string, ReadonlyMap<string, readonly PortConfig[]>>();
  for (const ours of ports) {
    if (ours.publishedPort === 0) continue;
    for (const service of read.find("service", "publishedPort", portKey(ours))) {
      if (service.id === serviceId) continue;
      const port = getOrAdd(known, service.id, () => Map.groupBy(portsOf(service), portKey))
        .get(portKey(ours))
        ?.find((theirs) => clashes(ours, theirs));
      if (port) return { service, port };
    }
  }
  return undefined;
}

export function lacksIngressNetwork(read: StoreReader, ports: readonly PortConfig[]): boolean {
  const needsIngress = ports.some(({ publishMode }) => publishMode === PublishMode.INGRESS);
  return needsIngress && !read.all("network").some(({ spec }) => spec?.ingress);
}

/** Returns the ports that a service does not ask for already. Only these are checked, so that a service can be scaled whatever is stored. */
export function addedPorts(ports: readonly PortConfig[], stored: Service | undefined): readonly PortConfig[] {
  const keyOf = (port: PortConfig) => `${portKey(port)} ${port.publishMode}`;
  const known = new Set(stored?.spec?.endpoint?.ports.map(keyOf));
  return ports.filter((port) => !known.has(keyOf(port)));
}
