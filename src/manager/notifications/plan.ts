/** Decides which problems have lasted long enough to be sent, and which have ended. This module is pure. */
import { groupBy } from "../../async/get-or-add.js";
import type { Problem, Subject } from "../../client/diagnosis/problem.js";

/** One thing that can be wrong with one object. The problems that show it may come and go under different keys while it lasts. */
export interface Condition {
  readonly id: string;
  /** The id under which an earlier release may have sent it. */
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
  readonly problem: Problem;
}

/** A condition that was sent, and has not ended. */
export interface Alert
  extends Pick<Condition, "id" | "subject" | "state" | "isEvent" | "unchecked">,
    Pick<Problem, "severity" | "summary"> {
  readonly sinceMs: number;
  /** Earlier releases have not stored it. */
  readonly kind?: Problem["kind"];
  /** The id in the message of an earlier release, if that was another. */
  readonly sentAs?: string | undefined;
}

export interface Observation {
  /** The worst first. Of several with one id, the first decides the state. */
  readonly conditions: readonly Condition[];
  /** Whether an alert could not be seen now even if it lasted. */
  isHidden(alert: Alert): boolean;
}

/** A difference between what is seen and what was sent. */
interface Change {
  readonly to: string;
  readonly lastedMs: number;
  readonly absentMs: number;
}

export interface AlertState {
  readonly alerts: readonly Alert[];
  /** By the ids of their conditions. They are kept in memory only. */
  readonly changes: ReadonlyMap<string, Change>;
}

export interface AlertPlan extends AlertState {
  readonly begun: readonly Condition[];
  readonly ended: readonly Alert[];
}

/** How long a problem has to be seen before it is sent, and to be gone before its end is. */
const LASTING_MS = 60_000;
/** How long a change that is due waits for others, so that they share a message. */
const BATCH_MS = 10_000;
/** All alerts are one record. Warnings cannot take the room of errors. */
const MAX_ALERTS = { warning: 400, error: 800 };

/** @param elapsedMs since the last observation @returns the same array of alerts if nothing has to be stored */
export function planAlerts(stored: AlertState, observation: Observation, nowMs: number, elapsedMs: number): AlertPlan {
  const before = { ...stored, alerts: underPresentIds(stored.alerts, observation.conditions) };
  const seen = new Map<string, Condition>();
  for (const condition of observation.conditions) if (!seen.has(condition.id)) seen.set(condition.id, condition);
  const alerts = new Map(before.alerts.map((alert) => [alert.id, alert]));
  const changes = new Map<string, Change>();
  let count = alerts.size;
  for (const id of new Set([...seen.keys(), ...alerts.keys(), ...before.changes.keys()])) {
    const [alert, condition] = [alerts.get(id), seen.get(id)];
    if (alert && (condition ? condition.state === alert.state : observation.isHidden(alert))) continue;
    if (!alert && condition && count++ >= MAX_ALERTS[condition.problem.severity]) continue;
    const change = nextChange(before.changes.get(id), alert, condition, elapsedMs);
    if (change) changes.set(id, change);
  }
  const due = dueChanges(changes);
  if (due.size === 0) return { alerts: before.alerts, changes, begun: [], ended: [] };
  for (const [id, { lastedMs }] of due) {
    const condition = seen.get(id);
    if (condition) alerts.set(id, alertOf(condition, alerts.get(id)?.sinceMs ?? nowMs - lastedMs));
    else alerts.delete(id);
    changes.delete(id);
  }
  return {
    alerts: [...alerts.values()],
    changes,
    begun: observation.conditions.filter(({ id }) => due.has(id)),
    ended: before.alerts.filter(({ id, isEvent }) => !alerts.has(id) && !isEvent),
  };
}

/** Keeps an upgrade from sending a problem again. @returns the same array if no alert has a former id */
function underPresentIds(alerts: readonly Alert[], conditions: readonly Condition[]): readonly Alert[] {
  const heirs = groupBy(conditions, ({ formerId }) => formerId);
  if (!alerts.some(({ id }) => heirs.has(id))) return alerts;
  return alerts.flatMap((alert) => heirs.get(alert.id)?.map(({ id }) => ({ ...alert, id, sentAs: alert.id })) ?? alert);
}

/** The times for which a new condition is seen add up, so that one that flickers is sent too. Any other change has to last without a break. */
function nextChange(
  last: Change | undefined,
  alert: Alert | undefined,
  condition: Condition | undefined,
  elapsedMs: number,
): Change | undefined {
  if (!alert && !condition) {
    const absentMs = last!.absentMs + Math.max(1, elapsedMs);
    return absentMs < LASTING_MS ? { ...last!, absentMs } : undefined;
  }
  const to = alert ? (condition?.state ?? "ended") : `begun ${condition!.attempt ?? ""}`;
  const lastedMs = last?.to === to ? last.lastedMs + elapsedMs : alert ? 0 : condition!.ageMs;
  return { to, lastedMs, absentMs: 0 };
}

function dueChanges(changes: ReadonlyMap<string, Change>): ReadonlyMap<string, Change> {
  const lasting = (leastMs: number) => [...changes].filter(([, one]) => one.absentMs === 0 && one.lastedMs >= leastMs);
  const due = lasting(LASTING_MS);
  const waits = lasting(LASTING_MS - BATCH_MS).length > due.length && lasting(LASTING_MS + BATCH_MS).length === 0;
  return new Map(waits ? [] : due);
}

function alertOf({ id, subject, state, isEvent, unchecked, problem }: Condition, sinceMs: number): Alert {
  const summary = subject.id === problem.subject.id ? problem.summary : `it was part of "${problem.summary}"`;
  return { id, subject, state, isEvent, unchecked, kind: problem.kind, severity: problem.severity, summary, sinceMs };
}
