/**
 * Reads how long an update may go without progress from the service's label "tswarm.update.progress-deadline". The label holds a duration such
 * as "90s" or "1h30m"; "0" means forever.
 */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PROGRESS_DEADLINE_LABEL } from "../labels/spec-labels.js";
import { LIMITS } from "../verdict/limits.js";

export { PROGRESS_DEADLINE_LABEL };

const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };
const DURATION = /^(?:\d+(?:\.\d+)?(?:ms|s|m|h))+$/;
/** Deadlines of more than a year count as infinite, because nobody waits that long for an update. */
const MAX_MS = 365 * 86_400_000;

/**
 * Parses the value of the progress deadline label.
 * @returns the deadline in milliseconds, infinite for "0"; undefined when the text is not a duration
 */
export function parseProgressDeadline(text: string): number | undefined {
  if (/^0(?:ms|s|m|h)?$/.test(text)) return Number.POSITIVE_INFINITY;
  if (!DURATION.test(text)) return undefined;
  let ms = 0;
  for (const [, amount, unit] of text.matchAll(/(\d+(?:\.\d+)?)(ms|s|m|h)/g)) ms += Number(amount) * UNITS_MS[unit!]!;
  return ms > MAX_MS || ms === 0 ? Number.POSITIVE_INFINITY : ms;
}

/** The service's progress deadline in milliseconds. A label that cannot be parsed is ignored. */
export function progressDeadlineMs({ spec }: Service): number {
  const text = spec?.annotations?.labels[PROGRESS_DEADLINE_LABEL];
  return (text === undefined ? undefined : parseProgressDeadline(text)) ?? LIMITS.progressMs;
}

/** Formats a deadline as people write it, such as "10m" or "1h30m". */
export function deadlineText(ms: number): string {
  const seconds = ms / 1000;
  const hours = Math.floor(seconds / 3600);
  const minutes = Math.floor((seconds % 3600) / 60);
  const rest = Math.round((seconds % 60) * 1000) / 1000;
  return `${hours ? `${hours}h` : ""}${minutes ? `${minutes}m` : ""}${rest || seconds < 1 ? `${rest}s` : ""}`;
}
