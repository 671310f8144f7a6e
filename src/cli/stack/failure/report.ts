/** Words the end of a failed deployment: what has failed, why, what runs now, and what helps. This module is pure. */
import { type Deployment, Deployment_State as State } from "../../../api/generated/tswarm/v1/deployments.js";
import type { ListReleasesResponse, RunningReleases_Entry } from "../../../api/generated/tswarm/v1/releases.js";
import { groupBy } from "../../../async/get-or-add.js";
import { FORBIDDEN } from "../../../model/ingress/check-results.js";
import { routeLabel } from "../../../model/ingress/http-routes.js";
import { lastWorking } from "../../../model/stacks/releases.js";
import { NO_CONNECTIONS } from "../../../model/status/update-report.js";
import { withArticle } from "../../../model/status/update-wording.js";
import { firstFew } from "../../../model/text/format.js";
import { clausesOf } from "../../../model/text/message-parts.js";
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
  const { deployment, cause, releases, notes } = failed;
  const { stack, state, undoFailure, undoNotes } = deployment;
  const log = logLines(cause.place, cause.log);
  const outcome = [
    ...(undoFailure ? [`what stopped the automatic rollback: ${withArticle(shownFailure(undoFailure))}`] : []),
    ...(state === State.ROLLED_BACK ? undoNotes : []),
    ...notes,
  ];
  const left = state === State.ROLLED_BACK ? undefined : deployment.release;
  const running = releases?.running ? runningLines(stack, releases.running.entries, left) : withoutReleases(deployment);
  const causes = causeLines(deployment, cause).map(failureSentence);
  const details = [...causes, ...log, ...outcome.flatMap(clausesOf).map(failureSentence), ...running];
  if (deployment.release === 1 && state !== State.ROLLED_BACK)
    details.push("There is no earlier release to return to.");
  return new DetailedError(headline(deployment), details, hintsOf(failed));
}

function headline({ stack, release, restores, state, kept, undoFailure }: Deployment): string {
  const what = restores
    ? `the rollback of ${stack} to release ${restores}`
    : release
      ? `release ${release} of ${stack}`
      : `the deployment of ${stack}`;
  if (state === State.ROLLED_BACK) return `${what} failed, and was ${kept ? "partly " : ""}rolled back`;
  return `${what} failed${undoFailure ? ", and was not rolled back" : ""}`;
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
        ? [`if that answer is intended, set the label ${routeLabel(name, "check")} to another path, or to none`]
        : []),
    ];
  }
  return causeClausesOf(cause, state === State.ROLLED_BACK);
}

/** Says which release each service runs. @param failed the release that has failed, and was not rolled back */
export function runningLines(
  stack: string,
  entries: readonly RunningReleases_Entry[],
  failed?: number,
): readonly string[] {
  if (entries.length === 0) return ["The stack has no services."];
  const nameOf = ({ service }: RunningReleases_Entry): string => service.replace(`${stack}_`, "");
  const isPlain = ({ numbers, isDown }: RunningReleases_Entry): boolean => numbers.length === 1 && !isDown;
  const byRelease = [...groupBy(entries.filter(isPlain), ({ numbers }) => numbers[0]!)].sort(([a], [b]) => a - b);
  // A job that has failed, or a server that nobody can reach, does not count as down.
  const stateText = (number: number, isOne: boolean): string => {
    const verb = failed && number === failed ? `${isOne ? "is" : "are"} left at the failed` : isOne ? "runs" : "run";
    return `${verb} ${releasesText([number])}`;
  };
  if (byRelease.length === 1 && entries.every(isPlain)) return [`All services ${stateText(byRelease[0]![0], false)}.`];
  return [
    ...byRelease.map(([number, alike]) => {
      const names = firstFew(alike.map(nameOf).sort(), MAX_NAMED_SERVICES);
      return `The service${alike.length > 1 ? "s" : ""} ${names} ${stateText(number, alike.length === 1)}.`;
    }),
    ...entries
      .filter((one) => !isPlain(one))
      .map((one) =>
        one.isDown
          ? `The service ${nameOf(one)} has the settings of ${releasesText(one.numbers)}, but no running task.`
          : `The service ${nameOf(one)} runs a mix of ${releasesText(one.numbers)}.`,
      ),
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

function hintsOf({ deployment, cause, releases, hasTask }: FailedDeployment): DetailedError["hints"] {
  const { stack, state, kept, restores, failure } = deployment;
  const earlier = lastWorking(releases?.releases ?? []);
  const isBack = state === State.ROLLED_BACK && !kept;
  const hints: (readonly [string, string] | false)[] = [
    hasTask && cause.log.length > 0 && ["To see the whole log", `tsctl service logs ${cause.task!.id}`],
    failure!.isOld && ["To try it again", `tsctl service update --force ${failure!.service}`],
    !isBack && ["To see what is wrong", `tsctl why ${stack}`],
    !isBack &&
      !restores &&
      !failure!.isOld &&
      earlier !== undefined && [`To return to release ${earlier}`, `tsctl stack rollback --to ${earlier} ${stack}`],
  ];
  return hints.filter((hint) => hint !== false);
}
