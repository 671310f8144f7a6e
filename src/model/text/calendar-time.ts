/** Reads a date with a time of day that a user has written. */

/**
 * Parses `2026-01-31T12:00`, with optional seconds and zone; without a zone it is local.
 * @returns NaN also for a day that its month lacks, which Date.parse moves into the next month
 */
export function calendarTimeMs(text: string): number {
  const day = text.slice(0, "2026-01-31".length);
  const dayMs = Date.parse(`${day}T00:00Z`);
  return !Number.isNaN(dayMs) && new Date(dayMs).toISOString().startsWith(day) ? Date.parse(text) : Number.NaN;
}
