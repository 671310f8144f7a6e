/** Advises the one command that recovers a node which is down and has data. This module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { isHostSilent } from "../../model/nodes/node-state.js";
import { retireCommand, tiedNode } from "../../model/nodes/node-ties.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { heldBy } from "../../operations/volumes/volume-states.js";
import { nodeArgument } from "../wording.js";

export interface LostHostAdvice {
  /** Continues a cause. */
  readonly text: string;
  /**
   * Undefined while the host may still run, or without a backup target: the host is then the first thing to look at.
   */
  readonly command: string | undefined;
}

/** Whether services need a node for its volumes, or are tied to it. */
export function isNeeded({ pins, services }: ClusterSnapshot, { id }: Node): boolean {
  if (pins && heldBy(id, pins).length > 0) return true;
  return [...services.values()].some(({ spec }) => tiedNode(spec) === id);
}

/** The command does no harm if the host is not lost: it probes the host again, shows its plan, and asks. */
export function lostHostAdvice(snapshot: ClusterSnapshot, node: Node): LostHostAdvice {
  const command = retireCommand(nodeArgument(snapshot, node));
  // After a recovery of the state, another node may have a copy that is newer than any backup.
  const mayBeElsewhere = snapshot.pins?.pins.some(({ nodeId, recoveryDoubt }) => nodeId === node.id && recoveryDoubt);
  return {
    text: `; if the host is lost for good, "${command}" shows which volumes have a backup, and restores them on other nodes`,
    command: isHostSilent(node) && !mayBeElsewhere && snapshot.backups?.targets.length ? command : undefined,
  };
}
