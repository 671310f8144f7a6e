/** Writes the record of a recovery, and ends the holds for which there is no reason any more. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { HeldService, Recovery, SurvivorReport } from "../../../../api/generated/tswarm/v1/recovery.js";
import { timestampMs } from "../../../../api/time.js";
import { isUnderWay } from "../../../../model/volumes/volume-needs.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { nodeNameOf, serviceName } from "../../../calls/names.js";
import { RECOVERIES, RECOVERY_KEY, recoveryOf } from "../../../recovery-holds.js";
import { MOVES, PINS } from "../../storage/volumes/records.js";
import { unlocked } from "../../storage/volumes/volume-lock.js";
import { canReport } from "./begin.js";
import { lastCopy, withReport } from "./judge-report.js";

/** It bounds the record while a node stays away, and services are created and removed. */
const MAX_DECIDED = 2000;
/** For how long `tsctl why` mentions a drain that a restore has brought back, unless a service is still held. */
const SET_ASIDE_MS = 24 * 3_600_000;

/** Takes a node's report. A copy that it shows to be newer than the holder's waits for a person. */
export function takeReport(tx: Transaction, nodeId: string, report: SurvivorReport): void {
  const before = recoveryOf(tx);
  if (!before) return;
  const recovery = withReport(before, nodeId, report, tx);
  for (const copy of recovery.copies.filter((one) => one.nodeId === nodeId && !before.copies.includes(one))) {
    if (copy !== lastCopy(recovery, copy.volume)) continue;
    const pin = PINS.get(tx, copy.volume)!;
    if (pin.nodeId !== nodeId) {
      forgetMove(tx, pin.moveId);
      PINS.put(tx, { ...PINS.get(tx, copy.volume)!, recoveryDoubt: { nodeId } });
    } else if (pin.recoveryDoubt) PINS.put(tx, { ...pin, recoveryDoubt: copy.isInUse ? undefined : { nodeId: "" } });
  }
  settle(tx, recovery);
}

/** A move that the state has as under way has ended since. Undoing it would remove the copy that it has made. */
function forgetMove(tx: Transaction, moveId: string): void {
  const move = MOVES.get(tx, moveId);
  if (!move || !isUnderWay(move)) return;
  MOVES.remove(tx, moveId);
  for (const pin of move.volumes.flatMap(({ name }) => PINS.get(tx, name) ?? [])) PINS.put(tx, unlocked(pin));
}

/** Notes that a person has decided about services, so that only a newer copy of their data holds them from now on. */
export function decide(tx: Transaction, names: readonly string[]): void {
  const recovery = recoveryOf(tx);
  if (!recovery) return;
  const services = recovery.services.map((one) =>
    names.includes(one.name) ? { ...one, isUnconfirmed: false, newerNodeIds: [] } : one,
  );
  // Only a node that has yet to report could hold them again.
  const decidedNames = recovery.unheardNodeIds.length > 0 ? [...new Set([...recovery.decidedNames, ...names])] : [];
  settle(tx, { ...recovery, services, decidedNames: decidedNames.slice(-MAX_DECIDED) });
}

/** Ends the hold of a service that is removed. Its volumes stay in doubt. */
export function giveUp(tx: Transaction, service: Service): void {
  const recovery = recoveryOf(tx);
  if (!recovery) return;
  RECOVERIES.put(tx, { ...recovery, services: recovery.services.filter(({ id }) => id !== service.id) });
  decide(tx, [serviceName(service)]);
}

/** @throws StatusError if one of the services stays held, because a volume has a newer copy */
export function refuseNewerCopies(read: StoreReader, names: readonly string[]): void {
  for (const { name, volumes } of recoveryOf(read)?.services.filter((one) => names.includes(one.name)) ?? []) {
    const pin = volumes.map((volume) => PINS.get(read, volume)).find((one) => one?.recoveryDoubt?.nodeId);
    if (!pin) continue;
    const node = nodeNameOf(read, pin.recoveryDoubt!.nodeId);
    throw failedPrecondition(
      `service ${name} stays on hold, because the recovered cluster points to an older copy of volume ${pin.name}; node ${node} has a newer copy; ` +
        `to use the newer copy, first run "tsctl volume pin ${pin.name} --node ${node}"`,
    );
  }
}

/** Stores the record without the nodes that were removed, and without the holds that have ended. */
export function settle(tx: Transaction, recovery: Recovery | undefined = recoveryOf(tx)): void {
  if (!recovery) return;
  const exists = (id: string): boolean => tx.get("node", id) !== undefined;
  const awaitedNodeIds = recovery.awaitedNodeIds.filter((id) => canReport(tx.get("node", id)));
  const isWaiting = awaitedNodeIds.length > 0;
  // The word of a node that was removed counts until a remaining node contradicts it. Otherwise a person decides.
  const running = { copies: recovery.copies.filter(({ nodeId, isInUse }) => isInUse && exists(nodeId)) };
  const copies = recovery.copies.filter(({ nodeId, volume }) => exists(nodeId) || !lastCopy(running, volume));
  const mayLackProtection = (id: string): boolean =>
    tx.get("service", id) !== undefined && !recovery.confirmedServiceIds.includes(id);
  for (const pin of PINS.all(tx).filter(({ recoveryDoubt }) => recoveryDoubt)) {
    const { nodeId } = pin.recoveryDoubt!;
    if (nodeId === "" && !isWaiting) PINS.put(tx, { ...pin, recoveryDoubt: undefined });
    const next = nodeId !== "" && !exists(nodeId) && lastCopy(running, pin.name)?.nodeId;
    if (next) PINS.put(tx, { ...pin, recoveryDoubt: next === pin.nodeId ? undefined : { nodeId: next } });
  }
  const isGone = ({ id, newerNodeIds }: HeldService): boolean =>
    !tx.get("service", id) && newerNodeIds.length > 0 && !newerNodeIds.some(exists);
  const services = recovery.services
    .filter((one) => !isGone(one))
    .map(
      (one): HeldService => ({
        ...one,
        isUnconfirmed: one.isUnconfirmed && isWaiting && tx.get("service", one.id) !== undefined,
        newerNodeIds: mayLackProtection(one.id) ? one.newerNodeIds : one.newerNodeIds.filter(exists),
        volumes: one.volumes.filter((name) => PINS.get(tx, name)?.recoveryDoubt?.nodeId),
      }),
    )
    .filter(({ isUnconfirmed, newerNodeIds, volumes }) => isUnconfirmed || newerNodeIds.length + volumes.length > 0);
  // A manager that returns as a worker deletes its state.
  const mayHaveOldState = (id: string): boolean => {
    const node = tx.get("node", id);
    const hasReturned = node?.status?.state === NodeState.READY && !recovery.unheardNodeIds.includes(id);
    return node !== undefined && !(hasReturned && node.role === NodeRole.WORKER);
  };
  const next: Recovery = {
    ...recovery,
    awaitedNodeIds,
    services,
    copies,
    unheardNodeIds: recovery.unheardNodeIds.filter(exists),
    keepingNodeIds: recovery.keepingNodeIds.filter(exists),
    unknownServiceIds: isWaiting ? recovery.unknownServiceIds : [],
    droppedManagerIds: recovery.droppedManagerIds.filter(mayHaveOldState),
    setAside: recovery.setAside.filter(
      ({ nodeId }) =>
        (tx.get("node", nodeId)?.spec?.availability ?? Availability.ACTIVE) !== Availability.ACTIVE &&
        (services.length > 0 || timestampMs(tx.now) < (recovery.beganMs ?? 0) + SET_ASIDE_MS),
    ),
  };
  const released = (recoveryOf(tx)?.services ?? []).filter(({ id }) => !services.some((one) => one.id === id));
  const open = [next.unheardNodeIds, next.keepingNodeIds, services, next.droppedManagerIds, next.setAside];
  if (open.every(({ length }) => length === 0)) RECOVERIES.remove(tx, RECOVERY_KEY);
  else RECOVERIES.put(tx, next);
  // The orchestrator takes a service back with its next change.
  for (const service of released.flatMap(({ id }) => tx.get("service", id) ?? [])) tx.update("service", { ...service });
}
