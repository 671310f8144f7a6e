/** Words the end of a failed deployment: what has failed, why, what runs now, and what helps. This module is pure. */
import { type Deployment, Deployment_State as State } from "../../../api/generated/tswarm/v1/deployments.js";
import type { ListReleasesResponse } from "../../../api/generated/tswarm/v1/releases.js";
import { FORBIDDEN } from "../../../model/ingress/check-results.js";
import { routeLabel } from "../../../model/ingress/http-routes.js";
import { isFullyUndone, undoOutcome } from "../../../model/stacks/deployments.js";
import { hasConverged, isFoundRelease, lastWorking, releaseName } from "../../../model/stacks/releases.js";
import { NO_CONNECTIONS, readUpdateFailure } from "../../../model/status/update-report.js";
import { withArticle } from "../../../model/status/update-wording.js";
import { clausesOf, type Hint, hintOf, isAdvice } from "../../../model/text/message-parts.js";
import { COMPLETED_TASK } from "../../../model/updates/awaited-checks.js";
import { servicesText } from "../../../rollout/undo-notes.js";
import { DetailedError } from "../../failure.js";
import { failureSentence, logLines, shownFailure } from "../../service/progress/failure-text.js";
import { causeClausesOf, type FailureCause } from "./cause.js";
import {
  changedServices,
  REMOVED,
  releasesText,
  STOPPED,
  sentenceAbout,
  serviceList,
  serviceStates,
  stateList,
} from "./service-states.js";

export interface FailedDeployment {
  readonly deployment: Deployment;
  readonly cause: FailureCause;
  /** Undefined where the managers do not tell. */
  readonly releases: ListReleasesResponse | undefined;
  /** Whether a rollback to the last working release would change a service. Undefined where the managers do not tell. */
  readonly rollbackChanges?: boolean | undefined;
  /** Whether a task that has failed still has its log. */
  readonly hasTask: boolean;
  /** Whether the user expects a rollback after a failure. */
  readonly expectsUndo: boolean;
  /** The services whose settings are no longer those from before this deployment. */
  readonly withNewSettings: readonly string[];
  /** The services that the user has stopped. */
  readonly stopped: readonly string[];
  /** What else the user has to know of the outcome. */
  readonly notes: readonly string[];
}

export function failureError(failed: FailedDeployment): DetailedError {
  const { deployment, cause, notes } = failed;
  const { state, release, undoNotes } = deployment;
  const { obstacle } = readUpdateFailure(cause.failure).report ?? {};
  const isUndone = state === State.ROLLED_BACK;
  const causes = causeLines(failed);
  // Advice to repeat the undo's step would be taken for advice to deploy the failed version again.
  const ofFailedUndo = clausesOf(undoFailureText(deployment)).filter((clause) => !clause.startsWith("repeat "));
  const outcome = [...ofFailedUndo, ...notes.flatMap(clausesOf)];
  const ofUndo = isUndone ? undoNotes.flatMap(clausesOf) : [];
  const factsOf = (clauses: readonly string[]): string[] =>
    clauses.filter((one) => !isAdvice(one)).map(failureSentence);
  const advice = [...causes, ...outcome, ...ofUndo].filter(isAdvice);
  const details = [
    ...factsOf(causes),
    ...logLines(cause.place, cause.log),
    ...factsOf(outcome),
    ...stateLines(failed),
    ...earlierFailureLines(failed),
    ...factsOf(ofUndo),
    ...keptLines(failed),
    ...(wayBack(failed) && obstacle?.text === COMPLETED_TASK
      ? [
          `You can still roll back the other services with "tsctl stack rollback", which skips ${cause.failure.service}.`,
        ]
      : []),
    ...(release === 1 && !isUndone && obstacle?.kind !== "no-previous"
      ? ["There is no earlier release to return to."]
      : []),
    ...advice.filter((one) => !hintOf(one)).map(failureSentence),
  ];
  const hints = [...advice.map(hintOf).filter((hint) => hint !== undefined), ...hintsOf(failed)];
  const distinct = hints.filter(([, command], index) => hints.findLastIndex((hint) => hint[1] === command) === index);
  return new DetailedError(headline(deployment), details, distinct);
}

function headline(deployment: Deployment): string {
  const { stack, release, restores, state, undoFailure } = deployment;
  const what = restores
    ? `the rollback of ${stack} to release ${restores}`
    : release
      ? `release ${release} of ${stack}`
      : `the deployment of ${stack}`;
  if (state === State.ROLLED_BACK) return `${what} failed, and ${undoOutcome(deployment)}`;
  if (hasUndoFailedMidway(deployment)) return `${what} failed, and the automatic rollback failed too`;
  return `${what} failed${undoFailure ? ", and was not rolled back" : ""}`;
}

function hasUndoFailedMidway({ undoFailure, undoChanges }: Deployment): boolean {
  return Boolean(undoFailure) && undoChanges.length > 0;
}

/** Says why the automatic rollback has failed or has changed nothing; empty otherwise. */
function undoFailureText(deployment: Deployment): string {
  if (!deployment.undoFailure) return "";
  const reason = withArticle(shownFailure(deployment.undoFailure));
  if (!hasUndoFailedMidway(deployment)) return `nothing was rolled back, because ${reason}`;
  return reason.startsWith("the rollback ") ? reason : `the rollback stopped, because ${reason}`;
}

/** The leader's message describes the update at the time of its failure, which is over after an undo. */
function causeLines({ deployment, cause, expectsUndo }: FailedDeployment): readonly string[] {
  const what = deployment.restores ? "rollback" : "deployment";
  const { failure, task, place } = cause;
  const { route } = failure;
  if (route && task) {
    const { status, goodStatus, route: name } = route.result!;
    const earlier = goodStatus === 0 ? "has never worked" : `was already failing before this ${what}`;
    const isLostPage = status === FORBIDDEN || status === 404;
    const withoutUndo = expectsUndo ? ", so nothing was rolled back" : "";
    const elsewhere = ", so the cause may be in a service that it uses";
    return [
      `task ${place} ${task.reason}`,
      ...(task.reason.includes(NO_CONNECTIONS)
        ? [
            `the routed port is the one to which the proxy sends requests, and the label ${routeLabel(name, "port")} sets it`,
          ]
        : []),
      ...(isLostPage
        ? [`if ${status} is expected there, set the label ${routeLabel(name, "check")} to another path, or to none`]
        : []),
      ...(route.wasBroken ? [`this route ${earlier}${withoutUndo}`] : []),
      ...(changedServices(deployment).includes(failure.service)
        ? []
        : [`service ${failure.service} itself was not changed${route.wasBroken ? "" : elsewhere}`]),
    ];
  }
  return causeClausesOf(cause, deployment.state === State.ROLLED_BACK);
}

/** Says what runs now: in a sentence if all services run one earlier release, and otherwise service by service. */
function stateLines(failed: FailedDeployment): readonly string[] {
  const { deployment, releases } = failed;
  if (!releases?.running) return withoutReleases(deployment);
  const { release, restores, state, undoChanges } = deployment;
  const { entries } = releases.running;
  const removed = undoChanges
    .filter(({ kind, action }) => kind === "service" && action === "removed")
    .map(({ name }) => name);
  if (entries.length === 0) {
    return state === State.ROLLED_BACK && removed.length > 0
      ? ["All services of the stack were new, so the rollback has removed them."]
      : ["No service of the stack is left."];
  }
  const stopped = entries.map(({ service }) => service).filter((service) => failed.stopped.includes(service));
  const started = entries.filter(({ service }) => !stopped.includes(service));
  const [number = 0, ...others] = new Set(started.flatMap(({ numbers }) => numbers));
  const isUniform = started.length > 0 && others.length === 0 && !started.some(({ isDown }) => isDown);
  const isEarlier = isFullyUndone(deployment) || number === 0 || number !== release;
  if (isUniform && isEarlier && !restores && !(hasUndoFailedMidway(deployment) && removed.length > 0)) {
    const isGone = (name: string): boolean => !removed.includes(name) && !entries.some((one) => one.service === name);
    const which = changedServices(deployment).some(isGone) ? "remaining " : stopped.length > 0 ? "other " : "";
    return [
      ...(stopped.length > 0 ? [sentenceAbout(stopped, STOPPED)] : []),
      ...earlierReleaseLines(failed, `All ${which}services`, number),
    ];
  }
  return stateList([
    ...serviceStates(deployment, started, alteredServices(failed), releases.releases),
    ...stopped.map((service) => ({ service, predicate: STOPPED })),
    ...removed.map((service) => ({ service, predicate: REMOVED })),
  ]);
}

/** Words the case that all tasks are those of one earlier release. */
function earlierReleaseLines(failed: FailedDeployment, all: string, number: number): readonly string[] {
  const { release } = failed.deployment;
  // A release also records the services as other clients have made them, and an undo returns to those.
  if (number > 0 && number === release) return [`${all} run the same versions as before release ${release}.`];
  const version = releasesText([number], failed.releases!.releases);
  const back = wayBack(failed);
  if (!back?.isRunning) return [...ownRollbackLines(failed), `${all} run ${version}.`];
  // The advice to roll back to the running release would seem pointless without an explanation.
  const altered = alteredServices(failed);
  const missing = missingServices(failed, back.release);
  const [is, its] = altered.length > 1 ? ["are", "their"] : ["is", "its"];
  const ofSettings = [
    `The running tasks are still those of ${version}.`,
    `However, the ${servicesText(altered)} ${is} already set to the new version, so ${its} next task would start with that version.`,
  ];
  const ofMissing = `However, the ${servicesText(missing)} of ${nameOf(failed, back.release)} ${missing.length > 1 ? "were" : "was"} removed, and a rollback would create ${missing.length > 1 ? "them" : "it"} again.`;
  return [
    ...(altered.length > 0 ? ofSettings : [`${all} run ${version}.`]),
    ...(missing.length > 0 ? [ofMissing] : []),
  ];
}

/** Says why a service runs its earlier version, if neither the headline nor the cause tells of a rollback. */
function ownRollbackLines(failed: FailedDeployment): readonly string[] {
  const { state, failure } = failed.deployment;
  const { service } = failure!;
  const isTold = state === State.ROLLED_BACK || readUpdateFailure(failure!).kind === "rolled-back";
  const isBack =
    changedServices(failed.deployment).includes(service) &&
    !alteredServices(failed).includes(service) &&
    failed.releases?.running?.entries.some((one) => one.service === service);
  return isBack && !isTold ? [`The service ${service} is back on its earlier settings.`] : [];
}

/** Returns the services that still store the settings of the failed deployment. */
function alteredServices({ deployment, withNewSettings }: FailedDeployment): readonly string[] {
  return changedServices(deployment).filter((service) => withNewSettings.includes(service));
}

/** Returns the services of a release that the stack no longer has. */
function missingServices({ releases }: FailedDeployment, release: number): readonly string[] {
  const present = new Set(releases?.running?.entries.map(({ service }) => service));
  const services = releases?.releases.find(({ number }) => number === release)?.services ?? [];
  return services.map(({ name }) => name).filter((name) => !present.has(name));
}

/** Explains why the way back passes over releases that services run. */
function earlierFailureLines(failed: FailedDeployment): readonly string[] {
  const back = wayBack(failed);
  if (!back) return [];
  const running = new Set(failed.releases?.running?.entries.flatMap(({ numbers }) => numbers));
  const passed = [...running].filter((number) => number > back.release && number < failed.deployment.release);
  const deployed = passed.filter((number) => !isFoundRelease(failed.releases!.releases, number)).sort((a, b) => a - b);
  return deployed.length > 0 ? [`The earlier ${releasesText(deployed, [])} did not succeed either.`] : [];
}

/** Says what a rollback by hand does to the services that the automatic one has spared. */
function keptLines(failed: FailedDeployment): readonly string[] {
  const back = wayBack(failed);
  const target = failed.releases?.releases.find(({ number }) => number === back?.release);
  if (!target) return [];
  const byEffect = Map.groupBy(failed.deployment.kept?.names ?? [], (name) =>
    target.services.some((one) => one.name === name) ? "rolls back" : "removes",
  );
  const effects = [...byEffect].map(([effect, names]) => `${effect} ${serviceList(names)}`);
  const limit = byEffect.has("removes") ? ", unless that would open a protected URL" : "";
  return effects.length > 0
    ? [`If you accept this risk, use "tsctl stack rollback", which ${effects.join(" and ")}${limit}.`]
    : [];
}

/** For a failure whose releases could not be read, as under a leader that runs Docker. */
function withoutReleases({ state, stack, failure }: Deployment): readonly string[] {
  if (state === State.ROLLED_BACK) return [];
  const isServiceUndone = readUpdateFailure(failure!).kind === "rolled-back";
  const changes = isServiceUndone ? "Any changes to the other services" : "The changes made so far";
  return [`${changes} are kept: see "tsctl stack ps ${stack}".`];
}

/** Returns the release to which the user may roll back, and whether all tasks are those of that release already. */
function wayBack(failed: FailedDeployment): { release: number; isRunning: boolean } | undefined {
  const { deployment, releases, stopped } = failed;
  const { state, kept, restores, failure } = deployment;
  const release = lastWorking(releases?.releases ?? []);
  // A rollback would also take back the newer deployment, which may work.
  if (state === State.SUPERSEDED || failed.rollbackChanges === false) return undefined;
  // A migration that stays is no reason, since no rollback undoes it.
  if (release === undefined || (state === State.ROLLED_BACK && !kept) || restores || failure!.isOld) return undefined;
  // Tasks can all be at the earlier release while their services store the settings of the failed one.
  const started = releases?.running?.entries.filter(({ service }) => !stopped.includes(service));
  const isRunning = started?.every(({ numbers }) => numbers.length === 1 && numbers[0] === release) === true;
  const isAlreadyBack = alteredServices(failed).length === 0 && missingServices(failed, release).length === 0;
  return isRunning && (isAlreadyBack || hasUndoFailedMidway(deployment)) ? undefined : { release, isRunning };
}

function nameOf({ releases }: FailedDeployment, release: number): string {
  return releaseName(release, isFoundRelease(releases?.releases ?? [], release));
}

/** Explains a way back that passes over newer releases; empty otherwise. */
function whyThatRelease({ deployment, releases }: FailedDeployment, release: number): string {
  if (release >= deployment.release - 1) return "";
  const hasSucceeded = releases?.releases.some((one) => one.number === release && hasConverged(one));
  return `, the last that ${hasSucceeded ? "succeeded" : "did not fail"}`;
}

function hintsOf(failed: FailedDeployment): DetailedError["hints"] {
  const { deployment, cause, releases, hasTask } = failed;
  const { stack, failure, undoFailure } = deployment;
  const back = wayBack(failed);
  const anyway = undoFailure && !hasUndoFailedMidway(deployment) ? " anyway" : "";
  const isAnyDown =
    releases?.running?.entries.some(({ service, isDown }) => isDown && !failed.stopped.includes(service)) === true;
  const hints: (Hint | false)[] = [
    hasTask && cause.log.length > 0 && ["To see the whole log", `tsctl service logs ${cause.task!.id}`],
    failure!.isOld && ["To try it again", `tsctl service update --force ${failure!.service}`],
    (!isFullyUndone(deployment) || isAnyDown) && ["To see what is wrong", `tsctl why ${stack}`],
    back !== undefined && [
      `To roll back${anyway} to ${nameOf(failed, back.release)}${whyThatRelease(failed, back.release)}`,
      `tsctl stack rollback --to ${back.release} ${stack}`,
    ],
  ];
  return hints.filter((hint) => hint !== false);
}
