/** Words the end of a failed deployment: what has failed, why, what runs now, and what helps. This module is pure. */
import { type Deployment, Deployment_State as State } from "../../../api/generated/tswarm/v1/deployments.js";
import type { ListReleasesResponse, RunningReleases_Entry } from "../../../api/generated/tswarm/v1/releases.js";
import { FORBIDDEN } from "../../../model/ingress/check-results.js";
import { routeLabel } from "../../../model/ingress/http-routes.js";
import { hasConverged, lastWorking } from "../../../model/stacks/releases.js";
import { NO_CONNECTIONS, readUpdateFailure } from "../../../model/status/update-report.js";
import { withArticle } from "../../../model/status/update-wording.js";
import { firstFew } from "../../../model/text/format.js";
import { clausesOf, type Hint, hintOf, isAdvice } from "../../../model/text/message-parts.js";
import { COMPLETED_TASK } from "../../../model/updates/awaited-checks.js";
import { MIGRATIONS_STAY, servicesText } from "../../../rollout/undo-notes.js";
import { DetailedError } from "../../failure.js";
import { failureSentence, logLines, shownFailure } from "../../service/progress/failure-text.js";
import { causeClausesOf, type FailureCause } from "./cause.js";

const MAX_NAMED_SERVICES = 20;

type Predicate = readonly [ofOne: string, ofSeveral: string];
const DOWN: Predicate = ["is down (no running task)", "are down (no running task)"];
const STOPPED: Predicate = [
  'is down (no running task), because "tsctl stop" had stopped it before this deployment',
  'are down (no running task), because "tsctl stop" had stopped them before this deployment',
];

export interface FailedDeployment {
  readonly deployment: Deployment;
  readonly cause: FailureCause;
  /** Undefined where the managers do not tell. */
  readonly releases: ListReleasesResponse | undefined;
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
      ? [`A rollback by hand ("tsctl stack rollback") is possible, and does not run ${cause.failure.service} again.`]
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
  if (state === State.ROLLED_BACK)
    return `${what} failed, and was ${isFullyUndone(deployment) ? "" : "partly "}rolled back`;
  if (hasUndoFailedMidway(deployment)) return `${what} failed, and the automatic rollback failed too`;
  return `${what} failed${undoFailure ? ", and was not rolled back" : ""}`;
}

function isFullyUndone({ state, kept, undoNotes }: Deployment): boolean {
  return state === State.ROLLED_BACK && !kept && !undoNotes.some((note) => note.includes(MIGRATIONS_STAY));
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
    const { status, route: name } = route.result!;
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
      ...(route.wasBroken ? [`this route was already failing before this ${what}${withoutUndo}`] : []),
      ...(changedServices(deployment).includes(failure.service)
        ? []
        : [`service ${failure.service} itself was not changed${route.wasBroken ? "" : elsewhere}`]),
    ];
  }
  return causeClausesOf(cause, deployment.state === State.ROLLED_BACK);
}

/** Names the services that the deployment has created, updated or stopped. */
function changedServices({ changes }: Deployment): readonly string[] {
  return changes.filter(({ kind, action }) => kind === "service" && action !== "removed").map(({ name }) => name);
}

/** Says what runs now. */
function stateLines(failed: FailedDeployment): readonly string[] {
  const { deployment, cause, releases } = failed;
  if (!releases?.running) return withoutReleases(deployment);
  const { release, restores, state, undoChanges } = deployment;
  const { entries } = releases.running;
  const removed = undoChanges
    .filter(({ kind, action }) => kind === "service" && action === "removed")
    .map(({ name }) => name);
  if (entries.length === 0 && state === State.ROLLED_BACK && removed.length > 0)
    return ["All services of the stack were new, so the rollback has removed them."];
  const changed = changedServices(deployment);
  if (restores && entries.length > 0) return rollbackLines(entries, deployment);
  const isAnyGone = changed.some((name) => !removed.includes(name) && !entries.some(({ service }) => service === name));
  const stopped = entries.filter(({ service }) => failed.stopped.includes(service));
  const started = entries.filter((entry) => !stopped.includes(entry));
  const ofStopped = stopped.length > 0 ? [servicesLine(stopped, STOPPED)] : [];
  if (stopped.length > 0 && started.length === 0) return ofStopped;
  const all = isAnyGone ? "All remaining services" : stopped.length > 0 ? "All other services" : "All services";
  const left = isFullyUndone(deployment) ? undefined : { release, service: cause.failure.service, changed };
  const altered = entries.filter(
    ({ service }) => changed.includes(service) && failed.withNewSettings.includes(service),
  );
  const lines = runningLines(started, left, (version) => {
    if (!wayBack(failed)?.isRunning) return [`${all} run ${version}.`];
    // The advice to roll back to the running release would seem pointless without this.
    const notUndone = state === State.ROLLED_BACK ? [] : ["The deployment as a whole was not rolled back."];
    if (altered.length === 0) return [`${all} run ${version}.`, ...notUndone];
    const rest = "newer settings, which stay until you roll back or deploy again";
    return [
      `The running tasks are still those of ${version}.`,
      servicesLine(altered, [`already has ${rest}`, `already have ${rest}`]),
      "A task that restarts may get those settings.",
    ];
  });
  const isRemovalUntold = hasUndoFailedMidway(deployment) && removed.length > 0;
  return [
    ...ofStopped,
    ...lines,
    ...(isRemovalUntold ? [`The rollback has removed the new ${servicesText(removed)}.`] : []),
  ];
}

/** Explains why the way back passes over releases that services run. */
function earlierFailureLines(failed: FailedDeployment): readonly string[] {
  const back = wayBack(failed);
  if (!back) return [];
  const running = new Set(failed.releases?.running?.entries.flatMap(({ numbers }) => numbers));
  const passed = [...running].filter((number) => number > back.release && number < failed.deployment.release);
  return passed.length > 0 ? [`The earlier ${releasesText(passed.sort((a, b) => a - b))} did not succeed either.`] : [];
}

/** Says how far a rollback by hand has come. The number under which it is recorded would only confuse. */
function rollbackLines(entries: readonly RunningReleases_Entry[], deployment: Deployment): readonly string[] {
  const { release, restores } = deployment;
  const changed = changedServices(deployment);
  const outcomeOf = ({ service, numbers, isDown }: RunningReleases_Entry): Predicate => {
    if (isDown) return DOWN;
    const shown = [...new Set(numbers.map((number) => (number > 0 && number === release ? restores : number)))];
    const releases = `${shown.length > 1 ? "a mix of " : ""}${releasesText(shown)}`;
    if (changed.includes(service))
      return [`was updated, and now runs ${releases}`, `were updated, and now run ${releases}`];
    if (numbers.includes(release)) return ["was not changed", "were not changed"];
    return [`was not changed, and still runs ${releases}`, `were not changed, and still run ${releases}`];
  };
  const changedFirst = entries.toSorted(
    (a, b) => Number(changed.includes(b.service)) - Number(changed.includes(a.service)),
  );
  return [...Map.groupBy(changedFirst, (one) => outcomeOf(one)[0]).values()].map((alike) =>
    servicesLine(alike, outcomeOf(alike[0]!)),
  );
}

function servicesLine(alike: readonly RunningReleases_Entry[], [ofOne, ofSeveral]: Predicate): string {
  const names = firstFew(alike.map(({ service }) => service).sort(), MAX_NAMED_SERVICES);
  return alike.length > 1 ? `The services ${names} ${ofSeveral}.` : `The service ${names} ${ofOne}.`;
}

/** Says what a rollback by hand does to the services that the automatic one has spared. */
function keptLines(failed: FailedDeployment): readonly string[] {
  const back = wayBack(failed);
  const target = failed.releases?.releases.find(({ number }) => number === back?.release);
  if (!target) return [];
  const byEffect = Map.groupBy(failed.deployment.kept?.names ?? [], (name) =>
    target.services.some((one) => one.name === name) ? "rolls back" : "removes",
  );
  const effects = [...byEffect].map(([effect, names]) => `${effect} ${firstFew(names, MAX_NAMED_SERVICES)}`);
  return effects.length > 0
    ? [`If you accept this risk, use "tsctl stack rollback", which ${effects.join(" and ")}.`]
    : [];
}

/**
 * Says which release each service runs.
 * @param failed the release that was not rolled back, the service that has made it fail, which may be empty, and the
 * services that the deployment has changed
 * @param allRun words the case that all services run one version
 */
export function runningLines(
  entries: readonly RunningReleases_Entry[],
  failed?: { readonly release: number | undefined; readonly service: string; readonly changed?: readonly string[] },
  allRun = (version: string): readonly string[] => [`All services run ${version}.`],
): readonly string[] {
  if (entries.length === 0) return ["No service of the stack is left."];
  const isNew = (number: number): boolean => number > 0 && number === failed?.release;
  // A release also records the services that its deployment has left as other clients made them.
  const isUntouched = (service: string, number: number): boolean =>
    isNew(number) && service !== failed?.service && failed?.changed?.includes(service) === false;
  // A job that has failed, or a server that nobody can reach, does not count as down.
  const isPlain = ({ service, numbers, isDown }: RunningReleases_Entry): boolean =>
    numbers.length === 1 &&
    !isDown &&
    !(service === failed?.service && isNew(numbers[0]!)) &&
    !isUntouched(service, numbers[0]!);
  const byRelease = [...Map.groupBy(entries.filter(isPlain), ({ numbers }) => numbers[0]!)].sort(([a], [b]) => a - b);
  const versionText = (number: number): string => `${isNew(number) ? "the new " : ""}${releasesText([number])}`;
  if (byRelease.length === 1 && entries.every(isPlain)) return allRun(versionText(byRelease[0]![0]));
  const down = entries.filter(({ isDown }) => isDown);
  return [
    ...byRelease.map(([number, alike]) =>
      servicesLine(alike, [`runs ${versionText(number)}`, `run ${versionText(number)}`]),
    ),
    ...entries
      .filter((one) => !isPlain(one) && !one.isDown)
      .map(({ service, numbers }) => {
        const releases = releasesText(numbers);
        if (numbers.length === 1 && isUntouched(service, numbers[0]!))
          return `The service ${service} runs the same version as before ${releases}.`;
        if (numbers.length === 1) return `The service ${service} is left at the failed ${releases}.`;
        const since = failed?.changed?.includes(service) === false ? ", as it did before this deployment" : "";
        return `The service ${service} runs a mix of ${releases}${since}.`;
      }),
    ...(down.length > 0 ? [servicesLine(down, DOWN)] : []),
  ];
}

function releasesText(numbers: readonly number[]): string {
  const known = numbers.filter((number) => number > 0);
  const ofReleases = known.length > 0 ? [`release${known.length > 1 ? "s" : ""} ${known.join(" and ")}`] : [];
  return [...ofReleases, ...(known.length < numbers.length ? ["a version that belongs to no release"] : [])].join(
    " and ",
  );
}

/** COMPAT(0.6.0): its leader does not tell which release a task belongs to. */
function withoutReleases({ state, stack, failure }: Deployment): readonly string[] {
  if (state === State.ROLLED_BACK) return [];
  const isServiceUndone = readUpdateFailure(failure!).kind === "rolled-back";
  const changes = isServiceUndone ? "Any changes to the other services" : "The changes made so far";
  return [`${changes} are kept: see "tsctl stack ps ${stack}".`];
}

/** Returns the release to which the user may roll back, and whether all tasks are those of that release already. */
function wayBack({ deployment, releases }: FailedDeployment): { release: number; isRunning: boolean } | undefined {
  const { state, kept, restores, failure } = deployment;
  const release = lastWorking(releases?.releases ?? []);
  // A rollback would also take back the newer deployment, which may work.
  if (state === State.SUPERSEDED) return undefined;
  // A migration that stays is no reason, since no rollback undoes it.
  if (release === undefined || (state === State.ROLLED_BACK && !kept) || restores || failure!.isOld) return undefined;
  // Tasks can all be at the earlier release while their services store the settings of the failed one.
  const isRunning =
    releases?.running?.entries.every(({ numbers }) => numbers.length === 1 && numbers[0] === release) === true;
  return isRunning && hasUndoFailedMidway(deployment) ? undefined : { release, isRunning };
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
      `To roll back${anyway} to release ${back.release}${whyThatRelease(failed, back.release)}`,
      `tsctl stack rollback --to ${back.release} ${stack}`,
    ],
  ];
  return hints.filter((hint) => hint !== false);
}
