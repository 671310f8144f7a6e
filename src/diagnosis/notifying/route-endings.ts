/** Decides when a sent problem with route checks or HTTP requests has ended, and words that. This module is pure. */

import { passes } from "../../model/ingress/check-results.js";
import { hasHostlessCheck } from "../../model/ingress/http-routes.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { answersOf } from "../ingress/check-answers.js";
import { backendOf, MANY } from "../ingress/failing-requests.js";
import { routesOf, usesTasks } from "../ingress/routes.js";
import type { Problem, ProblemKind } from "../problem.js";
import { groupId } from "./problem-id.js";

/** A problem that was sent, with the id that it had. */
export interface SentProblem extends Pick<Problem, "subject" | "failedCheck" | "awaitedSuccesses"> {
  readonly id: string;
  readonly kind?: ProblemKind;
}

const UNROUTED = "no route passes requests to it any more";
/** Without enough successes, which may all be a monitor's, a problem ends after this long without failures. */
const UNPROVEN_MS = 3_600_000;

/** Whether the end still lacks a success as proof: failures also stop when visitors give up or a task is replaced. */
export function awaitsAnswer(snapshot: ClusterSnapshot, sent: SentProblem): boolean {
  const { id, kind, subject, failedCheck } = sent;
  if (kind !== "route-traffic" && id !== groupId(subject, "tasks")) return false;
  const answers = answersOf(snapshot, subject.id);
  const open = answers.filter(({ result }) => !passes(result));
  if (open.some(({ hasWorked }) => hasWorked)) return true;
  // A label may have moved the check to a path that fails too.
  if (failedCheck) return open.length > 0 && open.length === answers.length;
  if (kind !== "route-traffic") return false;
  const { failures, lastMinute, lastMinuteOutcomes } = backendOf(snapshot, subject.id) ?? {};
  const { requests = 0, serverErrors = 0 } = lastMinute ?? {};
  const stillFails = Boolean(lastMinuteOutcomes?.frontPageFailures) || serverErrors > MANY.part * requests;
  return failures !== undefined || (stillFails && unprovenMs(snapshot, sent) > 0);
}

/** Returns for how much longer a problem has to be gone, because too few requests succeed to show its end. */
export function unprovenMs(snapshot: ClusterSnapshot, { subject, awaitedSuccesses = 0 }: SentProblem): number {
  const successes = backendOf(snapshot, subject.id)?.lastMinuteOutcomes?.successes ?? 0;
  return successes < awaitedSuccesses && getsRequests(snapshot, subject.id) ? UNPROVEN_MS : 0;
}

export function trafficEnding(snapshot: ClusterSnapshot, sent: SentProblem): string {
  if (!getsRequests(snapshot, sent.subject.id)) return UNROUTED;
  return unprovenMs(snapshot, sent) > 0
    ? "hardly any request has failed for an hour, but there are too few requests to be sure that the service works again"
    : "its requests no longer fail";
}

export function checkEnding(snapshot: ClusterSnapshot, { subject }: SentProblem): string {
  const passing = answersOf(snapshot, subject.id).filter(({ result }) => passes(result));
  const urls = new Set(passing.map(({ result }) => result.url));
  if (urls.size > 0) return `its route check passes at ${[...urls].join(", ")}`;
  const isHostless = hasHostlessCheck(snapshot.services.get(subject.id)?.spec?.annotations?.labels);
  return isHostless || getsRequests(snapshot, subject.id)
    ? "its tasks no longer have a route check, so it is unknown whether they still fail"
    : UNROUTED;
}

function getsRequests(snapshot: ClusterSnapshot, serviceId: string): boolean {
  return (routesOf(snapshot).byService.get(serviceId) ?? [])
    .flatMap(({ shares }) => shares)
    .filter(({ service, weight }) => service.id === serviceId && weight > 0)
    .some((share) => share.backend && (usesTasks(share) ? share.backend.activeTasks > 0 : share.rules?.upstream));
}
