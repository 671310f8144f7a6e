/** The stage of `tsctl up` that gives attachable networks to a project with Docker's socket. */

import { canMakeAttachable } from "../../operations/network-changes.js";
import type { Stack } from "../../rollout/stack.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { planAttachable } from "../../stacks/project/attachable.js";
import type { ProjectFacts } from "./observe.js";
import type { StageResult } from "./stage.js";

export async function planAttachableNetworks(
  given: Stack,
  { connection, networks }: ProjectFacts,
): Promise<StageResult> {
  const { stack, holder, changed } = planAttachable(given, networks);
  if (changed.length === 0) return { stack };
  const names = shortList(changed);
  if (await canMakeAttachable(connection)) {
    const note = `${holder} mounts Docker's socket, so tsctl makes ${names} attachable for the containers that ${holder} starts`;
    return { stack, notes: [note] };
  }
  const warning = `containers that ${holder} starts cannot join ${names}; the leader runs Docker, which cannot make a network attachable; once the managers run tswarm, run "tsctl up"`;
  return { stack: planAttachable(given, networks, false).stack, warnings: [warning] };
}
