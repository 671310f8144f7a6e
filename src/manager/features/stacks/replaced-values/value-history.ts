/** Keeps the digests of the values that a project has had, and tells which were replaced. The module is pure. */
import {
  type CompareValuesResponse,
  type ValueHistory_Entry as Entry,
  ProjectValue_Kind as Kind,
  type ProjectValue,
  type ReplacedValue,
  type ValueHistory,
  type ValuesOfCheckout,
} from "../../../../api/generated/tswarm/v1/replaced_values.js";
import { isSameValue, placeOf } from "../../../../rollout/plan/service-values.js";

/** How many values of one secret or variable are kept. */
export const KEPT_VALUES = 20;
export const MAX_ENTRIES = 2000;

export type Stamp = Pick<Entry, "author" | "time">;

/** One write of a service. */
export interface ValueChange {
  readonly before: readonly ProjectValue[];
  readonly after: readonly ProjectValue[];
  /** An undo is the automatic end of a failed update, and a rollback is what a user has asked for. */
  readonly reason: "update" | "rollback" | "undo";
}

/** The values that services have now, by their names. */
export type RunningValues = ReadonlyMap<string, readonly ProjectValue[]>;

export function compareValues(
  { entries }: ValueHistory,
  { checkout, values }: ValuesOfCheckout,
  running: RunningValues,
): CompareValuesResponse {
  const lines = linesOf(entries);
  const positions = new Map(entries.map((entry, at) => [entry, at]));
  const variables = values.flatMap((value) => {
    const last = value.kind === Kind.VARIABLE ? lines.get(keyOf(value))?.at(-1) : undefined;
    return last ? { name: value.name, isSame: has(last, value), position: positions.get(last)! } : [];
  });
  const replaced = values.flatMap((value, index): ReplacedValue | [] => {
    if (isRunning(value, running)) return [];
    const own = lines.get(keyOf(value));
    // A service that is new or was renamed must not bring back what the others have left behind.
    const line = own ?? (running.has(value.service) ? [] : lineOfOthers(value, lines));
    const at = line.findLastIndex((entry) => has(entry, value));
    const later = at < 0 ? [] : line.slice(at + 1);
    const other = later.find((entry) => entry.checkout !== checkout);
    if (!other) return [];
    // Without an announcement, any variable may have changed.
    const known = later.every(({ announcement }) => announcement > 0) ? variables : [];
    const unchanged = known.filter(({ isSame, position }) => isSame && position < positions.get(line[at]!)!);
    return { index, author: other.author, time: other.time, unchangedVariables: unchanged.map(({ name }) => name) };
  });
  return { replaced, changedVariables: variables.flatMap(({ name, isSame }) => (isSame ? [] : name)) };
}

/** Variables count at once. The other values count when a service gets them. */
export function withAnnouncement(
  history: ValueHistory,
  { checkout, values }: ValuesOfCheckout,
  running: RunningValues,
  stamp: Stamp,
): ValueHistory {
  const lines = linesOf(history.entries);
  const added = values.filter((value) => !isRunning(value, running) && !has(lines.get(keyOf(value))?.at(-1), value));
  if (added.length === 0) return history;
  const announcement = history.announcements + 1;
  const byKey = new Map(added.map((value) => [keyOf(value), value]));
  const entries = [
    ...history.entries.filter((one) => !(one.isPending && one.checkout === checkout && byKey.has(keyOf(one.value!)))),
    ...[...byKey.values()].map((value) => ({
      value,
      checkout,
      announcement,
      isPending: value.kind !== Kind.VARIABLE,
      ...stamp,
    })),
  ];
  return { ...history, entries: bounded(entries), announcements: announcement };
}

export function withChange(history: ValueHistory, { before, after, reason }: ValueChange, stamp: Stamp): ValueHistory {
  const lost = without(before, after);
  const gained = without(after, before);
  if (lost.length + gained.length === 0) return history;
  if (reason === "undo") return withoutUndone(history, lost);
  const lines = linesOf(history.entries);
  const pending = Map.groupBy(
    history.entries.filter(({ isPending }) => isPending),
    ({ value }) => keyOf(value!),
  );
  const added: Entry[] = [];
  const add = (value: ProjectValue, by?: Partial<Entry>): void => {
    const entry = { value, checkout: by?.checkout ?? "", announcement: by?.announcement ?? 0, isPending: false };
    added.push({ ...entry, ...stamp });
    lines.set(keyOf(value), [...(lines.get(keyOf(value)) ?? []), added.at(-1)!]);
  };
  // These were deployed under an earlier release, or have been dropped for room.
  for (const value of lost) if (!lines.get(keyOf(value))?.some((entry) => has(entry, value))) add(value);
  const used = new Set<Entry | undefined>();
  for (const value of gained) {
    const line = lines.get(keyOf(value)) ?? [];
    if (has(line.at(-1), value)) continue;
    const announced = pending.get(keyOf(value))?.findLast((entry) => has(entry, value));
    used.add(announced);
    // A rollback between two values of one checkout is no reason to refuse that checkout.
    const checkout = line.at(-1)?.checkout ?? "";
    const isOwn = reason === "rollback" && line.findLast((entry) => has(entry, value))?.checkout === checkout;
    add(value, isOwn ? { checkout } : announced);
  }
  if (added.length === 0) return history;
  return { ...history, entries: bounded([...history.entries.filter((entry) => !used.has(entry)), ...added]) };
}

/** The values of a failed update have replaced nothing, and neither have the variables that came with them. */
function withoutUndone(history: ValueHistory, lost: readonly ProjectValue[]): ValueHistory {
  const lines = linesOf(history.entries);
  const undone = lost.flatMap((value) => {
    const last = lines.get(keyOf(value))?.at(-1);
    return has(last, value) ? last! : [];
  });
  const announcements = new Set(undone.map(({ announcement }) => announcement));
  const isUndone = (entry: Entry): boolean =>
    entry.value!.kind === Kind.VARIABLE ? announcements.has(entry.announcement) : undone.includes(entry);
  return { ...history, entries: history.entries.filter((entry) => !isUndone(entry)) };
}

/** All services share the history of a secret. */
function keyOf(value: ProjectValue): string {
  return placeOf(value.kind === Kind.SECRET ? { ...value, service: "" } : value);
}

function has(entry: Entry | undefined, { digest }: ProjectValue): boolean {
  return entry?.value?.digest === digest;
}

function without(values: readonly ProjectValue[], others: readonly ProjectValue[]): readonly ProjectValue[] {
  const textOf = (value: ProjectValue): string => `${value.digest} ${placeOf(value)}`;
  const excluded = new Set(others.map(textOf));
  return values.filter((value) => !excluded.has(textOf(value)));
}

function isRunning(value: ProjectValue, running: RunningValues): boolean {
  return running.get(value.service)?.some((one) => isSameValue(one, value)) ?? false;
}

/** Groups the values that were deployed by what they belong to, the oldest first. */
function linesOf(entries: readonly Entry[]): Map<string, readonly Entry[]> {
  return new Map(
    Map.groupBy(
      entries.filter(({ isPending }) => !isPending),
      ({ value }) => keyOf(value!),
    ),
  );
}

/** Finds another service that has had this entry in its environment, unless one still has it. */
function lineOfOthers(value: ProjectValue, lines: ReadonlyMap<string, readonly Entry[]>): readonly Entry[] {
  if (value.kind !== Kind.ENVIRONMENT) return [];
  // The digest of such an entry includes its name.
  const found = [...lines.values()].filter(
    (line) => line[0]!.value!.kind === value.kind && line.some((entry) => has(entry, value)),
  );
  return found.some((line) => has(line.at(-1), value)) ? [] : (found[0] ?? []);
}

/** What has had only one value is dropped first, since its service still shows that. */
function bounded(entries: readonly Entry[]): Entry[] {
  const lines = [...Map.groupBy(entries, ({ value, isPending }) => `${isPending} ${keyOf(value!)}`).values()];
  const kept = new Set(lines.flatMap((line) => line.slice(-KEPT_VALUES)));
  const single = lines.filter((line) => line.length === 1 && line[0]!.value!.kind !== Kind.VARIABLE).flat();
  for (const entry of [...single.filter(({ isPending }) => !isPending), ...entries]) {
    if (kept.size <= MAX_ENTRIES) break;
    kept.delete(entry);
  }
  return entries.filter((entry) => kept.has(entry));
}
