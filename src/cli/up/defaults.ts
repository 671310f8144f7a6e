/** The stage of `tsctl up` that finds out which defaults a project has, and applies them to its services. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isDockerNode, isTswarmAgent } from "../../model/labels/node-labels.js";
import { isJob } from "../../model/service-spec.js";
import { DEFAULTS_KEY, DEFAULTS_LABEL, FIRST_DEFAULTS, NEW_DEFAULTS } from "../../model/stacks/project-defaults.js";
import { tasksAtOnce } from "../../model/volumes/volume-use.js";
import type { Connection } from "../../operations/connection.js";
import { listNetworks, listNodes, listTasks, nodeName } from "../../operations/objects.js";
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
import { recordDefaults, recordedDefaults } from "../../stacks/project/defaults/record.js";
import { findPathsConfig } from "../../stacks/project/paths-record.js";
import type { Invocation } from "../invocation.js";
import { printNotes } from "../render/notes.js";
import { printWarnings } from "../render/warnings.js";
import type { Takeover } from "./takeover.js";

export interface DefaultsStage {
  readonly stack: Stack;
  readonly isNew: boolean;
  /** Says what the update of each routed service means for its visitors. */
  show(plan: StackPlan): void;
  /** Stores the defaults. It has to come before anything else is recorded of a new project. */
  remember(): Promise<void>;
}

/**
 * Changes nothing in the cluster.
 * @param invocation one whose warnings --strict does not count
 * @param unplaced with its final mounts
 * @param deployed the stack's services
 * @param place adds the constraints that depend on the defaults, by which the room for an overlap is counted
 */
export async function withDefaults(
  { terminal, flags }: Invocation,
  connection: Connection,
  unplaced: Stack,
  deployed: readonly Service[],
  { plan, stored }: Takeover,
  place: (stack: Stack, isNew: boolean) => Promise<Stack> = async (stack) => stack,
): Promise<DefaultsStage> {
  const recorded =
    recordedDefaults(await findPathsConfig(connection, unplaced.name), deployed) ?? (stored && FIRST_DEFAULTS);
  const chosen = unplaced.options?.defaults ?? recorded;
  const other = chosen ? undefined : await managerWithoutTswarm(connection);
  if (other) {
    printWarnings(terminal, [
      `the manager ${other} runs Docker or has not yet reported to the leader, so this project gets the default settings of tswarm ${FIRST_DEFAULTS}; with these settings, a failed deployment is not rolled back; to get the default settings of tswarm ${NEW_DEFAULTS}, wait until all managers run tswarm, and then add "${DEFAULTS_KEY}: ${NEW_DEFAULTS}" to the Compose file`,
    ]);
  }
  const defaults = chosen ?? (other ? FIRST_DEFAULTS : NEW_DEFAULTS);
  const isNew = defaults === NEW_DEFAULTS;
  const given = await place(unplaced, isNew);
  // A project of 0.6.0 needs no record while it has services.
  const remember = async (): Promise<void> => {
    if (isNew || defaults !== (recorded ?? defaults)) await recordDefaults(connection, given.name, defaults);
  };
  if (!isNew) return { stack: given, isNew, show() {}, remember };

  const facts = await readFacts(connection, given, Boolean(plan ?? stored));
  const services = given.services.map((one) =>
    isJob(one.spec) ? one : withLabels(one, { [DEFAULTS_LABEL]: defaults }),
  );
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
  return { stack, isNew, show, remember };
}

/** The leader counts as tswarm's until its node has reported otherwise. */
async function managerWithoutTswarm(connection: Connection): Promise<string | undefined> {
  const other = (await listNodes(connection, { roles: [NodeRole.MANAGER] })).find(({ description, managerStatus }) =>
    managerStatus?.leader ? isDockerNode(description) : !isTswarmAgent(description),
  );
  return other && (nodeName(other) || other.id);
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
