/** Holds all that a surviving node may have changed, in the transaction with which a recovered cluster begins. */

import type { Node, Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { HeldService, Recovery } from "../../../../api/generated/tswarm/v1/recovery.js";
import { timestampMs } from "../../../../api/time.js";
import { isTswarmAgent } from "../../../../model/labels/node-labels.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { isJob } from "../../../../model/service-spec.js";
import { hasComposeMeaning } from "../../../../model/stacks/compose-meaning.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { serviceName } from "../../../calls/names.js";
import { RECOVERIES, recoveryOf } from "../../../recovery-holds.js";
import { addExtension } from "../../../resource-records.js";
import { isOnNode } from "../../../task-rules/task-life.js";
import { PINS } from "../../storage/volumes/records.js";

/** @param self this manager's node. After a restore it is another host, which has none of that node's tasks */
export function beginRecovery(tx: Transaction, self: { readonly id: string; readonly hasSurvived: boolean }): void {
  const nodes = tx
    .all("node")
    .filter(({ id, description }) => isTswarmAgent(description) && (id !== self.id || self.hasSurvived));
  const earlier = recoveryOf(tx);
  const dropped = tx
    .all("node")
    .filter(({ id, role }) => id !== self.id && (role === NodeRole.MANAGER || earlier?.droppedManagerIds.includes(id)));
  if (nodes.length + dropped.length === 0) return;
  const setAside = tx
    .all("node")
    .flatMap(({ id, spec }) => (spec && spec.availability !== Availability.ACTIVE ? { nodeId: id } : []));
  // Whoever recovers a cluster declares its other managers lost.
  const isAwaited = (node: Node): boolean =>
    (node.role !== NodeRole.MANAGER || node.id === self.id) &&
    (node.status?.state !== NodeState.DOWN || earlier?.awaitedNodeIds.includes(node.id) === true);
  const awaited = nodes.filter(isAwaited);
  const metas = (["service", "task", "node"] as const).flatMap((kind) => tx.all(kind).map(({ meta }) => meta));
  const latest = (values: readonly number[]): number => values.reduce((a, b) => Math.max(a, b), 0);
  // A recovery that is not over keeps its holds, and its idea of what is newer.
  const held = earlier?.services ?? [];
  const unconfirmed = (awaited.length > 0 ? tx.all("service") : [])
    .filter(
      (service) => !isJob(service.spec) && !runsOnDockerNode(tx, service) && !held.some(({ id }) => id === service.id),
    )
    .map((service) => ({ ...heldService(service), isUnconfirmed: true }));
  addExtension(tx, RECOVERIES.kind);
  RECOVERIES.put(
    tx,
    Recovery.fromPartial({
      stateMs:
        held.length > 0 ? earlier!.stateMs : Math.floor(latest(metas.map((meta) => timestampMs(meta?.updatedAt)))),
      stateVersion: latest(metas.map((meta) => meta?.version?.index ?? 0)),
      beganMs: Math.floor(timestampMs(tx.now)),
      unheardNodeIds: nodes.map(({ id }) => id),
      awaitedNodeIds: awaited.map(({ id }) => id),
      keepingNodeIds: earlier?.keepingNodeIds ?? [],
      services: [...held, ...unconfirmed],
      // An old backup does not say which of the managers this host has become.
      droppedManagerIds: self.id === "" ? [] : dropped.map(({ id }) => id),
      setAside: self.hasSurvived ? (earlier?.setAside ?? []) : setAside,
    }),
  );
  if (awaited.length === 0) return;
  for (const pin of PINS.all(tx)) {
    if (pin.nodeId !== "" && !pin.recoveryDoubt) PINS.put(tx, { ...pin, recoveryDoubt: { nodeId: "" } });
  }
}

export function heldService(service: Service): HeldService {
  const isOfProject = hasComposeMeaning(service.spec?.annotations?.labels);
  return HeldService.fromPartial({
    id: service.id,
    name: serviceName(service),
    stack: stackOf(service) ?? "",
    isOfProject,
  });
}

export function canReport(node: Node | undefined): boolean {
  return isTswarmAgent(node?.description);
}

/** Such a node would lose the rows of a held service, and could never confirm it. */
function runsOnDockerNode(read: StoreReader, { id }: Service): boolean {
  return read.find("task", "service", id).some((task) => isOnNode(task) && !canReport(read.get("node", task.nodeId)));
}
