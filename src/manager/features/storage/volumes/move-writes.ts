/** Records the progress of a move, in one transaction with what that means for its pins and tasks. */
import { VolumeMove_Phase as Phase, type VolumeMove } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { taskName } from "../../../../model/labels/task-label.js";
import { acceptsTasks } from "../../../../model/nodes/node-state.js";
import { isUnderWay } from "../../../../model/volumes/volume-needs.js";
import type { RandomBytes } from "../../../../store/object-id.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { whyBudgetWaits } from "../../../task-rules/budget.js";
import { stayingUser } from "./move-start.js";
import { failedMove } from "./move-steps.js";
import { MOVES, PINS, pinnedTo } from "./records.js";
import { liveUsers, restartElsewhere, usersWithOwners } from "./volume-users.js";
import { doubtReason } from "./wait-reasons.js";

/** Replaces a move by its next state. Nothing is written when it has changed meanwhile, as when it was cancelled, or when the budget is spent. */
export function writeMove(
  tx: Transaction,
  seen: VolumeMove,
  wanted: VolumeMove,
  random: RandomBytes,
  nowMs: number,
): void {
  const current = MOVES.get(tx, seen.id);
  if (current?.phase !== seen.phase || current.pass !== seen.pass) return;
  const names = seen.volumes.map(({ name }) => name);
  const problem = isUnderWay(seen) && wanted.phase !== Phase.FAILED ? whyMustFail(tx, wanted, names) : undefined;
  let move = problem === undefined ? wanted : failedMove(seen, problem, nowMs);
  if (move.phase === Phase.STOPPING) {
    if (whyMoveWaits(tx, move, nowMs) !== undefined) return;
    const users = usersWithOwners(tx, move.fromNodeId, names);
    for (const { id } of users) {
      restartElsewhere(tx, id, `its volume ${names[0]} moves to node ${move.toNodeName}`, random, nowMs);
    }
    const stopped = users.map(({ serviceId }) => serviceId).filter((id) => tx.get("service", id));
    move = { ...move, serviceIds: [...new Set([...move.serviceIds, ...stopped])] };
  }
  MOVES.put(tx, move);
  for (const name of names) {
    const pin = PINS.get(tx, name);
    if (pin?.moveId !== move.id) continue;
    const ofData = { hasData: true, lineage: pin.lineage, hasStartedEmpty: pin.hasStartedEmpty };
    const held = move.phase === Phase.SWITCHED ? { ...pinnedTo(pin, tx, move.toNodeId), ...ofData } : pin;
    const isFrozen = move.phase === Phase.STOPPING || move.phase === Phase.FINISHING;
    PINS.put(tx, { ...held, isFrozen, moveId: isUnderWay(move) ? move.id : "" });
  }
}

/** Says why the budget of members does not let a move stop its tasks now. */
export function whyMoveWaits(
  read: StoreReader,
  { id, fromNodeId, volumes }: VolumeMove,
  nowMs: number,
): string | undefined {
  const names = volumes.map(({ name }) => name);
  return whyBudgetWaits(read, usersWithOwners(read, fromNodeId, names), nowMs, [id]);
}

/** Checks again what may have changed since the move began. @returns why the move must not enter its next phase */
function whyMustFail(tx: Transaction, next: VolumeMove, names: readonly string[]): string | undefined {
  const { phase, id, fromNodeId, toNodeId, toNodeName } = next;
  const changed = names.find((name) => PINS.get(tx, name)?.moveId !== id);
  if (changed !== undefined) return `the pin of volume ${changed} was changed`;
  const doubt = names.map((name) => doubtReason(PINS.get(tx, name), tx)).find(Boolean);
  if (doubt) return doubt;
  if (phase < Phase.STOPPING) return undefined;
  const target = tx.get("node", toNodeId);
  if (!target || !acceptsTasks(target)) return `node ${toNodeName} no longer accepts tasks`;
  if (phase === Phase.STOPPING) return stayingUser(tx, fromNodeId, names);
  const [user] = liveUsers(tx, fromNodeId, names);
  return user && `task ${taskName(user)} started using the volume during the move`;
}
