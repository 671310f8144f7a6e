/** The stage of `tsctl up` that gives attachable networks to a project with Docker's socket. */

import { canMakeAttachable } from "../../operations/attachable-networks.js";
import type { Connection } from "../../operations/connection.js";
import { listNetworks } from "../../operations/objects.js";
import type { Stack } from "../../rollout/stack.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { planAttachable } from "../../stacks/project/attachable.js";
import type { Invocation } from "../invocation.js";
import { printNotes } from "../render/notes.js";
import { printWarnings } from "../render/warnings.js";

/**
 * Changes nothing in the cluster.
 * @param invocation one whose warnings --strict does not count: most tools on the socket start no container
 */
export async function withAttachableNetworks(
  { terminal, flags }: Invocation,
  connection: Connection,
  given: Stack,
): Promise<Stack> {
  const live = await listNetworks(connection);
  const { stack, holder, changed } = planAttachable(given, live);
  if (changed.length === 0) return stack;
  const names = shortList(changed);
  if (await canMakeAttachable(connection)) {
    if (!flags.quiet)
      printNotes(terminal, [
        `${holder} mounts Docker's socket, so tsctl makes ${names} attachable for the containers that ${holder} starts`,
      ]);
    return stack;
  }
  printWarnings(terminal, [
    `containers that ${holder} starts cannot join ${names}; the leader runs Docker, which cannot make a network attachable; once the managers run tswarm, run "tsctl up"`,
  ]);
  return planAttachable(given, live, false).stack;
}
