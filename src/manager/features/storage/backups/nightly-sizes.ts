/** Measures the volumes that are backed up each night. Only a size above the limit is stored, so most measurements write nothing. */
import type { BackupRecord, NightlyVolume } from "../../../../api/generated/tswarm/v1/backups.js";
import { VolumeAccessService } from "../../../../api/generated/tswarm/v1/volumes.js";
import type { BackupSubject } from "../../../../model/backups/health.js";
import { nightlyLimitBytes } from "../../../../model/backups/nightly.js";
import { StatusError } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { RecordWriter } from "../../../resource-records.js";
import { readyVolumeNode, type StepDependencies } from "./node-steps.js";
import { BACKUPS, recordOf, TARGETS } from "./records.js";
import type { WantedSubject } from "./scheduled-subjects.js";

type SizeDependencies = Pick<StepDependencies, "store" | "caller">;

/** A node measures for up to five seconds. */
const MEASURE_TIMEOUT_MS = 10_000;
/** The limit on volumes that are measured at once. */
export const MAX_MEASURED = 16;

/** Returns the size above which the volume needs a label. One that was too large stays so until it has shrunk. */
export function sizeLimitOf({ last, oversizeBytes }: BackupRecord): number {
  return nightlyLimitBytes(oversizeBytes ? undefined : last?.bytes);
}

export function noteSize(tx: RecordWriter, subject: BackupSubject, sizeBytes: number): void {
  const record = recordOf(tx, subject);
  const oversizeBytes = sizeBytes > sizeLimitOf(record) ? sizeBytes : undefined;
  if (oversizeBytes !== record.oversizeBytes && TARGETS.get(tx, subject.target))
    BACKUPS.put(tx, { ...record, oversizeBytes });
}

/** Asks the holders for the sizes, and notes which volumes are too large. */
export async function measureVolumes(
  dependencies: SizeDependencies,
  subjects: readonly WantedSubject[],
): Promise<readonly NightlyVolume[]> {
  const measured: NightlyVolume[] = [];
  for (let at = 0; at < subjects.length; at += MAX_MEASURED) {
    const batch = subjects.slice(at, at + MAX_MEASURED);
    measured.push(...(await Promise.all(batch.map((subject) => measure(dependencies, subject)))));
  }
  return measured;
}

async function measure(dependencies: SizeDependencies, subject: WantedSubject): Promise<NightlyVolume> {
  const { store } = dependencies;
  const sizeBytes = await sizeOf(dependencies, subject.volume);
  if (subject.hasSizeLimit && sizeBytes !== undefined) await store.update((tx) => noteSize(tx, subject, sizeBytes));
  const isTooLarge = (read: StoreReader): boolean => Boolean(recordOf(read, subject).oversizeBytes);
  return { name: subject.volume, sizeBytes, isTooLarge: Boolean(subject.hasSizeLimit) && store.view(isTooLarge) };
}

/** @returns undefined if the holder does not answer, or needs too long. The volume's backup then reports the one, and finds the size itself */
async function sizeOf({ store, caller }: SizeDependencies, name: string): Promise<number | undefined> {
  const nodeId = store.view((read) => readyVolumeNode(read, name));
  if (nodeId === undefined) return undefined;
  try {
    const { volumes } = await caller.ask(
      VolumeAccessService.list,
      { nodeId, name, withUsage: true },
      MEASURE_TIMEOUT_MS,
    );
    return volumes.find((one) => one.name === name)?.usage?.sizeBytes;
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    return undefined;
  }
}
