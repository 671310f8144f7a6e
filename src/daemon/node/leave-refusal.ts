/** Decides whether a manager may leave without force, as far as its own node can tell. Pure. */
import { ManagerState, type ManagerStatusResponse } from "../../api/generated/tswarm/v1/manager.js";
import { LAST_MANAGER, MAY_LOSE_CONSENSUS } from "../../manager/membership/removable.js";

export const NOT_MEMBER = "This node is not part of a swarm";
export const ALREADY_MEMBER =
  'This node is already part of a swarm. Use "tsctl leave" to leave this swarm and join another one.';

/**
 * Decides whether a manager may leave without `--force`, as far as its own node can tell.
 * @param status the status of the node's manager; undefined while it does not answer
 * @param hasOthers whether the cluster has other managers, as far as the node knows
 * @returns why it may not leave; undefined when it may, or when the managers have to decide: only the leader hears from all of them
 */
export function leaveRefusal(status: ManagerStatusResponse | undefined, hasOthers: boolean): string | undefined {
  if (status?.state === ManagerState.MANAGER_LOCKED) {
    return "Swarm is encrypted and locked. Please unlock it first or use `--force` to ignore this message.";
  }
  // A manager that has already been removed is not missed by the others.
  if (status?.state === ManagerState.MANAGER_REMOVED) return undefined;
  if (status?.state !== ManagerState.MANAGER_RUNNING) return MAY_LOSE_CONSENSUS;
  if (!isAlone(status)) return undefined;
  // A manager that has only just joined may not know of the others yet.
  return hasOthers ? MAY_LOSE_CONSENSUS : LAST_MANAGER;
}

/** Whether the manager knows of no other. One that joins learns of the others before it learns of itself, and is a member by then. */
export function isAlone({ peers }: Pick<ManagerStatusResponse, "peers">): boolean {
  return peers.every(({ self }) => self);
}
