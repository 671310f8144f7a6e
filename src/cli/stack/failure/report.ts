/** Words the end of a failed deployment: what has failed, why, what runs now, and what helps. This module is pure. */
import { type Deployment, Deployment_State as State } from "../../../api/generated/tswarm/v1/deployments.js";
import type { ListReleasesResponse, RunningReleases_Entry } from "../../../api/generated/tswarm/v1/releases.js";
import { FORBIDDEN } from "../../../model/ingress/check-results.js";
import { routeLabel } from "../../../model/ingress/http-routes.js";
import { lastWorking } from "../../../model/stacks/releases.js";
import { NO_CONNECTIONS } from "../../../model/status/update-report.js";
import { KEEPS_RESTRICTION, withArticle } from "../../../model/status/update-wording.js";
import { firstFew } from "../../../model/text/format.js";
import { clausesOf, type Hint, hintOf, isAdvice } from "../../../model/text/message-parts.js";
import { MIGRATIONS_STAY } from "../../../rollout/undo-notes.js";
import { DetailedError } from "../../failure.js";
import { failureSentence, logLines, shownFailure } from "../../service/progress/failure-text.js";
import { causeClausesOf, type FailureCause } from "./cause.js";

const MAX_NAMED_SERVICES = 20;

export interface FailedDeployment {
  readonly deployment: Deployment;
  readonly cause: FailureCause;
  /** Undefined where the managers do not tell. */
  readonly releases: ListReleasesResponse | undefined;
  /** Whether a task that has failed still has its log. */
  readonly hasTask: boolean;
  /** What else the user has to know of the outcome. */
  readonly notes: readonly string[];
}

export function failureError(failed: FailedDeployment): DetailedError {
  const { deployment, cause, notes } = failed;
  const { state, release, undoNotes } = deployment;
  const isUndone = state === State.ROLLED_BACK;
  const causes = causeLines(deployment, cause);
  const outcome = [undoFailureText(deployment), ...(isUndone ? undoNotes : []), ...notes].flatMap(clausesOf);
  const factsOf = (clauses: readonly string[]): string[] =>
    clauses.filter((one) => !isAdvice(one)).map(failureSentence);
  const advice = [...causes, ...outcome].filter(isAdvice);
  const restrictions = outcome.filter((one) => one.includes(KEEPS_RESTRICTION));
  const details = [
    ...factsOf(causes),
    ...logLines(cause.place, cause.log),
    ...factsOf(outcome.filter((one) => !restrictions.includes(one))),
    ...factsOf(restrictions),
    ...stateLines(failed, restrictions.length > 0),
    ...(release === 1 && !isUndone ? ["There is no earlier release to return to."] : []),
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
function causeLines({ state }: Deployment, cause: FailureCause): readonly string[] {
  const { failure, task, place } = cause;
  const { route } = failure;
  if (route && task) {
    const { status, route: name } = route.result!;
    const isLostPage = status === FORBIDDEN || status === 404;
    return [
      `task ${place} ${task.reason}`,
      ...(task.reason.includes(NO_CONNECTIONS)
        ? [
            `the routed port is the one to which the proxy sends requests, and the label ${routeLabel(name, "port")} sets it`,
          ]
        : []),
      ...(route.wasBroken ? ["this route did not work before the release either, so the cause may be older"] : []),
      ...(isLostPage
        ? [
            `if that answer to the route check is intended, set the label ${routeLabel(name, "check")} to another path, or to none`,
          ]
        : []),
    ];
  }
  return causeClausesOf(cause, state === State.ROLLED_BACK);
}

/** Says what runs now. @param keepsRestrictions whether the line before these names a label that was not undone */
function stateLines(failed: FailedDeployment, keepsRestrictions: boolean): readonly string[] {
  const { deployment, cause, releases } = failed;
  if (!releases?.running) return withoutReleases(deployment);
  const left = isFullyUndone(deployment) ? undefined : { release: deployment.release, service: cause.failure.service };
  return runningLines(releases.running.entries, left, (version) => {
    if (!wayBack(failed)?.isRunning)
      return [`${keepsRestrictions ? "Apart from that, all" : "All"} services run ${version}.`];
    return [
      `All services still run the tasks of ${version}.`,
      "However, the service definitions that the cluster stores may already be those of the failed release.",
    ];
  });
}

/**
 * Says which release each service runs.
 * @param failed the release that was not rolled back, and the service that has made it fail, which may be empty
 * @param allRun words the case that all services run one version
 */
export function runningLines(
  entries: readonly RunningReleases_Entry[],
  failed?: { readonly release: number | undefined; readonly service: string },
  allRun = (version: string): readonly string[] => [`All services run ${version}.`],
): readonly string[] {
  if (entries.length === 0) return ["The stack has no services."];
  const isNew = (number: number): boolean => number > 0 && number === failed?.release;
  // A job that has failed, or a server that nobody can reach, does not count as down.
  const isPlain = ({ service, numbers, isDown }: RunningReleases_Entry): boolean =>
    numbers.length === 1 && !isDown && !(service === failed?.service && isNew(numbers[0]!));
  const byRelease = [...Map.groupBy(entries.filter(isPlain), ({ numbers }) => numbers[0]!)].sort(([a], [b]) => a - b);
  const versionText = (number: number): string => `${isNew(number) ? "the new " : ""}${releasesText([number])}`;
  if (byRelease.length === 1 && entries.every(isPlain)) return allRun(versionText(byRelease[0]![0]));
  return [
    ...byRelease.map(([number, alike]) => {
      const names = firstFew(alike.map(({ service }) => service).sort(), MAX_NAMED_SERVICES);
      return `The ${alike.length > 1 ? `services ${names} run` : `service ${names} runs`} ${versionText(number)}.`;
    }),
    ...entries
      .filter((one) => !isPlain(one))
      .map(({ service, numbers, isDown }) => {
        const releases = releasesText(numbers);
        if (isDown) return `The service ${service} has the settings of ${releases}, but no running task.`;
        return `The service ${service} ${numbers.length === 1 ? "is left at the failed" : "runs a mix of"} ${releases}.`;
      }),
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
function withoutReleases({ state, stack }: Deployment): readonly string[] {
  return state === State.ROLLED_BACK ? [] : [`The changes made so far are kept: see "tsctl stack ps ${stack}".`];
}

/** Returns the release to which the user may roll back, and whether all tasks are those of that release already. */
function wayBack({ deployment, releases }: FailedDeployment): { release: number; isRunning: boolean } | undefined {
  const { state, kept, restores, failure } = deployment;
  const release = lastWorking(releases?.releases ?? []);
  // A migration that stays is no reason, since no rollback undoes it.
  if (release === undefined || (state === State.ROLLED_BACK && !kept) || restores || failure!.isOld) return undefined;
  // Tasks can all be at the earlier release while their services store the settings of the failed one.
  const isRunning =
    releases?.running?.entries.every(({ numbers }) => numbers.length === 1 && numbers[0] === release) === true;
  return isRunning && hasUndoFailedMidway(deployment) ? undefined : { release, isRunning };
}

function hintsOf(failed: FailedDeployment): DetailedError["hints"] {
  const { deployment, cause, hasTask } = failed;
  const { stack, failure } = deployment;
  const back = wayBack(failed);
  const hints: (Hint | false)[] = [
    hasTask && cause.log.length > 0 && ["To see the whole log", `tsctl service logs ${cause.task!.id}`],
    failure!.isOld && ["To try it again", `tsctl service update --force ${failure!.service}`],
    !isFullyUndone(deployment) && ["To see what is wrong", `tsctl why ${stack}`],
    back !== undefined && [
      `To ${back.isRunning ? "reset the service definitions" : "return"} to release ${back.release}`,
      `tsctl stack rollback --to ${back.release} ${stack}`,
    ],
  ];
  return hints.filter((hint) => hint !== false);
}
