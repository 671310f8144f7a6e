/** Builds the messages of the queues, and writes them as text. This module is pure. */
import type { NotificationTarget } from "../../../../api/generated/tswarm/v1/notifications.js";
import { humanDuration, utcText } from "../../../../api/time.js";
import type { WordedProblem } from "../../../../diagnosis/problem.js";
import { counted } from "../../../../model/text/format.js";
import { messageParts } from "../../../../model/text/message-parts.js";
import { type AlertPlan, type Condition, hasBeenError } from "./plan.js";
import { type ReleaseNews, releaseLines, releaseTitle } from "./release-news.js";

/** Webhooks get these keys, which are documented and must not change. */
export interface Entry extends Pick<WordedProblem, "severity" | "subject" | "summary" | "cause" | "command"> {
  /** An alert that 0.3.0 has stored is resolved without it. */
  readonly kind?: WordedProblem["kind"] | undefined;
  readonly status: "firing" | "resolved";
  /** The conditions that it is about; each appears again when it is resolved. */
  readonly ids: readonly string[];
  readonly since: string;
  /** Whether it was sent before, and still lasts. */
  readonly repeated?: boolean;
  /** Only an end has these three. One that 0.3.0 has queued lacks them. */
  readonly now?: string;
  readonly removed?: boolean;
  readonly until?: string;
}

export interface Message {
  readonly id: string;
  readonly timeMs: number;
  /** None in a test message, and in that of a release. */
  readonly entries: readonly Entry[];
  /** The number of entries beyond the limit. */
  readonly omitted: number;
  readonly release?: ReleaseNews;
}

const MAX_ENTRIES = 30;
/** A message that is delivered later than this says when it was written. */
const LATE_MS = 60_000;
/** The room for the last line of a text that is cut. */
const RESERVED_BYTES = 50;

/** @returns undefined when there is nothing to tell this target, which needs no message about its own failure */
export function messageOf(
  { begun, raised, repeated, ended, alerts }: Omit<AlertPlan, "changes">,
  { name, errorsOnly }: Pick<NotificationTarget, "name" | "errorsOnly">,
  about: Pick<Message, "id" | "timeMs">,
): Message | undefined {
  const alertOf = new Map([...alerts, ...ended].map((alert) => [alert.id, alert]));
  const isWanted = ({ id }: { readonly id: string }) =>
    id !== `notify/${name}` && (!errorsOnly || hasBeenError(alertOf.get(id)!));
  const entry = (
    status: Entry["status"],
    ids: readonly string[],
    texts: Omit<Entry, "status" | "ids" | "since">,
  ): Entry => {
    const { kind, severity, subject, summary, cause, command } = texts;
    const since = new Date(alertOf.get(ids[0]!)!.sinceMs).toISOString();
    const sentIds = new Set(ids.map((id) => alertOf.get(id)!.sentAs ?? id));
    return { status, ids: [...sentIds], kind, severity, subject, summary, cause, command, since };
  };
  const firing = (conditions: readonly Condition[]): Entry[] =>
    [...Map.groupBy(conditions.filter(isWanted), ({ problem }) => problem)].map(([problem, group]) =>
      entry(
        "firing",
        group.map(({ id }) => id),
        problem,
      ),
    );
  const entries = [
    ...firing(errorsOnly ? [...raised, ...begun] : begun),
    ...firing(repeated).map((one) => ({ ...one, repeated: true })),
    ...ended.filter(isWanted).map((alert) => ({
      ...entry("resolved", [alert.id], { ...alert, cause: "", command: "" }),
      now: alert.now,
      removed: alert.isRemoved,
      until: new Date(alert.untilMs).toISOString(),
    })),
  ];
  if (entries.length === 0) return undefined;
  return { ...about, entries: entries.slice(0, MAX_ENTRIES), omitted: Math.max(0, entries.length - MAX_ENTRIES) };
}

/** Returns the first line of a message. It names the worst problem. */
export function titleOf({ entries: [first, ...rest], omitted, release }: Message, clusterName: string): string {
  const other = release ? releaseTitle(release) : "Test message from tswarm";
  const more = rest.length > 0 ? ` (and ${rest.length + omitted} more)` : "";
  return `${clusterName && `[${clusterName}] `}${first ? headingOf(first) : other}${more}`;
}

/** Returns the lines below the title, with as many whole entries as fit. */
export function bodyOf({ entries, omitted, timeMs, release }: Message, nowMs: number, maxBytes: number): string {
  const late = nowMs - timeMs > LATE_MS ? [`This message was delayed. It is from ${utcText(timeMs)}.`] : [];
  if (release) return [...releaseLines(release), ...late].join("\n");
  if (entries.length === 0) return "Problems that last for a minute will be sent here.";
  const parts: string[] = [];
  for (const entry of entries) {
    const details = detailsOf(entry);
    const part = parts.length === 0 ? details : `${headingOf(entry)}\n${details}`;
    if (Buffer.byteLength([...parts, part, ...late].join("\n\n")) > maxBytes - RESERVED_BYTES) break;
    parts.push(part);
  }
  const left = entries.length - parts.length + omitted;
  if (left > 0) parts.push(`${counted(left, "problem")} not shown here.\nNext step: tsctl why`);
  return [...parts, ...late].join("\n\n");
}

function headingOf({ status, severity, subject, summary, repeated, removed, now = summary }: Entry): string {
  const ofLasting = severity === "error" ? "Still an error" : "Still a warning";
  const ofFiring = repeated ? ofLasting : severity === "error" ? "Error" : "Warning";
  const label = status === "firing" ? ofFiring : removed ? "Removed" : "Resolved";
  return `${label}: ${subject.kind === "cluster" ? "" : `${subject.kind} ${subject.name}: `}${now}`;
}

function detailsOf({ status, summary, cause, command, since, until, repeated }: Entry): string {
  const start = utcText(Date.parse(since));
  if (status === "firing")
    return [
      ...(repeated ? [`It began at ${start}.`] : []),
      ...causeLines(cause),
      ...(command ? [`Next step: ${command}`] : []),
    ].join("\n");
  if (until === undefined) return `It began at ${start}.`;
  return `The problem lasted ${humanDuration(Date.parse(until) - Date.parse(since))}, from ${start}.\nIt was: ${summary}`;
}

/** Gives each clause a line. Receivers wrap long lines themselves. */
function causeLines(cause: string): readonly string[] {
  const { headline, details, hints } = messageParts(cause);
  const further = [...details, ...hints.map(([purpose, command]) => `${purpose}: ${command}`)];
  return [`Cause: ${further.length === 0 ? headline : headline.replace(/(?<![.?])$/, ".")}`, ...further];
}
