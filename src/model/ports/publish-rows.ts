/**
 * Tells nodes of restricted ports in such a way that those which cannot restrict them open nothing: agents of earlier releases and Docker's, also when
 * they read what a later agent has saved. The module is pure.
 */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { RestrictedPort, ServicePort, ServiceRow } from "../../api/generated/tswarm/v1/link.js";
import { hasNativeMeshPort } from "./native-ipv6.js";
import { PUBLISH_LABEL, portKey, publishingOf, restrictionOf } from "./publish-label.js";

/** A port of the routing mesh. */
export interface RowPort extends ServicePort {
  /** The only addresses on which it is published; absent for all. */
  readonly addresses?: readonly string[];
}

/** Returns the fields of a service's row on the ingress network. A port that stays closed is in neither. */
export function meshPortFields({
  spec,
  endpoint,
}: Pick<Service, "spec" | "endpoint">): Pick<ServiceRow, "ports" | "restricted" | "hasNativeIpv6"> {
  const { addressesOf } = restrictionOf(spec);
  // The allocator follows the specification in a later write. A port that was removed with its label must not be open until then.
  const [wanted, allocated] = [spec?.endpoint, endpoint?.spec].map((one) => new Set(one?.ports.map(portKey)));
  const isIn = (keys: ReadonlySet<string>, port: PortConfig) =>
    keys.has(portKey(port)) || keys.has(portKey({ ...port, publishedPort: 0 }));
  const ports: ServicePort[] = [];
  const restricted: RestrictedPort[] = [];
  for (const config of endpoint?.ports ?? []) {
    const { protocol, targetPort, publishedPort, name, publishMode } = config;
    if (publishMode !== PublishMode.INGRESS || publishedPort === 0) continue;
    if (isIn(allocated!, config) && !isIn(wanted!, config)) continue;
    const port = { protocol: Protocol[protocol]?.toLowerCase() ?? "", targetPort, publishedPort, name };
    const addresses = addressesOf(config);
    if (!addresses) ports.push(port);
    else if (addresses.length > 0) restricted.push({ ...port, addresses });
  }
  return {
    ports,
    ...(restricted.length > 0 && { restricted: { ports: restricted } }),
    ...(hasNativeMeshPort(spec) && { hasNativeIpv6: true }),
  };
}

/** Returns all ports of a row, open or restricted. */
export function rowPorts({ ports, restricted }: Pick<ServiceRow, "ports" | "restricted">): readonly RowPort[] {
  return restricted ? [...ports, ...restricted.ports] : ports;
}

/** Returns a task as its node is sent it: restricted ports in host mode are only in its endpoint's specification, from which no older agent opens any. */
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
