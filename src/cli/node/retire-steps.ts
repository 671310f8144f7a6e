/** The steps that the retirements of a running and of a dead node have in common. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Connection } from "../../operations/connection.js";
import { changeNode } from "../../operations/nodes/change-node.js";
import { findNode, nodeName } from "../../operations/objects.js";
import { type PollOptions, pollOrFail } from "../../operations/poll.js";
import { forgetNode } from "../context/forget-node.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import { tell } from "../volume/follow-operation.js";
import { isManager } from "./retire-plan.js";

/** The time limit of a demotion and of leaving, which take seconds. Tasks stop as slowly as their services allow. */
export const STEP_TIMEOUT_MS = 120_000;

/** @param reader outlasts the end of the manager that answers, which may be the node's own */
export async function demote(
  invocation: Invocation,
  writer: Connection,
  reader: Connection,
  node: Node,
  options: PollOptions,
) {
  tell(invocation, `demoting ${nodeName(node)}`);
  await changeNode(writer, await findNode(reader, node.id), (spec) => ({ ...spec, desiredRole: NodeRole.WORKER }));
  const attempt = async () => {
    const current = await findNode(reader, node.id);
    return current.role === NodeRole.WORKER && !isManager(current) ? true : undefined;
  };
  await pollOrFail(options, attempt, (time) => `the node is still a manager after ${time}`);
}

/** Drops a removed node from the user's contexts, and warns of an even number of managers. */
export function afterRemoval({ terminal }: Invocation, node: Node, nodes: readonly Node[]): void {
  printWarnings(terminal, forgetNode(terminal.env, node.id));
  const managers = nodes.filter(isManager).length - 1;
  if (isManager(node) && managers % 2 === 0) {
    printWarnings(terminal, [
      `${managers} managers are left; an even number of managers tolerates no more failures than the odd number below it; to get an odd number of managers, run "tsctl node promote NODE"`,
    ]);
  }
}
