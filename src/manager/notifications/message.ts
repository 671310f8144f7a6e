/** Builds the messages of the queues, and writes them as text. This module is pure. */
import { utcText } from "../../api/time.js";
import { getOrAdd } from "../../async/get-or-add.js";
import type { Problem } from "../../client/diagnosis/problem.js";
import { counted } from "../../model/text/format.js";
import type { AlertPlan } from "./plan.js";

/** Webhooks get these keys, which are documented and must not change. */
export interface Entry extends Pick<Problem, "severity" | "subject" | "summary" | "cause" | "command"> {
  /** A problem that an earlier release has sent is resolved without it. */
  readonly kind?: Problem["kind"] | undefined;
  readonly status: "firing" | "resolved";
  /** The conditions that it is about; each appears again when it is resolved. */
  readonly ids: readonly string[];
  readonly since: string;
}

export interface Message {
  readonly id: string;
  readonly timeMs: number;
  /** None in a test message. */
  readonly entries: readonly Entry[];
  /** The number of entries beyond the limit. */
  readonly omitted: number;
}

const MAX_ENTRIES = 30;
/** A message that is delivered later than this says when it was written. */
const LATE_MS = 60_000;
/** The room for the last line of a text that is cut. */
const RESERVED_BYTES = 50;

/** @returns undefined when there is nothing to tell this target, which needs no message about its own failure */
export function messageOf(
  { begun, ended, alerts }: Omit<AlertPlan, "changes">,
  target: string,
  about: Pick<Message, "id" | "timeMs">,
): Message | undefined {
  const idsOf = new Map<Problem, string[]>();
  for (const { problem, id } of begun) getOrAdd(idsOf, problem, () => []).push(id);
  const sinceOf = new Map([...alerts, ...ended].map(({ id, sinceMs }) => [id, sinceMs]));
  const entry = (status: Entry["status"], ids: string[], texts: Omit<Entry, "status" | "ids" | "since">): Entry => {
    const { kind, severity, subject, summary, cause, command } = texts;
    const since = new Date(sinceOf.get(ids[0]!)!).toISOString();
    return { status, ids, kind, severity, subject, summary, cause, command, since };
  };
  const entries = [
    ...[...idsOf].map(([problem, ids]) => entry("firing", ids, problem)),
    ...ended.map((alert) => ({
      ...entry("resolved", [alert.id], { ...alert, cause: "", command: "" }),
      ids: [alert.sentAs ?? alert.id],
    })),
  ].filter(({ ids }) => ids[0] !== `notify/${target}`);
  if (entries.length === 0) return undefined;
  return { ...about, entries: entries.slice(0, MAX_ENTRIES), omitted: Math.max(0, entries.length - MAX_ENTRIES) };
}

/** Returns the first line of a message. It names the worst problem. */
export function titleOf({ entries: [first, ...rest], omitted }: Message, clusterName: string): string {
  const more = rest.length > 0 ? ` (and ${rest.length + omitted} more)` : "";
  return `${clusterName && `[${clusterName}] `}${first ? headingOf(first) : "Test message from tswarm"}${more}`;
}

/** Returns the lines below the title, with as many whole entries as fit. */
export function bodyOf({ entries, omitted, timeMs }: Message, nowMs: number, maxBytes: number): string {
  if (entries.length === 0) return "Problems that last for a minute will be sent here.";
  const late = nowMs - timeMs > LATE_MS ? [`This message was delayed. It is from ${utcText(timeMs)}.`] : [];
  const parts: string[] = [];
  for (const entry of entries) {
    const { status, cause, command, since } = entry;
    const details =
      status === "firing" ? `Cause: ${cause}\nNext step: ${command}` : `It began at ${utcText(Date.parse(since))}.`;
    const part = parts.length === 0 ? details : `${headingOf(entry)}\n${details}`;
    if (Buffer.byteLength([...parts, part, ...late].join("\n\n")) > maxBytes - RESERVED_BYTES) break;
    parts.push(part);
  }
  const left = entries.length - parts.length + omitted;
  if (left > 0) parts.push(`${counted(left, "problem")} not shown here: run tsctl why`);
  return [...parts, ...late].join("\n\n");
}

function headingOf({ status, severity, subject, summary }: Entry): string {
  const label = status === "resolved" ? "Resolved" : severity === "error" ? "Error" : "Warning";
  return `${label}: ${subject.kind === "cluster" ? "" : `${subject.kind} ${subject.name}: `}${summary}`;
}
