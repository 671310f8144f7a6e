/**
 * The manager status reconciler keeps each manager's status in the store up to date: its id in the log, its address, whether it leads, and whether it
 * is reachable. While one of the managers is Docker's, or is about to be, it stores none: a Docker leader never changes them, and would show a
 * manager that it has demoted as one for ever. They are then computed for each request (`computed-statuses.ts`).
 */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type ManagerStatus,
  RaftMemberStatus_Reachability as Reachability,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Clock } from "../../async/clock.js";
import type { Raft, RaftStatus } from "../../raft/node/raft.js";
import type { StoreEvent } from "../../store/change.js";
import type { Store } from "../../store/store.js";
import type { StoreReader } from "../../store/tables.js";
import type { Transaction } from "../../store/transaction.js";
import type { Selector } from "../../store/watch-hub.js";
import { dockerManagers } from "../docker-guards/docker-managers.js";
import type { Reconciler } from "../loop/control-loop.js";
import { dockerMembers } from "./docker-members.js";

/** Reachability must be polled. Once a second keeps `node ls` current, and writes nothing while the statuses are unchanged. */
const POLL_INTERVAL_MS = 1000;

export class ManagerStatusReconciler implements Reconciler {
  readonly name = "manager statuses";
  readonly selectors: readonly Selector[] = [{ kind: "node" }];
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #raft: Raft<unknown>;

  constructor(store: Store, clock: Clock, raft: Raft<unknown>) {
    this.#store = store;
    this.#clock = clock;
    this.#raft = raft;
  }

  begin(): void {}

  /** Reacts to new nodes, because a node that joins may run a manager. */
  noticed(events: readonly StoreEvent[]): boolean {
    return events.some(({ action }) => action === "create");
  }

  /** Runs every second, because the log reports no changes of reachability. */
  async reconcile(): Promise<number> {
    await writeStatuses(this.#store, this.#raft);
    return this.#clock.now() + POLL_INTERVAL_MS;
  }
}

/** Writes only the statuses that differ. */
export async function writeStatuses(store: Store, raft: Raft<unknown>): Promise<void> {
  const hasDockerMember = dockerMembers(store, raft).length > 0;
  const { members } = raft.status();
  const changes = (read: StoreReader) =>
    changedStatuses(read.all("node"), hasDockerMember || dockerManagers(read).length > 0 ? [] : members);
  if (store.view(changes).length === 0) return;
  await store.update((tx) => {
    for (const node of changes(tx)) tx.update("node", node);
  });
}

/** Must be committed before one of Docker's managers joins, which may lead at any moment from then on. */
export function clearStatuses(tx: Transaction): void {
  for (const node of changedStatuses(tx.all("node"), [])) tx.update("node", node);
}

/** A Raft member as the leader sees it. */
export type SeenMember = RaftStatus["members"][number];

/** Returns new versions of the nodes whose manager status must change. */
export function changedStatuses(nodes: readonly Node[], members: readonly SeenMember[]): readonly Node[] {
  const statuses = new Map(members.map((member) => [member.nodeId, statusOf(member)]));
  return nodes.flatMap((node) => {
    const managerStatus = statuses.get(node.id);
    return isSame(node.managerStatus, managerStatus) ? [] : [{ ...node, managerStatus }];
  });
}

export function statusOf({ raftId, address, isLeader, isSelf, isReachable }: SeenMember): ManagerStatus {
  return {
    raftId,
    addr: address,
    leader: isLeader,
    reachability: isSelf || isReachable ? Reachability.REACHABLE : Reachability.UNREACHABLE,
  };
}

function isSame(a: ManagerStatus | undefined, b: ManagerStatus | undefined): boolean {
  return (
    a?.raftId === b?.raftId && a?.addr === b?.addr && a?.leader === b?.leader && a?.reachability === b?.reachability
  );
}
