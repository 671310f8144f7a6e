/** Decides what a route check takes over from earlier tasks, and from before its route changed. This module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Baseline_Route } from "../../api/generated/tswarm/v1/deployments.js";
import { type CheckRequest, CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import { timestampMs } from "../../api/time.js";
import { awaitsFirstPass, checkResults, fails, passes, storedResults } from "./check-results.js";

type Check = Pick<CheckRequest, "route" | "port" | "url" | "isCustom" | "isStrict">;

/** Finds the same check among other results. An update may rename a route, or give it another port. */
export function resultOf(check: Check, results: readonly CheckResult[] = []): CheckResult | undefined {
  return results.find(({ route }) => route === check.route) ?? results.find(({ port }) => port === check.port);
}

/** Returns the result with which a task's check begins, given those that the same task had before. */
export function continuedResult(check: Check, known: readonly CheckResult[]): CheckResult {
  const before = resultOf(check, known);
  const demands = before && !before.hasPassed && { isRequired: before.isRequired, mustPassFirst: before.mustPassFirst };
  const kept = before && hasSamePath(before, check) ? before : demands;
  return CheckResult.fromPartial({ ...kept, ...check, isStrict: check.isStrict });
}

/**
 * Returns the result with which a new task begins.
 * @param others the other tasks of its service
 * @param baseline what the check got before the running deployment, which counts for more than what it gets meanwhile
 * @param isBetweenTasks whether the task is part of an update, an undo or a move, and no restart after a crash
 */
export function inheritedResult(
  check: Check,
  task: Task,
  others: readonly Task[],
  baseline?: Pick<Baseline_Route, "works" | "goodStatus">,
  isBetweenTasks = false,
): CheckResult {
  const earlier = others
    .toSorted((a, b) => timestampMs(b.meta?.createdAt) - timestampMs(a.meta?.createdAt))
    .flatMap((other) => {
      const result = resultOf(check, storedResults(other));
      return result ? { other, result } : [];
    });
  const running = earlier.filter(({ other }) => checkResults(other).length > 0);
  // A version that has never answered, and a restart of one that has yet to pass, leave the requirement as it was.
  const hasWorked = (running.length > 0 ? running : earlier.slice(0, 1)).some(({ other, result }) => {
    const isRetry = other.specVersion?.index === task.specVersion?.index && !result.hasPassed;
    return passes(result) || (result.isRequired && (!fails(result) || isRetry));
  });
  // A rollback lowers the version, and may return to one that never had the page.
  const good = earlier.find(
    ({ other, result }) =>
      result.goodStatus !== 0 && hasSamePath(result, check) && specVersionOf(other) <= specVersionOf(task),
  );
  const isRequired = baseline ? baseline.works || running.some(({ result }) => passes(result)) : hasWorked;
  const isUnproven = isBetweenTasks || earlier.slice(0, 1).some(({ result }) => awaitsFirstPass(result));
  const mustPassFirst = (isRequired && isUnproven) || undefined;
  const goodStatus = baseline?.goodStatus || good?.result.goodStatus;
  return CheckResult.fromPartial({ ...check, isRequired, mustPassFirst, goodStatus });
}

export function specVersionOf({ specVersion }: Task): number {
  return specVersion?.index ?? 0;
}

/** Another host name is no excuse: an application that does not know it fails for its visitors. */
export function hasSamePath(a: Pick<Check, "url">, b: Pick<Check, "url">): boolean {
  const pathOf = ({ url }: Pick<Check, "url">): string => url.replace(/^\w+:\/\/[^/]*/, "");
  return pathOf(a) === pathOf(b);
}
