/** The stage of `tsctl up` that lets the new task of a routed service start before its old task stops. */

import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isJob } from "../../model/service-spec.js";
import { DEFAULTS_LABEL } from "../../model/stacks/compose-meaning.js";
import { tasksAtOnce } from "../../model/volumes/volume-use.js";
import type { Connection } from "../../operations/connection.js";
import { listNetworks, listNodes, listTasks } from "../../operations/objects.js";
import type { ServicePlan, StackPlan } from "../../rollout/plan/plan.js";
import { replacesTasks } from "../../rollout/plan/service-change.js";
import type { Stack } from "../../rollout/stack.js";
import { withLabels } from "../../stacks/compose/meaning/changes.js";
import {
  hasRoute,
  needsRoom,
  type OverlapFacts,
  overlapLine,
  withOverlaps,
} from "../../stacks/project/defaults/overlap.js";
import type { Invocation } from "../invocation.js";
import { printNotes } from "../render/notes.js";
import type { Takeover } from "./takeover.js";

export interface OverlapStage {
  readonly stack: Stack;
  /** Says what the update of each routed service means for its visitors. */
  show(plan: StackPlan): void;
}

/**
 * Changes nothing in the cluster.
 * @param invocation one whose warnings --strict does not count
 * @param given with its final mounts and constraints
 */
export async function planOverlaps(
  { terminal, flags }: Invocation,
  connection: Connection,
  given: Stack,
  { plan, stored }: Takeover,
): Promise<OverlapStage> {
  const facts = await readFacts(connection, given, Boolean(plan ?? stored));
  // COMPAT(0.7.0): its `up --images-only` watches and undoes a release only if this label has this value.
  const services = given.services.map((one) => (isJob(one.spec) ? one : withLabels(one, { [DEFAULTS_LABEL]: "0.7" })));
  const stack = withOverlaps({ ...given, services }, facts);
  // A dry run has built nothing, so it cannot tell whether a build changes.
  const isReplaced = ({ wanted, changes }: ServicePlan): boolean =>
    replacesTasks(changes) || (flags.dryRun === true && wanted.build !== undefined);
  const show = ({ services: planned }: StackPlan): void => {
    for (const { wanted, live } of planned.filter((one) => one.live && hasRoute(one.wanted) && isReplaced(one))) {
      const line = overlapLine(wanted, stack, facts, tasksAtOnce(wanted.hasReplicas ? wanted.spec : live!.spec));
      if (line && !flags.quiet) printNotes(terminal, [line]);
    }
  };
  return { stack, show };
}

async function readFacts(connection: Connection, { services }: Stack, isTakenOver: boolean): Promise<OverlapFacts> {
  const routed = services.filter(hasRoute);
  const countsRoom = routed.some(needsRoom);
  const [networks, nodes, tasks] = await Promise.all([
    routed.length > 0 ? listNetworks(connection) : [],
    countsRoom ? listNodes(connection) : [],
    countsRoom ? listTasks(connection, { desiredStates: [TaskState.RUNNING] }) : [],
  ]);
  return { isTakenOver, networks, nodes, tasks };
}
