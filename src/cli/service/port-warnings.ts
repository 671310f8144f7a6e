/** Finds published ports that do not do what people may expect, such as those on an address that no node has. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { PortConfig } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { isInterface } from "../../model/ports/host-address.js";
import { portKey, restrictionOf, restrictsPorts } from "../../model/ports/publish-label.js";
import { openAddresses } from "../../model/ports/publish-nodes.js";
import type { Connection } from "../../operations/connection.js";
import { listNodes, nodeName } from "../../operations/objects.js";
import type { Invocation } from "../invocation.js";
import { visible } from "../render/table.js";

/** Returns the lines about some ports of a service that follow from what the nodes report. */
export function portWarnings(
  ports: readonly PortConfig[],
  spec: ServiceSpec | undefined,
  nodes: readonly Node[],
): readonly string[] {
  const { addressesOf, problem } = restrictionOf(spec);
  if (problem !== undefined) return ports.length === 0 ? [] : [`all ports are closed: ${problem}`];
  const named = new Set(nodes.length === 0 ? [] : ports.flatMap((port) => addressesOf(port) ?? []));
  const absent = [...named].filter((address) => nodes.every((node) => openAddresses(node, [address])?.length === 0));
  return [
    ...absent.map((address) => {
      const what = isInterface(address) ? "the interface" : address.includes("/") ? "an address in" : "the address";
      return `no node has ${what} ${address}; the ports stay closed on that address until a node has it`;
    }),
    ...(named.size > 0 ? leaderWarnings(nodes) : []),
  ];
}

/** Docker's leader cannot restrict ports. It has the label only after a move back, or from a client that went past tswarm's checks. */
function leaderWarnings(nodes: readonly Node[]): readonly string[] {
  const leader = nodes.find(({ managerStatus }) => managerStatus?.leader);
  if (!leader || !isDockerNode(leader.description)) return [];
  return [
    `the service's ports may be open on all addresses instead of only the named ones, because the leader, ${nodeName(leader)}, runs Docker`,
  ];
}

/**
 * Warns about the ports of a service that was just created or changed, and only about ports that it did not have before.
 * @param said the warnings before the change, which are not repeated
 */
export async function warnOfPorts(
  { terminal }: Invocation,
  connection: Connection,
  spec: ServiceSpec | undefined,
  before?: ServiceSpec,
  said: readonly string[] = [],
): Promise<void> {
  const keyIn = (one: ServiceSpec | undefined) => {
    const { addressesOf } = restrictionOf(one);
    return (port: PortConfig) => `${portKey(port)} ${addressesOf(port)}`;
  };
  const known = new Set(before?.endpoint?.ports.map(keyIn(before)));
  const key = keyIn(spec);
  const fresh = restrictsPorts(spec) ? (spec?.endpoint?.ports ?? []).filter((port) => !known.has(key(port))) : [];
  if (fresh.length === 0) return;
  for (const line of portWarnings(fresh, spec, await listNodes(connection))) {
    if (!said.some((text) => text.endsWith(line))) terminal.writeError(`${visible(line)}\n`);
  }
}
