/** Decides when a file system is low or full, and reads the label in which a node names such file systems. This module is pure. */
import type { NodeDescription } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { FileSystem } from "../../api/generated/tswarm/v1/host_report.js";
import { DISK_FAULTS_LABEL } from "../labels/node-labels.js";
import { jsonOf } from "../text/decode.js";

const PHRASES = {
  "read-only": "is read-only",
  "no-space": "is full",
  "no-inodes": "is out of inodes",
  "low-space": "is nearly full",
  "low-inodes": "is nearly out of inodes",
};
export type DiskFault = keyof typeof PHRASES;

/** An entry of {@link DISK_FAULTS_LABEL}. It has no figures, because each change of the label is written to Raft. */
export interface FaultyDisk {
  readonly path: string;
  readonly fault: DiskFault;
  /** Whether it holds only particular volumes, so that other tasks do not depend on it. */
  readonly onlyVolumes: boolean;
}

/** The limit on the file systems that a node watches. */
export const MAX_FILE_SYSTEMS = 32;

/** A fault begins when less than both the share and the amount is free. Low space is beyond the 85 % at which a node removes unused images. */
const LIMITS = [
  { fault: "no-space", share: 0.05, amount: 64 * 2 ** 20, recovery: 2 },
  { fault: "no-inodes", share: 0.02, amount: 1000, recovery: 2 },
  { fault: "low-space", share: 0.1, amount: 10 * 2 ** 30, recovery: 1.25 },
  { fault: "low-inodes", share: 0.1, amount: 100_000, recovery: 1.25 },
] as const;

export type DiskFigures = Pick<FileSystem, "usedBytes" | "freeBytes" | "totalInodes" | "freeInodes">;

/** @param before the fault so far, which ends only at `recovery` times its limit */
export function spaceFault(figures: DiskFigures, before?: DiskFault): DiskFault | undefined {
  const { usedBytes, freeBytes, totalInodes, freeInodes } = figures;
  return LIMITS.find(({ fault, share, amount, recovery }) => {
    // As in df(1), the blocks that are reserved for root do not count.
    const [free, total] = isOfInodes(fault) ? [freeInodes, totalInodes] : [freeBytes, usedBytes + freeBytes];
    return free < Math.min(share * total, amount) * (fault === before ? recovery : 1);
  })?.fault;
}

export function isOfInodes(fault: string): boolean {
  return fault === "no-inodes" || fault === "low-inodes";
}

/** Whether writes fail, or are about to. */
export function stopsWrites({ fault }: FaultyDisk): boolean {
  return fault !== "low-space" && fault !== "low-inodes";
}

export function faultyDisksOf(description: NodeDescription | undefined): readonly FaultyDisk[] {
  const label = description?.engine?.labels[DISK_FAULTS_LABEL];
  const entries = label === undefined ? [] : jsonOf(label);
  return Array.isArray(entries) ? entries.slice(0, MAX_FILE_SYSTEMS).filter(isFaultyDisk) : [];
}

export function faultyDisksAmong(fileSystems: readonly FileSystem[]): readonly FaultyDisk[] {
  return fileSystems
    .map(({ path, fault, holds }) => ({ path, fault, onlyVolumes: holds.length === 0 }))
    .filter(isFaultyDisk);
}

function isFaultyDisk(entry: unknown): entry is FaultyDisk {
  const { path, fault } = (entry ?? {}) as Record<string, unknown>;
  return typeof path === "string" && isPlainPath(path) && typeof fault === "string" && Object.hasOwn(PHRASES, fault);
}

/** Whether a path that a node has named may be shown, and be the argument of a command. */
export function isPlainPath(path: string): boolean {
  return /^\/\P{C}{0,255}$/u.test(path);
}

/** Returns a sentence such as "the disk at /var/lib/docker is full". */
export function faultText({ path, fault }: FaultyDisk): string {
  return `the disk at ${path} ${PHRASES[fault]}`;
}
