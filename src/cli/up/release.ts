/** Gives a release of `up` or `stack deploy` its watch and its undo, and that of a project its order. */
import type { DeploymentPlan, PlannedService } from "../../api/generated/tswarm/v1/deployments.js";
import { changesServices } from "../../model/stacks/deployments.js";
import { isGood, sinceDown } from "../../model/stacks/releases.js";
import { hasFinished } from "../../model/stacks/runs-once.js";
import { isRunningWanted } from "../../model/task-states.js";
import type { Connection } from "../../operations/connection.js";
import { releasesIfAny } from "../../operations/history/releases.js";
import { checkTasks } from "../../operations/ingress/task-checks.js";
import { listServices, listTasks } from "../../operations/objects.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { STACK_LABEL, type Stack } from "../../rollout/stack.js";
import { startsTasks } from "../../rollout/verdict/restarts.js";
import { dependenciesOf, possibleWorkers } from "../../stacks/project/defaults/shared-code.js";
import { printWarnings } from "../render/warnings.js";
import type { DeploymentCommand, DeploymentStages } from "../stack/deploy.js";

/** How long new tasks must run without a failure before a release or a takeover is final, unless --verify is given. */
export const WATCH_MS = 15_000;
const ASK_MS = 2000;

export interface Release {
  readonly command: DeploymentCommand;
  readonly adjust: DeploymentStages["adjust"];
}

/** @param hasOwnEnd set for a takeover, which has its own watch and undo, and for `tsctl run`, which needs neither */
export async function planRelease(
  given: DeploymentCommand,
  connection: Connection,
  stack: Stack,
  hasOwnEnd = false,
): Promise<Release> {
  const { invocation, settings } = given;
  if (stack.options?.remark) printWarnings(given.given.terminal, [stack.options.remark]);
  const mayUndo = stack.options?.rollsBack !== false && !settings.rollsBack && !settings.detach && !hasOwnEnd;
  const undoes = mayUndo && (await hasEarlierVersion(connection, stack.name));
  const command = undoes ? { ...given, settings: { ...settings, rollsBack: true, isDefaultUndo: true } } : given;
  const adjust: Release["adjust"] = async (deployment, plan, display) => {
    const services = stack.meaning ? await withSharedCode(connection, plan, deployment) : deployment.services;
    const hasNewTasks = services.some((one) => startsTasks(one) || (one.spec && one.isResized));
    // Without a change, the deployment may still give a failed service another attempt.
    const isWatched = hasNewTasks || !changesServices(deployment);
    if (!isWatched || hasOwnEnd || deployment.detach || invocation.flags.verify !== undefined)
      return { ...deployment, services };
    if (hasNewTasks) display.verifyNote = `watching the new tasks for ${WATCH_MS / 1000} s`;
    return {
      ...deployment,
      services,
      verifyMs: WATCH_MS,
      timeoutMs: deployment.timeoutMs && deployment.timeoutMs + WATCH_MS,
      addedMs: deployment.timeoutMs && WATCH_MS,
    };
  };
  return { command, adjust };
}

/** A first release is never removed: its logs and its data are what its user needs next. */
async function hasEarlierVersion(connection: Connection, stack: string): Promise<boolean> {
  const { releases } = await releasesIfAny(connection, stack);
  if (sinceDown(releases).length > 0) return sinceDown(releases).some(isGood);
  // Docker's client and Docker's leader record no releases, and some certificates cannot read them.
  return (await listServices(connection, { labels: { [STACK_LABEL]: stack } })).length > 0;
}

/** Lets the services of a project that run the same code wait for each other. */
async function withSharedCode(
  connection: Connection,
  plan: StackPlan,
  deployment: DeploymentPlan,
): Promise<readonly PlannedService[]> {
  const workers = deployment.detach ? [] : await findWorkers(connection, plan, deployment);
  const dependencies = dependenciesOf(plan, workers);
  return deployment.services.map((one) => ({ ...one, dependsOn: dependencies.get(one.key)! }));
}

/** Names the services that keep running and listen on no port. A server such as php-fpm names none in its file. */
async function findWorkers(
  connection: Connection,
  plan: StackPlan,
  { services }: DeploymentPlan,
): Promise<readonly string[]> {
  const candidates = possibleWorkers(plan).filter(({ name }) => !services.find((one) => one.name === name)!.runsOnce);
  const serviceIds = candidates.flatMap(({ live }) => live?.id ?? []);
  const tasks = serviceIds.length > 0 ? await listTasks(connection, { serviceIds }) : [];
  const asked = serviceIds.flatMap((id) => tasks.find((task) => task.serviceId === id && isRunningWanted(task)) ?? []);
  const answers = await checkTasks(connection, asked, ASK_MS);
  const others = [...asked.filter(({ id }) => answers.get(id)?.isListening), ...tasks.filter(hasFinished)];
  // Nothing is known of a new service, and the routed one may need it.
  return candidates.flatMap(({ wanted, live }) =>
    !live || others.some(({ serviceId }) => serviceId === live.id) ? [] : wanted.name,
  );
}
