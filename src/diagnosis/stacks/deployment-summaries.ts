/** Says what the deployments of a stack are doing, and how the last one has ended. This module is pure. */
import {
  type DeployedService,
  type Deployment,
  type ListDeploymentsResponse_Entry as Entry,
  Deployment_State as State,
} from "../../api/generated/tswarm/v1/deployments.js";
import type { ServiceVerdict } from "../../api/generated/tswarm/v1/verdicts.js";
import { humanDuration, timestampMs } from "../../api/time.js";
import { authorText } from "../../model/history/author.js";
import { answerText } from "../../model/ingress/check-results.js";
import { lostListenerText } from "../../model/ports/awaited-ports.js";
import { stepValues, withoutValues } from "../../model/secrets/hidden-values.js";
import { blockerAdvice, blockerText, isOver, undoOutcome } from "../../model/stacks/deployments.js";
import { readUpdateFailure } from "../../model/status/update-report.js";
import { describeUpdateFailure } from "../../model/status/update-wording.js";
import { counted } from "../../model/text/format.js";
import { clausesOf, hintOf } from "../../model/text/message-parts.js";
import { waitEndText } from "../../operations/convergence/verdict-text.js";
import { serviceName, taskName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { readable } from "../wording.js";
import { deploymentsOf, servicesOfStack } from "./stacks.js";

/** The limit on the lines about single services. */
const MAX_DETAILS = 5;

const STATES: Partial<Record<State, string>> = {
  [State.WAITING]: "waits",
  [State.RUNNING]: "is running",
  [State.ROLLING_BACK]: "has failed, and is being rolled back",
  [State.SUCCEEDED]: "succeeded",
  [State.FAILED]: "failed",
  [State.INTERRUPTED]: "was interrupted",
  [State.SUPERSEDED]: "was superseded",
  [State.OUTDATED]: "was not applied, because the stack was changed after the deployment had been planned",
};

const CANCELLED_STATES: Partial<Record<State, string>> = {
  [State.RUNNING]: "was cancelled, but first has to finish replacing a service or running a migration",
  [State.ROLLING_BACK]: "was cancelled, and is being rolled back",
  [State.FAILED]: "was cancelled, and could not be rolled back",
  [State.ROLLED_BACK]: "was cancelled, and was rolled back",
  [State.INTERRUPTED]: "was cancelled",
};

export interface DeploymentAccount {
  readonly id: string;
  readonly isOver: boolean;
  readonly isWrong: boolean;
  /** "failed, and was rolled back". */
  readonly state: string;
  readonly title: string;
  readonly details: readonly string[];
}

/** Describes the last deployment that has run and ended, and those after it. The newest comes first. */
export function deploymentAccounts(
  snapshot: ClusterSnapshot,
  stack: string,
  nowMs: number,
): readonly DeploymentAccount[] {
  const entries = deploymentsOf(snapshot, stack);
  const last = entries.findLastIndex(
    ({ deployment: one }) => isOver(one!) && (one!.changes.length > 0 || one!.state === State.SUCCEEDED),
  );
  return entries
    .slice(Math.max(0, last))
    .map((entry, at, shown) => {
      const ahead = shown.slice(0, at).findLast(({ deployment }) => !isOver(deployment!) && deployment!.release > 0);
      const unnumbered = at === 0 ? "the" : at === shown.length - 1 ? "the newest" : "another";
      return accountOf(snapshot, entry, nowMs, `${unnumbered} deployment`, ahead?.deployment);
    })
    .reverse();
}

/**
 * @param unnumbered names a deployment that has recorded no release
 * @param ahead the release that is being deployed, for which this deployment may have to wait
 */
function accountOf(
  snapshot: ClusterSnapshot,
  entry: Entry,
  nowMs: number,
  unnumbered: string,
  ahead: Deployment | undefined,
): DeploymentAccount {
  const deployment = entry.deployment!;
  const { id, author, time, release, restores, blocker, undoNotes } = deployment;
  const ofRelease = release ? `the deployment of release ${release}` : unnumbered;
  const what = restores ? `the rollback to release ${restores}` : ofRelease;
  const age = humanDuration(Math.max(1000, nowMs - timestampMs(time)));
  const state = stateText(deployment);
  const waits = entry.services.flatMap((one) => waitLines(one, faultText(snapshot, verdictOn(deployment, one.name))));
  const lines = [...(blocker ? blockerAdvice(blocker) : []), ...waits, ...undoNotes];
  const more = lines.length > MAX_DETAILS ? [`and ${counted(lines.length - MAX_DETAILS, "more service")}`] : [];
  const cause = blocker ? ` for ${blockerText(blocker, ahead?.release)}` : "";
  const isFutile = deployment.state === State.INTERRUPTED && deployment.changes.length === 0;
  return {
    id,
    isOver: isOver(deployment),
    isWrong: deployment.state > State.RUNNING && ![State.SUCCEEDED, State.SUPERSEDED].includes(deployment.state),
    state,
    title: `${what} (${author ? `by ${authorText(author)}, ` : ""}${age} ago) ${state}${isFutile ? " before it had changed anything" : cause}`,
    details: [...failureLines(snapshot, deployment), ...lines.slice(0, MAX_DETAILS), ...more],
  };
}

function stateText(deployment: Deployment): string {
  const { state, isCancelled, isDetached, failure, undoFailure } = deployment;
  const cancelled = isCancelled && !failure && CANCELLED_STATES[state];
  if (cancelled) return cancelled;
  if (undoFailure) return "failed, and could not be rolled back";
  if (isDetached) return "was started without waiting for its result";
  if (state === State.ROLLED_BACK) return `failed, and ${undoOutcome(deployment)}`;
  if (state === State.INTERRUPTED && failure) return "failed, and its rollback was interrupted";
  return STATES[state] ?? "has ended";
}

/** @param name as the progress has it, which for a service of the plan is without the name of the stack */
function verdictOn({ stack, verdicts }: Deployment, name: string): ServiceVerdict | undefined {
  return verdicts?.services.find(({ service }) => service === `${stack}_${name}` || service === name);
}

/** Says what keeps a version from being good, as the leader has stored it. */
function faultText({ tasks }: ClusterSnapshot, verdict: ServiceVerdict | undefined): string | undefined {
  const { kind, taskId = "", check, port } = verdict?.cause ?? {};
  const task = verdict?.state === "starting" ? tasks.get(taskId) : undefined;
  if (task && check) return `task ${taskName(task)} ${answerText(check)}`;
  if (task && port) return `task ${taskName(task)} ${lostListenerText(task, port)}`;
  return task && kind === "unhealthy" ? `task ${taskName(task)} is unhealthy` : undefined;
}

function waitLines({ name, progress, waitsFor }: DeployedService, fault: string | undefined): readonly string[] {
  if (!progress) return waitsFor.length > 0 ? [`${name} waits for ${waitsFor.join(" and ")}`] : [];
  const { converged, step, running, wanted = running } = progress;
  if (converged) return [];
  if (fault) return [`${name} is not ready, because ${fault}${waitEndText(progress)}`];
  if (!step && running > 0 && running === wanted)
    return [`${name} has started its tasks, and the deployment waits for the result`];
  return [`${name} waits for its ${step ? "pre-start step" : `tasks: ${running} of ${wanted} run`}`];
}

/** The leader's text may advise the command that prints this line. */
function undoFailureLine(reason: string): string {
  const text = clausesOf(reason)
    .filter((clause) => !hintOf(clause)?.[1].startsWith("tsctl why"))
    .join("; ");
  return text.startsWith("the rollback ") ? text : `the rollback has failed: ${text}`;
}

function failureLines(snapshot: ClusterSnapshot, { stack, failure, undoFailure }: Deployment): readonly string[] {
  if (!failure) return [];
  const { message, service: name, task } = failure;
  const service = servicesOfStack(snapshot, stack).find((one) => serviceName(one) === name);
  const specs = [service?.spec, service?.previousSpec];
  const tasks = [...specs.map((spec) => spec?.task), snapshot.tasks.get(task?.id ?? "")?.spec];
  const quote = (text: string): string =>
    tasks.reduce((rest, spec) => withoutValues(rest, spec, name, specs.flatMap(stepValues)), text);
  return [
    describeUpdateFailure(readUpdateFailure(failure), { quote }) || (name && `service ${name} did not start`),
    task?.reason && !message.includes(task.reason) ? `task ${task.name}: ${quote(task.reason)}` : "",
    undoFailure && undoFailureLine(describeUpdateFailure(readUpdateFailure({ message: undoFailure }), { quote })),
  ]
    .filter((line) => line !== "")
    .map((line) => readable(snapshot, line));
}
