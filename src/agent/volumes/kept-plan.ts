/** Decides what becomes of the anonymous volumes that a node keeps. The module is pure. */
import type { KeptVolume } from "../../api/generated/tswarm/v1/volumes.js";
import { KEPT_MS, largestAndLast } from "../../model/volumes/image-volumes.js";

export interface KeptRecord extends KeptVolume {
  readonly name: string;
  /** When it is deleted. The week begins only when its container is gone, since a service may stay stopped for long. */
  readonly untilMs?: number;
  /** Set once a service has mounted it by its name. It is then an ordinary volume, which only its user deletes. */
  readonly isTaken?: true;
}

export interface KeptFacts {
  /** The names of the engine's volumes. */
  readonly existing: ReadonlySet<string>;
  /** Those that any container mounts, running or not. */
  readonly held: ReadonlySet<string>;
  /** The sources of the mounts of the node's tasks. They may be templates. */
  readonly sources: readonly string[];
  readonly nowMs: number;
}

export type KeptStep =
  | { readonly action: "write"; readonly record: KeptRecord }
  | { readonly action: "forget" | "delete"; readonly name: string };

export function planKept(records: readonly KeptRecord[], { existing, held, sources, nowMs }: KeptFacts): KeptStep[] {
  const isNamed = ({ name }: KeptRecord): boolean => sources.some((source) => source.includes(name));
  const isOver = ({ untilMs = Number.POSITIVE_INFINITY }: KeptRecord): boolean => untilMs <= nowMs;
  const open = records.filter((one) => existing.has(one.name) && !one.isTaken && !isNamed(one) && !isOver(one));
  const wanted = new Set(largestAndLast(open).flat());
  return records.flatMap((record): KeptStep | [] => {
    const { name, isTaken, untilMs } = record;
    if (!existing.has(name)) return { action: "forget", name };
    if (isTaken) return [];
    if (isNamed(record)) return { action: "write", record: { ...record, isTaken: true } };
    if (held.has(name)) return [];
    if (!wanted.has(record)) return { action: "delete", name };
    return untilMs === undefined ? { action: "write", record: { ...record, untilMs: nowMs + KEPT_MS } } : [];
  });
}
