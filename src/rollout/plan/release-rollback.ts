/** Plans the return of a stack to one of its releases. The leader plans each service, since only it has the digests. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { DeploymentPlan } from "../../api/generated/tswarm/v1/deployments.js";
import type { RollbackChoices, RollbackOutcome } from "../../api/generated/tswarm/v1/history.js";
import {
  ServiceRollback_Action as Action,
  type Release,
  ReleaseOrigin,
  type ServiceRollback,
} from "../../api/generated/tswarm/v1/releases.js";
import { isSameTask } from "../../model/task-meaning.js";
import type { Connection } from "../../operations/connection.js";
import { planRollback } from "../../operations/history/releases.js";
import { listNodes } from "../../operations/objects.js";
import type { CheckOptions } from "../../operations/volumes/check-service.js";
import { constraintObstacles, missingBinds, privilegeObstacles, startingServices } from "../checks/node-obstacles.js";
import { runPlanChecks } from "../checks/plan-checks.js";
import { Refusal } from "../checks/refusal.js";
import { updateWarnings } from "../checks/update-warnings.js";
import type { Dependency } from "../stack.js";
import { type DeploymentSettings, deploymentOf } from "./deployment-plan.js";
import { planHandovers } from "./handover-plan.js";
import { type LiveObjects, nameOf, readLiveObjects } from "./live-stack.js";
import type { Handover, ServicePlan, StackPlan } from "./plan.js";

export const PENDING_FLAG = "--allow-pending";

export interface RollbackStep extends ServiceRollback {
  /** The service in the cluster; undefined when it was removed. */
  readonly live: Service | undefined;
}

export interface RollbackPlan {
  readonly release: Release;
  readonly steps: readonly RollbackStep[];
  readonly objects: LiveObjects;
  readonly handovers?: readonly Handover[];
  /** What the leader says about the choice of the release. */
  readonly notes?: readonly string[];
  readonly allowsEmptyVolumes?: boolean | undefined;
  readonly choices?: RollbackChoices | undefined;
  readonly outcome?: RollbackOutcome | undefined;
  /** Whether there is nothing to do, because the newest release has been undone already. */
  readonly isUndone?: boolean | undefined;
}

/** @param number 0 for the release before the present one @throws ClientError when the release cannot be restored */
export async function readRollbackPlan(
  connection: Connection,
  stack: string,
  number: number,
  allowsEmptyVolumes?: boolean,
  choices?: RollbackChoices,
): Promise<RollbackPlan> {
  const objects = await readLiveObjects(connection, { name: stack, secrets: [] });
  const live = new Map(objects.services.map((service) => [nameOf(service), service]));
  const { release, services, notes, isUndone, outcome } = await planRollback(
    connection,
    stack,
    number,
    allowsEmptyVolumes,
    choices,
  );
  const plan = { release: release!, objects, steps: services.map((step) => ({ ...step, live: live.get(step.name) })) };
  const leaving = removalsOf(plan.steps).map(({ name }) => live.get(name)!);
  const handovers = planHandovers(servicePlans(plan), leaving);
  return {
    ...plan,
    notes: [...notes, ...(outcome?.kept ?? [])],
    isUndone,
    outcome,
    allowsEmptyVolumes,
    choices,
    handovers,
  };
}

export function isWritten({ action }: RollbackStep): boolean {
  return action === Action.UPDATE || action === Action.CREATE;
}

/**
 * Passes a rollback through the checks of a deployment. A warning does not stop it, since it is often a repair, unless
 * a new task could not start: the rollback would then stop halfway, and wait for its time limit.
 * @returns the warnings
 * @throws ClientError that names what would be refused
 */
export async function checkRollback(
  connection: Connection,
  rollback: RollbackPlan,
  { allowsPending, ...options }: Partial<CheckOptions> & { readonly allowsPending?: boolean } = {},
): Promise<readonly string[]> {
  const { release, steps, objects, handovers = [], allowsEmptyVolumes } = rollback;
  const services = servicePlans(rollback);
  const orphans = removalsOf(steps);
  const plan: StackPlan = { stack: release.stack, networks: [], drift: [], payloads: [], services, orphans, handovers };
  const checks = { declaredVolumes: async () => [], ...options, isPruned: true };
  const warnings = (await runPlanChecks(connection, plan, objects, checks)).filter(
    ({ isAboutMissingVolume }) => !(isAboutMissingVolume && allowsEmptyVolumes),
  );
  const nodes = await listNodes(connection);
  const ofNodes = [
    ...constraintObstacles(plan, nodes),
    ...privilegeObstacles(plan, nodes),
    ...(await missingBinds(connection, plan)),
  ];
  const replaced = startingServices(plan)
    .filter(({ live, wanted }) => !live || !isSameTask(live.spec?.task, wanted.spec.task))
    .map(({ name }) => name);
  const stalling = warnings.filter(({ stalls }) => stalls.some((name) => replaced.includes(name)));
  const reasons = [...stalling.map(({ text }) => text), ...ofNodes];
  if (reasons.length === 0 || allowsPending) return [...warnings.map(({ text }) => text), ...ofNodes];
  // The dashboard has no such option, and leaves it out.
  const way = allowsPending === undefined ? "use tsctl with" : "add";
  throw new Refusal(reasons, `to roll back anyway, ${way} ${PENDING_FLAG}`);
}

export async function budgetWarnings(connection: Connection, { steps }: RollbackPlan): Promise<readonly string[]> {
  const warnings: string[] = [];
  for (const { live, spec } of steps.filter(isWritten)) {
    if (live) warnings.push(...(await updateWarnings(connection, live, spec!, spec!.rollback ? "rollback" : "update")));
  }
  return warnings;
}

/** Returns the deployment that writes the services in the release's order, and removes those that were added since. */
export function deploymentOfRollback(
  plan: RollbackPlan,
  message: string,
  settings: DeploymentSettings,
): DeploymentPlan {
  const { release, steps, handovers } = plan;
  const order = { stack: release.stack, services: servicePlans(plan), handovers };
  const liveOf = (wanted: Action): readonly Service[] =>
    steps.flatMap(({ action, live }) => (action === wanted && live) || []);
  return {
    ...deploymentOf(order, ({ wanted }) => wanted.spec, { ...settings, prunes: true, origin: originOf(plan, message) }),
    removals: liveOf(Action.REMOVE),
    skipped: liveOf(Action.SKIP).map(nameOf),
  };
}

/** The new release has the commit and the order of the one that it restores. */
function originOf(
  { release, steps, handovers = [], allowsEmptyVolumes, choices }: RollbackPlan,
  message: string,
): ReleaseOrigin {
  const scaled = steps
    .filter(({ changes }) => changes.some(({ field }) => field === "replicas"))
    .map(({ name }) => name)
    .concat(handovers.map(({ predecessor }) => nameOf(predecessor)));
  return ReleaseOrigin.fromPartial({
    ...release.origin,
    message,
    restores: release.number,
    scaled,
    allowsEmptyVolumes,
    choices,
    untracked: undefined,
  });
}

function removalsOf(steps: readonly RollbackStep[]) {
  return steps.flatMap(({ action, name, live }) =>
    action === Action.REMOVE && live ? { kind: "service" as const, id: live.id, name } : [],
  );
}

/** Plans the services. Each waits only for those that are written too, so that one that is down blocks no rollback. */
function servicePlans({ release, steps }: RollbackPlan): readonly ServicePlan[] {
  const written = new Set(steps.filter(isWritten).map(({ name }) => name));
  return steps
    .filter((step) => isWritten(step) || step.action === Action.KEEP)
    .map(({ name, action, spec, live }) => {
      const dependsOn = (release.origin?.dependencies ?? [])
        .filter(({ service, needs }) => service === name && written.has(needs))
        .map(({ needs, condition, isOptional }) => ({ service: needs, condition, isOptional }) as Dependency);
      const wanted = { name, spec: spec!, hasReplicas: true, dependsOn };
      return { name, wanted, live, changes: [], action: action === Action.KEEP ? "keep" : live ? "update" : "create" };
    });
}
