/** Describes where the units of `npm run all` stand. */
import { STATES, type Standing, type State } from "./plan.js";
import type { Unit } from "./units.js";

const HEADINGS: Readonly<Record<State, string>> = {
  passed: "Passed on this commit",
  earlier: "Passed only on another commit",
  failed: "Failed",
  "not run": "Not run",
  "left out": "Left out",
};

/** Returns the command that runs a unit by itself. */
export function commandOf({ script: [script, ...args], variables = {} }: Unit): string {
  const assignments = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
  return [...assignments, "npm run", script, ...(args.length > 0 ? ["--", ...args] : [])].join(" ");
}

export function minutesOf(standings: readonly Standing[]): number {
  return Math.ceil(standings.reduce((sum, one) => sum + one.expectedSeconds, 0) / 60);
}

/** @param listsAll whether every unit gets a line; otherwise those without anything to say are only counted */
export function statusOf(standings: readonly Standing[], listsAll: boolean): readonly string[] {
  return STATES.flatMap((state) => {
    const group = standings.filter((one) => one.state === state);
    if (group.length === 0) return [];
    const counts = new Map<string, number>();
    const lines: string[] = [];
    for (const standing of group) {
      const { name } = standing.unit;
      const notes = notesOf(standing);
      const commit = state === "earlier" || state === "failed" ? ` (${standing.result!.commit})` : "";
      if (listsAll || notes.length > 0) {
        lines.push(`  ${name}${commit}`, ...notes.map((note) => `      ${note}`));
      } else {
        const series = `${name.split("/")[0]}${commit}`;
        counts.set(series, (counts.get(series) ?? 0) + 1);
      }
    }
    return [
      `${HEADINGS[state]}: ${group.length} of ${standings.length}`,
      ...[...counts].map(([series, count]) => `  ${count} of ${series}`),
      ...lines,
    ];
  });
}

function notesOf({ unit, result, isFlaky }: Standing): readonly string[] {
  if (unit.leftOut) return [unit.leftOut, commandOf(unit)];
  if (!result) return [];
  return [
    ...(result.failure ? [result.failure, commandOf(unit), result.log] : []),
    ...(isFlaky ? ["it has both failed and passed on this commit"] : []),
    ...result.skipped.map((title) => `skipped: ${title}`),
  ];
}
