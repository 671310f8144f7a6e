/** Starts and stops this node's manager when the cluster promotes or demotes the node. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Log } from "../../log/log.js";
import type { NodeManager } from "../manager/node-manager.js";
import { onRemovedFromRaft, onRole } from "./role.js";
import type { SavedMembership } from "./saved-membership.js";
import { managerStart } from "./start-plan.js";

export interface RoleFollowerDependencies {
  readonly membership: SavedMembership;
  readonly manager: Pick<NodeManager, "promote" | "stop" | "dropState">;
  /** Makes a change after the node's earlier ones. */
  serialize(change: () => Promise<void>): void;
  readonly log: Log;
}

export class RoleFollower {
  readonly #deps: RoleFollowerDependencies;
  /** The node object that was received last. */
  #node: Node | undefined;
  /** Whether the session that has sent that object still lasts. Without one, the node may miss a demotion. */
  #isCurrent = false;

  constructor(dependencies: RoleFollowerDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Follows the node's object, whatever its version: that falls when a backup is restored or a new cluster is forced.
   * A manager catches up with the leader before it begins a session, so it sends no outdated object.
   */
  onNode(node: Node): void {
    this.#node = node;
    this.#isCurrent = true;
    this.#follow();
  }

  onSessionEnded(): void {
    this.#isCurrent = false;
  }

  /** Must be called when the manager reports that it was removed from the Raft group. */
  onRemoved(): void {
    const { manager, membership } = this.#deps;
    manager.dropState();
    membership.save(onRemovedFromRaft(membership.current));
    this.#follow();
  }

  #follow(): void {
    if (!this.#node) return;
    const { membership, manager, serialize, log } = this.#deps;
    const isWanted = this.#node.spec?.desiredRole === NodeRole.MANAGER;
    const reported = this.#node.role === NodeRole.MANAGER ? "manager" : "worker";
    const [step, changed] = onRole(membership.current, reported, isWanted && this.#isCurrent);
    membership.save(changed);
    if (step === "promote") {
      log("this node was promoted to manager");
      serialize(async () => {
        if (membership.current.role === "manager") manager.promote(managerStart(membership.current));
      });
    } else if (step === "demote") {
      log("this node was demoted to worker; its tasks keep running");
      serialize(async () => {
        await manager.stop();
        if (membership.current.role === "worker") manager.dropState();
      });
    }
  }
}
