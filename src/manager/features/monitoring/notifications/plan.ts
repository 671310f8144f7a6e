/** Decides which problems have lasted long enough to be sent, and which have ended. This module is pure. */
import type { ProblemEnding } from "../../../../diagnosis/notifying/endings.js";
import type { Subject, WordedProblem } from "../../../../diagnosis/problem.js";

/** One thing that can be wrong with one object. The problems that show it may come and go under different keys while it lasts. */
export interface Condition {
  readonly id: string;
  /** The id under which it may have been sent: see `Problem.formerKey`. */
  readonly formerId?: string | undefined;
  readonly subject: Subject;
  /** A lasting change of the state is worth another message. */
  readonly state: string;
  /** When this changes before the condition was sent, its time begins again. */
  readonly attempt?: string | undefined;
  /** For how long it had lasted when it was first seen. */
  readonly ageMs: number;
  /** An event is sent once, and its end is not. */
  readonly isEvent: boolean;
  /** How many things the subject's node could not check. */
  readonly unchecked: number;
  readonly isSilenced: boolean;
  readonly problem: WordedProblem;
}

/** A condition that was sent, and has not ended. */
export interface Alert
  extends Pick<Condition, "id" | "subject" | "state" | "isEvent" | "unchecked">,
    Pick<WordedProblem, "severity" | "summary" | "returnsWithinMs" | "failedCheck" | "awaitedSuccesses"> {
  readonly sinceMs: number;
  /** An alert that 0.3.0 has stored has none. */
  readonly kind?: WordedProblem["kind"];
  /** The id under which it was sent, if that was another. */
  readonly sentAs?: string | undefined;
  /** When it was last sent. An alert that 0.3.0 has stored has none, and gets the time of the next check. */
  readonly sentMs?: number;
  /** Whether it was an error before it became a warning. */
  readonly wasError?: boolean;
  /** Whether it has been silenced since it was last sent. */
  readonly isSilenced?: boolean;
}

export interface Observation {
  /** The worst first. Of several with one id, the first decides the state. */
  readonly conditions: readonly Condition[];
  /** Whether an alert could not be seen now even if it lasted. */
  isHidden(alert: Alert): boolean;
  /** For how much longer an alert has to be gone, because little shows its end. */
  unprovenMs?(alert: Alert): number;
  endingOf(alert: Alert): ProblemEnding;
}

/** A difference between what is seen and what was sent. */
interface Change {
  readonly to: string;
  /** It is negative while the return of a problem is awaited. */
  readonly lastedMs: number;
  readonly absentMs: number;
  /** Its time counts, but it is not sent. */
  readonly isSilenced: boolean;
}

export interface AlertState {
  readonly alerts: readonly Alert[];
  /** By the ids of their conditions. They are kept in memory only. */
  readonly changes: ReadonlyMap<string, Change>;
}

export interface AlertPlan extends AlertState {
  readonly begun: readonly Condition[];
  /** The warnings that have become errors in the same state. That is news only where warnings are not sent. */
  readonly raised: readonly Condition[];
  /** The errors of yesterday, and what has outlasted a silence. */
  readonly repeated: readonly Condition[];
  readonly ended: readonly (Alert & ProblemEnding & { readonly untilMs: number })[];
}

/** How long a problem has to be seen before it is sent, and to be gone before its end is. */
const LASTING_MS = 60_000;
/** How long a change that is due waits for others, so that they share a message. */
const BATCH_MS = 10_000;
/** An error is repeated after a day. Those that are nearly due share that message. */
const REPEAT_MS = { due: 24 * 3_600_000, nearly: 23 * 3_600_000 };
/** All alerts are one record. Warnings cannot take the room of errors. */
const MAX_ALERTS = { warning: 400, error: 800 };

/** @param elapsedMs since the last observation @returns the same array of alerts if nothing has to be stored */
export function planAlerts(stored: AlertState, observation: Observation, nowMs: number, elapsedMs: number): AlertPlan {
  const before = { ...stored, alerts: underPresentIds(stored.alerts, observation.conditions) };
  const seen = new Map<string, Condition>();
  const audible = observation.conditions.filter(({ isSilenced }) => !isSilenced);
  for (const one of [...audible, ...observation.conditions]) if (!seen.has(one.id)) seen.set(one.id, one);
  const alerts = new Map(before.alerts.map((alert) => [alert.id, alert]));
  const changes = new Map<string, Change>();
  const delayMs = (alert: Alert): number => (alert.returnsWithinMs ?? 0) + (observation.unprovenMs?.(alert) ?? 0);
  let count = alerts.size;
  for (const id of new Set([...seen.keys(), ...alerts.keys(), ...before.changes.keys()])) {
    const alert = alerts.get(id);
    const condition = seen.get(id);
    if (alert && (condition ? isAsSent(condition, alert) : observation.isHidden(alert))) continue;
    if (!alert && condition && count++ >= MAX_ALERTS[condition.problem.severity]) continue;
    const change = nextChange(before.changes.get(id), alert, condition, elapsedMs, alert ? delayMs(alert) : 0);
    if (change) changes.set(id, change);
  }
  const due = dueChanges(changes);
  const repeats = dueRepeats(
    before.alerts.filter(({ id }) => !changes.has(id)),
    seen,
    nowMs,
  );
  const raised = new Set(
    [...due.keys()].filter((id) => alerts.has(id) && alerts.get(id)!.state === seen.get(id)?.state),
  );
  for (const alert of before.alerts) {
    const { id, sentMs = nowMs } = alert;
    if (repeats.has(id)) alerts.set(id, { ...alert, sentMs: nowMs, isSilenced: false });
    else if (seen.get(id)?.isSilenced && !alert.isSilenced) alerts.set(id, { ...alert, sentMs, isSilenced: true });
    else if (alert.sentMs === undefined) alerts.set(id, { ...alert, sentMs });
  }
  for (const [id, { lastedMs }] of due) {
    const condition = seen.get(id);
    if (condition) alerts.set(id, alertOf(condition, alerts.get(id), nowMs - lastedMs, nowMs));
    else alerts.delete(id);
    changes.delete(id);
  }
  const isSame = due.size === 0 && before.alerts.every((alert) => alerts.get(alert.id) === alert);
  return {
    alerts: isSame ? before.alerts : [...alerts.values()],
    changes,
    begun: audible.filter(({ id }) => due.has(id) && !raised.has(id)),
    raised: audible.filter(({ id }) => raised.has(id)),
    repeated: audible.filter(({ id }) => repeats.has(id)),
    ended: before.alerts
      .filter(({ id, isEvent }) => !alerts.has(id) && !isEvent)
      .map((alert) => ({
        ...alert,
        ...observation.endingOf(alert),
        untilMs: nowMs - due.get(alert.id)!.lastedMs - delayMs(alert),
      })),
  };
}

function isAsSent({ state, problem }: Condition, alert: Alert): boolean {
  return state === alert.state && (problem.severity === "warning" || alert.severity === "error");
}

/** Returns the ids of the alerts that are sent again although nothing has changed. */
function dueRepeats(
  alerts: readonly Alert[],
  seen: ReadonlyMap<string, Condition>,
  nowMs: number,
): ReadonlySet<string> {
  const lasting = alerts.filter(({ id, isEvent }) => !isEvent && seen.get(id)?.isSilenced === false);
  const errorsOlderThan = (ageMs: number) =>
    lasting.filter(({ id, sentMs = nowMs }) => seen.get(id)!.problem.severity === "error" && nowMs - sentMs >= ageMs);
  const daily = errorsOlderThan(REPEAT_MS.due).length > 0 ? errorsOlderThan(REPEAT_MS.nearly) : [];
  return new Set([...daily, ...lasting.filter(({ isSilenced }) => isSilenced)].map(({ id }) => id));
}

/** Keeps an upgrade from sending a problem again. @returns the same array if no alert has a former id */
function underPresentIds(alerts: readonly Alert[], conditions: readonly Condition[]): readonly Alert[] {
  const byFormerId = Map.groupBy(conditions, ({ formerId }) => formerId);
  if (!alerts.some(({ id }) => byFormerId.has(id))) return alerts;
  return alerts.flatMap(
    (alert) =>
      byFormerId.get(alert.id)?.map(({ id, isEvent }) => ({ ...alert, id, isEvent, sentAs: alert.id })) ?? alert,
  );
}

/** The times for which a new condition is seen add up, so that one that flickers is sent too. Any other change has to last without a break. */
function nextChange(
  last: Change | undefined,
  alert: Alert | undefined,
  condition: Condition | undefined,
  elapsedMs: number,
  endDelayMs: number,
): Change | undefined {
  if (!alert && !condition) {
    const absentMs = last!.absentMs + Math.max(1, elapsedMs);
    return absentMs < LASTING_MS ? { ...last!, absentMs } : undefined;
  }
  const to = alert ? (condition?.state ?? `ended ${endDelayMs}`) : `begun ${condition!.attempt ?? ""}`;
  const startMs = !alert ? condition!.ageMs : condition ? 0 : -endDelayMs;
  const lastedMs = last?.to === to ? last.lastedMs + elapsedMs : startMs;
  return { to, lastedMs, absentMs: 0, isSilenced: condition?.isSilenced ?? false };
}

function dueChanges(changes: ReadonlyMap<string, Change>): ReadonlyMap<string, Change> {
  const lasting = (leastMs: number) =>
    [...changes].filter(([, one]) => one.absentMs === 0 && !one.isSilenced && one.lastedMs >= leastMs);
  const due = lasting(LASTING_MS);
  const waits = lasting(LASTING_MS - BATCH_MS).length > due.length && lasting(LASTING_MS + BATCH_MS).length === 0;
  return new Map(waits ? [] : due);
}

function alertOf(condition: Condition, last: Alert | undefined, seenMs: number, sentMs: number): Alert {
  const { id, subject, state, isEvent, unchecked, problem } = condition;
  const { kind, severity, returnsWithinMs, failedCheck, awaitedSuccesses } = problem;
  const end = { returnsWithinMs, failedCheck, awaitedSuccesses };
  const past = { sinceMs: last?.sinceMs ?? seenMs, sentMs, wasError: last !== undefined && hasBeenError(last) };
  const summary = subject.id === problem.subject.id ? problem.summary : `it was part of "${problem.summary}"`;
  return { id, subject, state, isEvent, unchecked, kind, severity, summary, ...end, ...past };
}

/** Whether the targets that get only errors know of an alert. */
export function hasBeenError({ severity, wasError = false }: Alert): boolean {
  return wasError || severity === "error";
}
