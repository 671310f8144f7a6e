/**
 * The default for the published ports of a database: they admit only private addresses and the nodes' own. The leader
 * records which ports have it, and names them in the service's tasks, where clients read them. The module is pure.
 */
import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type PortConfig, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { bracketed } from "../ports/host-address.js";
import { MAX_PORT } from "../ports/ports.js";
import { portKey } from "../ports/publish-label.js";
import { isDatabaseServer } from "../volumes/database-programs.js";
import { programOf } from "../volumes/server-mounts.js";
import { withLabelValues } from "./allow-list-labels.js";
import { ALLOW_FROM_LABEL, allowListOf, DEFAULT_CLIENTS_LABEL, PRIVATE_PORTS_LABEL, scopeText } from "./allow-lists.js";
import { isAbout, isOpenToAll, scopeTexts, transportPort } from "./list-ports.js";
import { addressesOf } from "./node-addresses.js";
import { isPublicAddress, PRIVATE } from "./public-address.js";

type Spec = Partial<ServiceSpec> | undefined;

export const PRIVATE_CLIENTS = "private addresses and the cluster's nodes";

function openPorts(spec: Spec): readonly PortConfig[] {
  return spec?.endpoint?.ports.filter((port) => isOpenToAll(spec, port)) ?? [];
}

/**
 * Returns the ports of a database server that only the default can keep from strangers.
 * @param isDatabaseImage whether the own command of the service's image starts a server, which only the leader knows
 */
export function databasePorts(spec: Spec, isDatabaseImage = false): readonly PortConfig[] {
  const ports = openPorts(spec);
  return ports.length > 0 && spec?.task && isDatabaseServer(programOf(spec.task), isDatabaseImage) ? ports : [];
}

/** Returns those of them that a change adds, or whose own restriction it removes. */
export function newDatabasePorts(spec: Spec, before: Spec, isDatabaseImage = false): readonly PortConfig[] {
  const known = new Set(openPorts(before).map(portKey));
  return databasePorts(spec, isDatabaseImage).filter((port) => !known.has(portKey(port)));
}

/** Returns the ports at which the default is in force. @param keys those of the ports for which it has begun */
export function privatePorts(spec: Spec, keys: readonly string[]): readonly PortConfig[] {
  return keys.length === 0 ? [] : openPorts(spec).filter((port) => keys.includes(portKey(port)));
}

/** Returns the keys of the ports that a service's present tasks name as having the default. */
export function privateKeysIn(service: Service, tasks: Iterable<Task>): readonly string[] {
  const own = [...tasks].filter(
    ({ serviceId, status }) => serviceId === service.id && (status?.state ?? TaskState.NEW) <= TaskState.RUNNING,
  );
  return own.flatMap(({ serviceAnnotations }) => serviceAnnotations?.labels[PRIVATE_PORTS_LABEL]?.split(",") ?? []);
}

/** Returns a service with the default's entries, by which its clients are judged. The result must never be stored. */
export function withDefaultClients(service: Service, keys: readonly string[], nodes: Iterable<Node>): Service {
  const { spec } = service;
  const ports = privatePorts(spec, keys);
  if (ports.length === 0 || !spec?.annotations) return service;
  const ofNodes = [...new Set([...nodes].flatMap(addressesOf))].filter(isPublicAddress).sort();
  const clients = [...PRIVATE, ...ofNodes];
  const entries =
    ports.length === spec.endpoint?.ports.length
      ? clients
      : scopesOfPorts(service, ports).flatMap((scope) => clients.map((client) => `${bracketed(client)}:${scope}`));
  const annotations = withLabelValues(spec.annotations, { [DEFAULT_CLIENTS_LABEL]: entries.join() });
  return { ...service, spec: { ...spec, annotations } };
}

/** The same for a client, which has only the cluster's objects. */
export function asEnforced(service: Service, tasks: Iterable<Task>, nodes: Iterable<Node>): Service {
  return withDefaultClients(service, privateKeysIn(service, tasks), nodes);
}

/** Whether it is the default that decides about a port. @param service as {@link withDefaultClients} returns it */
export function hasDefaultAt({ spec }: Service, port: ReturnType<typeof transportPort>): boolean {
  const labels = spec?.annotations?.labels ?? {};
  const entries = labels[DEFAULT_CLIENTS_LABEL];
  if (entries === undefined || isAbout(allowListOf(ALLOW_FROM_LABEL, labels), port)) return false;
  return isAbout(allowListOf(ALLOW_FROM_LABEL, { [ALLOW_FROM_LABEL]: entries }), port);
}

/** A number that is left to the cluster or to a node may be any that the service's other ports do not have. */
function scopesOfPorts({ spec, endpoint }: Service, ports: readonly PortConfig[]): readonly string[] {
  if (ports.every(({ publishedPort }) => publishedPort > 0)) return scopeTexts(ports.map(transportPort));
  const others = spec!.endpoint!.ports.filter((port) => !ports.includes(port));
  const numberOf = (port: PortConfig): number =>
    port.publishedPort ||
    (endpoint?.ports.find(
      (one) =>
        portKey({ ...one, publishedPort: 0 }) === portKey(port) &&
        !spec!.endpoint!.ports.some(({ publishedPort }) => publishedPort === one.publishedPort),
    )?.publishedPort ??
      0);
  return [...new Set(ports.map((port) => transportPort(port).protocol))].flatMap((protocol) => {
    const taken = others.filter((port) => transportPort(port).protocol === protocol).map(numberOf);
    const bounds = [0, ...taken.sort((a, b) => a - b), MAX_PORT + 1];
    return bounds.slice(1).flatMap((next, at) => {
      const first = bounds[at]! + 1;
      return first < next ? scopeText({ first, last: next - 1, protocol }) : [];
    });
  });
}
