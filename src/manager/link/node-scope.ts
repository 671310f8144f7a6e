/**
 * A node's scope is what it may receive and publish over its link: rows of the networks that its own tasks are on, and of ingress. The module is
 * pure.
 */

import { macFromAddress } from "../../../overlay/mac-address.js";
import type { NetworkAttachment, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { HttpTarget } from "../../api/generated/tswarm/v1/ingress.js";
import { type Endpoint, EndpointKind } from "../../api/generated/tswarm/v1/link.js";
import { isSamePort, taskTarget } from "../../model/ingress/http-targets.js";
import { bareAddress, canonicalIp } from "../../model/network/address.js";
import { meshAddress6 } from "../../model/network/mesh-address.js";
import { nodeLocalDriver } from "../../model/network/node-local-networks.js";
import type { StoreReader } from "../../store/tables.js";

/** The part of a row that the cluster determines, whatever the node reports. */
type OwnRow = Pick<Endpoint, "kind" | "networkId" | "taskId" | "serviceId" | "address" | "address6" | "http">;

export interface NodeScope {
  readonly networkIds: ReadonlySet<string>;
  /** The rows that the node may publish, by endpoint id. */
  readonly rows: ReadonlyMap<string, OwnRow>;
}

/** Reads a node's scope from the store. @param ingressId undefined when the cluster has no ingress network */
export function nodeScope(read: StoreReader, nodeId: string, ingressId: string | undefined): NodeScope {
  const networkIds = new Set<string>();
  const rows = new Map<string, OwnRow>();
  const attach = (
    ownerId: string,
    { network, addresses }: NetworkAttachment,
    row: Omit<OwnRow, "networkId" | "address" | "address6">,
    task?: Task,
  ) => {
    if (!network || nodeLocalDriver(network) !== undefined) return;
    networkIds.add(network.id);
    const four = addresses.find((one) => !one.includes(":"));
    if (!four) return;
    const paired = task && network.spec?.ingress ? meshAddress6(task, bareAddress(four)) : undefined;
    const six = paired ?? addresses.find((one) => one.includes(":"));
    const own = { address: bareAddress(four), address6: six === undefined ? "" : canonicalIp(six) };
    rows.set(`${ownerId}/${network.id}`, { ...row, networkId: network.id, ...own });
  };
  if (ingressId !== undefined) networkIds.add(ingressId);
  for (const attachment of read.get("node", nodeId)?.attachments ?? []) {
    attach(nodeId, attachment, { kind: EndpointKind.ENDPOINT_INGRESS_GATEWAY, taskId: "", serviceId: "" });
  }
  for (const task of read.find("task", "node", nodeId)) {
    if (!mayRun(task)) continue;
    const row = { kind: EndpointKind.ENDPOINT_TASK, taskId: task.id, serviceId: task.serviceId };
    for (const attachment of task.networks) {
      const http = attachment.network?.spec?.ingress ? taskTarget(task) : undefined;
      attach(task.id, attachment, http ? { ...row, http } : row, task);
    }
  }
  return { networkIds, rows };
}

/**
 * Returns whether a row belongs to a task of the node or to its ingress sandbox, and names the same service and addresses as the cluster does. A
 * row may leave out the IPv6 address and the routes.
 */
export function isOwnRow({ rows }: NodeScope, row: Endpoint): boolean {
  const own = rows.get(row.id);
  return (
    own !== undefined &&
    !row.isDocker &&
    row.kind === own.kind &&
    row.networkId === own.networkId &&
    row.taskId === own.taskId &&
    row.serviceId === own.serviceId &&
    row.address === own.address &&
    (row.address6 === "" || row.address6 === own.address6) &&
    (row.http === undefined || isPartOf(row.http, own.http)) &&
    row.mac === macFromAddress(own.address)
  );
}

/** A row leaves out the ports on which its task does not listen yet. */
function isPartOf(said: HttpTarget, own: HttpTarget | undefined): boolean {
  if (!own || (said.port !== 0 && !isSamePort(said, own))) return false;
  const known = new Map(Object.entries(own.others?.routes ?? {}));
  return Object.entries(said.others?.routes ?? {}).every(
    ([name, other]) => known.has(name) && isSamePort(other, known.get(name)!) && !other.others,
  );
}

/** Returns whether a change to a task can have changed its node's scope. */
export function changesScope(task: Task, previous: Task | undefined): boolean {
  return (
    !previous ||
    task.nodeId !== previous.nodeId ||
    task.networks !== previous.networks ||
    mayRun(task) !== mayRun(previous)
  );
}

/** Returns whether the task has not ended yet, as far as the cluster knows. */
export function mayRun({ status }: Task): boolean {
  return (status?.state ?? TaskState.NEW) <= TaskState.RUNNING;
}
