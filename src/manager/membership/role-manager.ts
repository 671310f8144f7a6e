/** The role manager brings the roles of nodes and the members of the log in line with the desired roles. It runs on the leader, for one term. */

import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { withoutRetryAdvice } from "../../raft/node/errors.js";
import { type Raft, RaftError } from "../../raft/node/raft.js";
import type { StoreEvent } from "../../store/change.js";
import type { Selector } from "../../store/watch-hub.js";
import { noteFormerManager } from "../ca/former-managers.js";
import { nodeNameOf } from "../calls/names.js";
import { isTermOver } from "../calls/write-error.js";
import type { Dependencies } from "../dependencies.js";
import type { Reconciler } from "../loop/control-loop.js";
import { planRoles, type RolePlan, type RoleStep } from "./role-plan.js";

export interface RoleManagerOptions extends Dependencies<"store" | "clock" | "log"> {
  readonly raft: Pick<Raft<unknown>, "members" | "canRemove" | "removeMember" | "transferLeadership">;
  readonly selfNodeId: string;
}

/** The delay before a blocked role change is retried, as in SwarmKit's role manager. */
const RETRY_MS = 5000;
/** Each round removes at most one member. No cluster has this many managers, so the limit only prevents an endless loop. */
const MAX_ROUNDS = 100;

export class RoleManager implements Reconciler {
  readonly name = "role manager";
  readonly selectors: readonly Selector[] = [{ kind: "node" }];
  readonly #options: RoleManagerOptions;
  /** The last reason why roles could not be changed; it is logged only once. */
  #lastLogged = "";

  constructor(options: RoleManagerOptions) {
    this.#options = options;
  }

  begin(): void {}

  noticed(events: readonly StoreEvent[]): boolean {
    return events.some(
      (event) =>
        event.kind === "node" &&
        (event.action !== "update" ||
          event.object.role !== event.previous?.role ||
          event.object.spec?.desiredRole !== event.previous?.spec?.desiredRole),
    );
  }

  /**
   * Promotes and demotes nodes until their roles are the desired ones.
   * @returns when to run again, while something is left to do
   */
  async reconcile(): Promise<number | undefined> {
    for (let round = 0; round < MAX_ROUNDS; round++) {
      const { steps, blocked } = this.#plan();
      if (steps.length === 0) {
        this.#logOnce(blocked);
        return blocked.length > 0 ? this.#options.clock.now() + RETRY_MS : undefined;
      }
      try {
        for (const step of steps) await this.#perform(step);
      } catch (error) {
        if (!(error instanceof RaftError) || isTermOver(error)) throw error;
        this.#logOnce([...blocked, withoutRetryAdvice(error)]);
        return this.#options.clock.now() + RETRY_MS;
      }
      // Another manager leads now, and continues.
      if (steps.some(({ kind }) => kind === "hand-over")) return undefined;
    }
    return this.#options.clock.now() + RETRY_MS;
  }

  #plan(): RolePlan {
    const { store, raft, selfNodeId } = this.#options;
    return planRoles({
      nodes: store.view((read) => read.all("node")),
      members: raft.members(),
      selfNodeId,
      canRemove: (raftId) => raft.canRemove(raftId),
      nameOf: (nodeId) => this.#nameOf(nodeId),
    });
  }

  #nameOf(nodeId: string): string {
    return this.#options.store.view((read) => nodeNameOf(read, nodeId));
  }

  async #perform(step: RoleStep): Promise<void> {
    const { raft, log } = this.#options;
    switch (step.kind) {
      case "promote":
        log(`node ${this.#nameOf(step.nodeId)} is being promoted to manager`);
        return this.#setRole(step.nodeId, NodeRole.MANAGER);
      case "demote":
        log(`node ${this.#nameOf(step.nodeId)} was demoted to worker`);
        return this.#setRole(step.nodeId, NodeRole.WORKER);
      case "remove-member":
        log(`manager ${this.#nameOf(step.nodeId)} was removed`);
        return raft.removeMember(step.raftId);
      case "hand-over":
        log("this manager is being demoted: transferring leadership");
        await raft.transferLeadership();
    }
  }

  /** Sets a role, unless another one is desired by now. */
  async #setRole(nodeId: string, role: NodeRole): Promise<void> {
    await this.#options.store.update((tx) => {
      const node = tx.get("node", nodeId);
      if (!node || node.role === role || node.spec?.desiredRole !== role) return;
      tx.update("node", { ...node, role, ...(role === NodeRole.WORKER ? { managerStatus: undefined } : {}) });
      if (role === NodeRole.WORKER) noteFormerManager(tx, nodeId);
    });
  }

  #logOnce(lines: readonly string[]): void {
    const text = lines.join("; ");
    if (text !== this.#lastLogged && text !== "")
      this.#options.log(`cannot finish a promotion or demotion yet, and the leader keeps trying: ${text}`);
    this.#lastLogged = text;
  }
}
