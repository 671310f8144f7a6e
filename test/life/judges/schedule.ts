/** Judges what is scheduled, by the times at which it has happened. This module is pure. */
import { clock, type Fault, overlap, type Span } from "../record.js";

const MINUTE_MS = 60_000;

/**
 * Describes the whole minutes of a life in which a job had no run, or several. A power loss may delay or repeat a run, also into the following minute. A
 * drain may repeat the run that it interrupts.
 */
export function wrongMinutes(
  startsMs: readonly number[],
  life: Span,
  { powerLosses, drains }: Readonly<Record<"powerLosses" | "drains", readonly Span[]>>,
): readonly string[] {
  const wrong: string[] = [];
  for (let minute = Math.ceil(life.fromMs / MINUTE_MS); (minute + 1) * MINUTE_MS <= life.toMs; minute++) {
    const fromMs = minute * MINUTE_MS;
    if (powerLosses.some((loss) => overlap(loss, { fromMs: fromMs - MINUTE_MS, toMs: fromMs + MINUTE_MS }))) continue;
    // A run that has got no answer writes its time again.
    const runs = new Set(startsMs.filter((ms) => Math.floor(ms / MINUTE_MS) === minute)).size;
    const isRepeated = runs === 2 && drains.some((drain) => overlap(drain, { fromMs, toMs: fromMs + MINUTE_MS }));
    if (runs !== 1 && !isRepeated) wrong.push(`${clock(fromMs)}: ${runs} runs`);
  }
  return wrong;
}

/**
 * Returns a fault for each scheduled time that was not followed by a backup within a minute. A dump fails if the database changes its primary just then, and
 * is repeated a minute later.
 */
export function lateBackups(
  volume: string,
  timesMs: readonly number[],
  life: Span,
  intervalMs: number,
): readonly Fault[] {
  const late: Fault[] = [];
  for (let fromMs = Math.ceil(life.fromMs / intervalMs) * intervalMs; fromMs < life.toMs; fromMs += intervalMs) {
    const toMs = timesMs.find((ms) => ms >= fromMs) ?? life.toMs;
    if (toMs - fromMs > MINUTE_MS)
      late.push({ what: "a late backup", subjects: [volume], fromMs, toMs, isLasting: false });
  }
  return late;
}
