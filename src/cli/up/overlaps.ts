/** The stage of `tsctl up` that lets the new task of a routed service start before its old task stops. */

import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isJob } from "../../model/service-spec.js";
import { DEFAULTS_LABEL } from "../../model/stacks/compose-meaning.js";
import { tasksAtOnce } from "../../model/volumes/volume-use.js";
import { listTasks } from "../../operations/objects.js";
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
import { printNotes } from "../render/notes.js";
import type { ProjectFacts } from "./observe.js";
import type { StageResult } from "./stage.js";

export async function planOverlaps(given: Stack, project: ProjectFacts): Promise<StageResult> {
  const { terminal, flags } = project.given;
  const facts = await readFacts(given, project);
  // COMPAT(0.7.0): its `up --images-only` watches and undoes a release only if this label has this value.
  const services = given.services.map((one) => (isJob(one.spec) ? one : withLabels(one, { [DEFAULTS_LABEL]: "0.7" })));
  const stack = withOverlaps({ ...given, services }, facts);
  // A dry run has built nothing, so it cannot tell whether a build changes.
  const isReplaced = ({ wanted, changes }: ServicePlan): boolean =>
    replacesTasks(changes) || (flags.dryRun === true && wanted.build !== undefined);
  const explainPlan = ({ services: planned }: StackPlan): void => {
    for (const { wanted, live } of planned.filter((one) => one.live && hasRoute(one.wanted) && isReplaced(one))) {
      const line = overlapLine(wanted, stack, facts, tasksAtOnce(wanted.hasReplicas ? wanted.spec : live!.spec));
      if (line && !flags.quiet) printNotes(terminal, [line]);
    }
  };
  return { stack, explainPlan };
}

async function readFacts({ services }: Stack, facts: ProjectFacts): Promise<OverlapFacts> {
  const { connection, networks, nodes, takeover } = facts;
  const countsRoom = services.filter(hasRoute).some(needsRoom);
  const tasks = countsRoom ? await listTasks(connection, { desiredStates: [TaskState.RUNNING] }) : [];
  return { isTakenOver: Boolean(takeover.plan ?? takeover.stored), networks, nodes, tasks };
}
