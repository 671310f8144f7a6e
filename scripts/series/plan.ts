/** Decides from the recorded results where each unit of `npm run all` stands, and which one runs next. */
import type { Unit } from "./units.js";

export interface Result {
  readonly unit: string;
  /** It ends with " with changes" when the work tree differed from the commit. */
  readonly commit: string;
  /** What went wrong; absent when the unit has passed. */
  readonly failure?: string;
  /** The titles of the tests that were skipped. */
  readonly skipped: readonly string[];
  readonly seconds: number;
  readonly log: string;
}

export const STATES = ["passed", "earlier", "failed", "not run", "left out"] as const;
export type State = (typeof STATES)[number];

export interface Standing {
  readonly unit: Unit;
  readonly state: State;
  /** The result that decides the state. */
  readonly result?: Result;
  /** Whether it has both failed and passed on this commit. */
  readonly isFlaky: boolean;
  readonly expectedSeconds: number;
}

/** @param results the oldest first @param commit undefined when the work tree has changes */
export function standingOf(unit: Unit, results: readonly Result[], commit: string | undefined): Standing {
  const all = results.filter((one) => one.unit === unit.name);
  const here = all.filter((one) => one.commit === commit);
  const result = here.at(-1) ?? all.at(-1);
  const expectedSeconds = all.findLast((one) => !one.failure)?.seconds ?? unit.minutes * 60;
  const isFlaky = here.some((one) => one.failure) && here.some((one) => !one.failure);
  const known = { unit, isFlaky, expectedSeconds };
  if (unit.leftOut) return { ...known, state: "left out" };
  if (!result) return { ...known, state: "not run" };
  if (result.failure) return { ...known, result, state: "failed" };
  return { ...known, result, state: result.commit === commit ? "passed" : "earlier" };
}

/** Returns the units that the names stand for, in the names' order. A name stands for all units below it. @throws Error for an unknown name */
export function chosenUnits(units: readonly Unit[], names: readonly string[]): readonly Unit[] {
  if (names.length === 0) return units;
  const chosen = names.flatMap((name) => {
    const found = units.filter((unit) => `${unit.name}/`.startsWith(name.replace(/\/?$/, "/")));
    if (found.length === 0) throw new Error(`no unit is named "${name}"`);
    return found;
  });
  return [...new Set(chosen)];
}

/** Returns what has to run. Failed units come last, so that they do not fill every part. */
export function dueOf(standings: readonly Standing[], keepsEarlier: boolean): readonly Standing[] {
  return [
    ...standings.filter(({ state }) => state === "not run" || (state === "earlier" && !keepsEarlier)),
    ...standings.filter(({ state }) => state === "failed"),
  ];
}

/** Returns the first unit that fits into what remains of a part. A part's first unit always fits. */
export function nextOf(due: readonly Standing[], leftSeconds: number, isFirst: boolean): Standing | undefined {
  return due.find(({ expectedSeconds }) => isFirst || expectedSeconds <= leftSeconds);
}
