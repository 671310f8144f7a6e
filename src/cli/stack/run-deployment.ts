/** Runs a deployment for a command: submits it, shows its progress, and turns its outcome into an exit status. */
import { isDeepStrictEqual } from "node:util";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type Deployment,
  type DeploymentPlan,
  Deployment_State as State,
} from "../../api/generated/tswarm/v1/deployments.js";
import { ServiceRollback_Action as Action, ReleasesService } from "../../api/generated/tswarm/v1/releases.js";
import { authorText } from "../../model/history/author.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { changesServices } from "../../model/stacks/deployments.js";
import { isStopped } from "../../model/stacks/handover-stop.js";
import { lastWorking } from "../../model/stacks/releases.js";
import { isStoppedByUser } from "../../model/stacks/user-stop.js";
import { withArticle } from "../../model/status/update-wording.js";
import { isPaused } from "../../model/updates/last-converged.js";
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { planRollback } from "../../operations/history/releases.js";
import { listServices, listTasks, serviceName } from "../../operations/objects.js";
import { deployInClient } from "../../rollout/deploy-in-client.js";
import type { DeploymentSettings } from "../../rollout/plan/deployment-plan.js";
import { isRolledBack } from "../../rollout/progress/concurrent-changes.js";
import { type DeploymentWatcher, followDeployment, submitDeployment } from "../../rollout/submit.js";
import type { AppliedChange } from "../../stacks/deploy/create-objects.js";
import { CommandError, ExitCode } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { shownFailure } from "../service/progress/failure-text.js";
import { readWaitFlags } from "../service/progress/wait.js";
import type { StackDisplay } from "./display.js";
import { causeText, type FailureCause, readCause, showCause } from "./failure/cause.js";
import { failureError } from "./failure/report.js";

/** How often a plan is made while other clients change the stack. */
const MAX_PLANS = 10;

export const CANCELLED = "the deployment was cancelled";
const INTERRUPTED = "the deployment was interrupted";
const keptText = (stack: string): string =>
  `the changes made so far are kept; to see the stack's tasks, run "tsctl stack ps ${stack}"`;

export type DeploymentOutcome = typeof ExitCode.success | typeof ExitCode.interrupted | "outdated";

/** Reads the flags that deployments and rollbacks share. @throws UsageError */
export function readSettings({ flags, settings }: Invocation): DeploymentSettings {
  const { detach, verifyMs } = readWaitFlags(flags);
  return {
    detach,
    verifyMs,
    timeoutMs: settings.waitTimeoutMs,
    ignoresBudget: new FlagReader(flags).isSet("--ignore-budget"),
  };
}

/** Plans and deploys again as long as other clients change the stack before the plan begins. @throws ClientError */
export async function withCurrentPlan(
  stack: string,
  display: StackDisplay,
  attempt: () => Promise<DeploymentOutcome>,
): Promise<Exclude<DeploymentOutcome, "outdated">> {
  try {
    for (let plans = 1; ; plans++) {
      const outcome = await attempt();
      if (outcome !== "outdated") return outcome;
      if (plans === MAX_PLANS)
        throw new CommandError(
          `other clients keep changing the stack ${stack}; try again when they have finished; ${leftoversText(stack, display)}`,
        );
      display.tell(`the stack ${stack} has changed meanwhile: planning again`);
    }
  } finally {
    if (display.hasBegun) display.end();
  }
}

/** @throws ClientError unless the deployment has succeeded, was interrupted or is outdated */
export async function carryOut(
  invocation: Invocation,
  connection: Connection,
  plan: DeploymentPlan,
  display: StackDisplay,
): Promise<DeploymentOutcome> {
  const { terminal } = invocation;
  const { stack, origin } = plan;
  display.hasBegun = true;
  if (origin?.message && !changesServices(plan))
    display.tell("--message is not recorded, because this deployment changes no service and so creates no release");
  const interrupt = new AbortController();
  const restore = terminal.onInterrupt(() => interrupt.abort());
  const cancel = new AbortController();
  const restoreTermination = terminal.onTerminate?.(() => {
    if (cancel.signal.aborted) return;
    // SIGTERM often comes with a closed terminal, and the cancellation must survive that.
    terminal.outlastHangUp?.();
    display.tell(
      `cancelling the deployment; if a service is being replaced${plan.rollsBack ? " or a migration is running" : ""}, tsctl finishes that step first`,
    );
    cancel.abort();
  });
  let cause: FailureCause | undefined;
  const watcher: DeploymentWatcher = {
    ...display.reports(),
    did: (change) => display.did(change as AppliedChange),
    idle: () => display.idle(),
    now: terminal.now,
    signal: interrupt.signal,
    cancellation: cancel.signal,
    async failed({ failure, state }) {
      cause = await readCause(invocation, connection, failure!);
      if (state === State.ROLLING_BACK || state === State.ROLLED_BACK) display.beginUndo(stack);
    },
  };
  try {
    const id = await submitDeployment(connection, plan, watcher);
    const deployment = await (id
      ? followDeployment(connection, plan, id, watcher)
      : deployInClient(connection, plan, watcher));
    const { state, failure, undoChanges } = deployment;
    for (const change of undoChanges) display.undid(change as AppliedChange);
    if (state === State.SUCCEEDED) return ExitCode.success;
    const isCancelled = cancel.signal.aborted && !interrupt.signal.aborted && !failure;
    if (state === State.OUTDATED && !interrupt.signal.aborted && !isCancelled) return "outdated";
    if (display.isTakeover) throw new CommandError(cause ? showCause(invocation, cause) : INTERRUPTED);
    const note = state === State.SUPERSEDED ? "" : await stoppedNote(connection, plan);
    const stopped = note && `; ${note}`;
    if (isCancelled) {
      const end =
        state === State.INTERRUPTED || state === State.OUTDATED
          ? leftoversText(stack, display)
          : endText(deployment, display);
      throw new CommandError(`${CANCELLED}; ${end}${stopped}`, ExitCode.terminated);
    }
    if (cause && (failure!.service || display.changes.length > 0))
      throw await failureOf(connection, plan, deployment, cause, note);
    if (cause) {
      const wasInPlace = display.changes.length === 0 && !changesServices(plan);
      const left = wasInPlace
        ? "this command had nothing to change, and only waited for the services to run"
        : leftoversText(stack, display);
      throw new CommandError(`${causeText(cause)}; ${left}`);
    }
    if (!interrupt.signal.aborted) throw new CommandError(endText(deployment, display) + stopped);
    display.conclude(`${INTERRUPTED}; ${keptText(stack)}${stopped}`);
    return ExitCode.interrupted;
  } finally {
    restore();
    restoreTermination?.();
  }
}

/** Says what is left of a deployment that has failed. */
export function leftoversText(stack: string, { changes }: StackDisplay): string {
  return changes.length === 0 ? "nothing was changed" : keptText(stack);
}

function supersededText({ stack, supersededBy }: Deployment): string {
  return `a newer deployment by ${authorText(supersededBy)} has superseded this one; to see both deployments, run "tsctl stack history ${stack}"`;
}

/** Describes the end of a deployment that has not failed by itself. */
function endText(deployment: Deployment, display: StackDisplay): string {
  const { stack, state, undoFailure, undoNotes } = deployment;
  if (state === State.SUPERSEDED) return supersededText(deployment);
  if (state === State.ROLLED_BACK) return ["the stack was rolled back", ...undoNotes].join("; ");
  if (undoFailure) return `the stack could not be rolled back; ${withArticle(shownFailure(undoFailure))}`;
  return `${INTERRUPTED}; ${leftoversText(stack, display)}`;
}

/** Names the old services that a handover has left stopped; empty when there are none. */
async function stoppedNote(connection: Connection, { stack, origin, handovers }: DeploymentPlan): Promise<string> {
  if (handovers.length === 0) return "";
  const names = handovers.map(({ predecessor }) => serviceName(predecessor!));
  const stopped = (await unlessFailed(listServices(connection, { names })))?.filter(({ spec }) => isStopped(spec));
  if (!stopped?.length) return "";
  const advice = origin?.restores
    ? "repeat the rollback, or deploy with --prune"
    : `to finish the replacement, deploy again with --prune; to undo the whole deployment, run "tsctl stack rollback ${stack}"`;
  return `${stopped.length === 1 ? "service" : "services"} ${stopped.map(serviceName).join(", ")} ${stopped.length === 1 ? "stays" : "stay"} stopped, because the deployment was in the middle of replacing ${stopped.length === 1 ? "it with a new service" : "them with new services"}; ${advice}`;
}

const INTERRUPTED_UNDO =
  "the automatic rollback was interrupted; the services that it had already changed go on rolling back, but it changes no further service";

/** Reads what runs after a failed deployment. */
async function failureOf(
  connection: Connection,
  plan: DeploymentPlan,
  deployment: Deployment,
  cause: FailureCause,
  stopped: string,
): Promise<CommandError> {
  const { stack, state, failure } = deployment;
  const [releases, services, tasks] = await Promise.all([
    unlessFailed(connection.call(ReleasesService.list, { stack, includesRunning: true })),
    unlessFailed(listServices(connection, { labels: { [STACK_LABEL]: stack } })),
    cause.task && unlessFailed(listTasks(connection, { idPrefixes: [cause.task.id] })),
  ]);
  const notes = [
    failure!.isOld ? `service ${failure!.service} was down before this deployment too` : "",
    state === State.INTERRUPTED ? INTERRUPTED_UNDO : "",
    state === State.SUPERSEDED ? supersededText(deployment) : "",
    stopped,
  ].filter(Boolean);
  const hasNewSettings = (service: Service): boolean => {
    const before = plan.services.find(({ name }) => name === serviceName(service))?.before;
    return !isRolledBack(service) && (isPaused(service) || !isDeepStrictEqual(service.spec, before?.spec));
  };
  const working = lastWorking(releases?.releases ?? []);
  const rollback = working ? await unlessFailed(planRollback(connection, stack, working)) : undefined;
  return failureError({
    deployment,
    cause,
    // Without the services, one that still has the new settings would be said to have rolled back.
    releases: services && releases,
    rollbackChanges: rollback?.services.some(({ action }) => action !== Action.KEEP && action !== Action.SKIP),
    hasTask: Boolean(tasks?.length),
    expectsUndo: plan.rollsBack,
    withNewSettings: services?.filter(hasNewSettings).map(serviceName) ?? [],
    stopped: services?.filter(({ spec }) => isStoppedByUser(spec)).map(serviceName) ?? [],
    notes,
  });
}
