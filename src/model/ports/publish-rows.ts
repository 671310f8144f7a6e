/**
 * Tells nodes of restricted ports in such a way that Docker's, which cannot restrict them, open nothing.
 * The module is pure.
 */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { GuardedPorts, RestrictedPort, ServicePort, ServiceRow } from "../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../async/get-or-add.js";
import type { TransportPort } from "../network/allow-lists.js";
import { enforcedClients } from "../network/list-ports.js";
import { portClients } from "../network/task-allow-lists.js";
import { hasNativeMeshPort } from "./native-ipv6.js";
import { PUBLISH_LABEL, portKey, publishingOf, restrictionOf } from "./publish-label.js";

/** A port of the routing mesh. */
export interface RowPort extends ServicePort {
  /** The only addresses on which it is published; absent for all. */
  readonly addresses?: readonly string[];
  /** The list of its clients; absent for a port that admits all. */
  readonly allowFrom?: string;
}

const knownGuarded = new WeakMap<GuardedPorts, readonly RowPort[]>();

/** Returns the fields of a service's row on the ingress network. A port that stays closed is in neither. */
export function meshPortFields({
  spec,
  endpoint,
}: Pick<Service, "spec" | "endpoint">): Pick<ServiceRow, "ports" | "restricted" | "guarded" | "hasNativeIpv6"> {
  const { addressesOf } = restrictionOf(spec);
  // The allocator follows the specification in a later write. A port that was removed with its label must not be open until then.
  const [wanted, allocated] = [spec?.endpoint, endpoint?.spec].map((one) => new Set(one?.ports.map(portKey)));
  const isIn = (keys: ReadonlySet<string>, port: PortConfig) =>
    keys.has(portKey(port)) || keys.has(portKey({ ...port, publishedPort: 0 }));
  const ports: ServicePort[] = [];
  const restricted: RestrictedPort[] = [];
  const guarded: RestrictedPort[] = [];
  const allowFrom = enforcedClients(spec);
  const clientsOfPort = portClients(allowFrom);
  for (const config of endpoint?.ports ?? []) {
    const { protocol, targetPort, publishedPort, name, publishMode } = config;
    if (publishMode !== PublishMode.INGRESS || publishedPort === 0) continue;
    if (isIn(allocated!, config) && !isIn(wanted!, config)) continue;
    const port = { protocol: Protocol[protocol]?.toLowerCase() ?? "", targetPort, publishedPort, name };
    const addresses = addressesOf(config);
    if (addresses?.length === 0) continue;
    if (clientsOfPort({ protocol: port.protocol as TransportPort["protocol"], port: publishedPort })) {
      guarded.push({ ...port, addresses: addresses ?? [] });
    } else if (addresses) restricted.push({ ...port, addresses });
    else ports.push(port);
  }
  return {
    ports,
    ...(restricted.length > 0 && { restricted: { ports: restricted } }),
    ...(guarded.length > 0 && { guarded: { ports: guarded, allowFrom: allowFrom! } }),
    ...(hasNativeMeshPort(spec) && { hasNativeIpv6: true }),
  };
}

/** Returns all ports of a row, open or not. */
export function rowPorts(row: Pick<ServiceRow, "ports" | "restricted" | "guarded">): readonly RowPort[] {
  const { ports, restricted, guarded } = row;
  return restricted || guarded ? [...ports, ...(restricted?.ports ?? []), ...guardedPorts(row)] : ports;
}

/** Returns the ports of a row that have a list of clients. */
export function guardedPorts({ guarded }: Pick<ServiceRow, "guarded">): readonly RowPort[] {
  if (!guarded) return [];
  const { ports, allowFrom } = guarded;
  return getOrAdd(knownGuarded, guarded, () =>
    ports.map(({ addresses, ...port }) => ({ ...port, ...(addresses.length > 0 && { addresses }), allowFrom })),
  );
}

/** Returns a task as its node is sent it: restricted ports in host mode are only in its endpoint's specification, from which Docker opens none. */
export function withoutRestrictedHostPorts(task: Task): Task {
  const { endpoint } = task;
  if (!endpoint || task.serviceAnnotations?.labels[PUBLISH_LABEL] === undefined) return task;
  const { addressesOf } = restrictionOf(publishingOf(task));
  const ports = endpoint.ports.filter((port) => port.publishMode !== PublishMode.HOST || !addressesOf(port));
  return { ...task, endpoint: { ...endpoint, ports } };
}

/** Returns all ports of an assigned task, with those that {@link withoutRestrictedHostPorts} has left out. */
export function assignedPorts(task: Task): readonly PortConfig[] {
  const { addressesOf } = restrictionOf(publishingOf(task));
  const isHidden = (port: PortConfig) => port.publishMode === PublishMode.HOST && addressesOf(port) !== undefined;
  const { ports = [], spec } = task.endpoint ?? {};
  return [...ports.filter((port) => !isHidden(port)), ...(spec?.ports.filter(isHidden) ?? [])];
}

/** Gives a task its service's present label. It must come with the service's ports, which may be newer than the task. */
export function withPublishLabel(task: Task, service: Pick<Service, "spec"> | undefined): Task["serviceAnnotations"] {
  const annotations = task.serviceAnnotations;
  const label = service?.spec?.annotations?.labels[PUBLISH_LABEL];
  if (!service || !annotations || annotations.labels[PUBLISH_LABEL] === label) return annotations;
  const { [PUBLISH_LABEL]: _, ...labels } = annotations.labels;
  return { ...annotations, labels: label === undefined ? labels : { ...labels, [PUBLISH_LABEL]: label } };
}
