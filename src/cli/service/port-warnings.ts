/**
 * Finds published ports that do not do what people may expect: those that programs on the nodes' hosts also listen at, which no longer get
 * connections there and are not told; and those in host mode that lead to no task.
 */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type PortConfig,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Connection } from "../../client/connection.js";
import { listNetworks, listNodes, nodeName } from "../../client/objects.js";
import { describeShadowedPort, shadowedPorts } from "../../model/host-listeners.js";
import { LISTENERS_LABEL } from "../../model/labels/node-labels.js";
import { isInternalOnly } from "../../model/service-spec.js";
import type { Invocation } from "../invocation.js";
import { visible } from "../render/table.js";
import { protocolName } from "../values/port.js";

/** Returns a line for each of a service's ports that is taken over. Ports in host mode only concern the one host where a task runs. */
export function takenPorts(ports: readonly PortConfig[], nodes: readonly Node[]): readonly string[] {
  const published = ports
    .filter(({ publishMode, publishedPort }) => publishMode === PublishMode.INGRESS && publishedPort > 0)
    .map(({ protocol, publishedPort }) => ({ protocol: protocolName(protocol), port: publishedPort }));
  const hosts = nodes.map((node) => ({
    name: nodeName(node),
    listeners: node.description?.engine?.labels[LISTENERS_LABEL],
  }));
  return [...shadowedPorts(published, hosts)].map(([port, names]) => describeShadowedPort(port, names));
}

/** Returns a line for each port in host mode when the service is only on internal networks, whose tasks have no route to or from the host. */
async function closedPorts(
  connection: Connection,
  ports: readonly PortConfig[],
  spec: ServiceSpec | undefined,
): Promise<readonly string[]> {
  const closed = ports.filter(({ publishMode }) => publishMode === PublishMode.HOST);
  if (closed.length === 0 || !isInternalOnly(spec, await listNetworks(connection))) return [];
  return closed.map(
    ({ protocol, publishedPort }) =>
      `port ${publishedPort}/${protocolName(protocol)} is unreachable: the service is only attached to internal networks`,
  );
}

/** Warns about the ports of a service that was just created or changed, and only about ports that it did not have before. */
export async function warnOfPorts(
  { terminal }: Invocation,
  connection: Connection,
  spec: ServiceSpec | undefined,
  before?: ServiceSpec,
): Promise<void> {
  const key = ({ protocol, publishedPort }: PortConfig) => `${publishedPort}/${protocol}`;
  const known = new Set(before?.endpoint?.ports.map(key));
  const fresh = (spec?.endpoint?.ports ?? []).filter((port) => port.publishedPort > 0 && !known.has(key(port)));
  if (fresh.length === 0) return;
  const [nodes, closed] = await Promise.all([listNodes(connection), closedPorts(connection, fresh, spec)]);
  for (const line of [...takenPorts(fresh, nodes), ...closed]) terminal.writeError(`${visible(line)}\n`);
}
