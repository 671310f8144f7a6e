/** Decides which cluster owns a backup. Each is tagged with its maker, so that no cluster removes another's. Pure. */
import { Maker, type Snapshot } from "../../api/generated/tswarm/v1/restic.js";
import { timestampMs, utcText } from "../../api/time.js";

export interface BackupOrigin {
  /** Undefined for a backup that 0.3.0 or an earlier version made. */
  readonly maker?: Maker | undefined;
  readonly timeMs: number;
}

/** The end time of an ownership that never ends. */
export const ALWAYS_MS: number = Number.MAX_SAFE_INTEGER;
/** Stands for whoever has made the backups that name no maker. */
export const UNNAMED: Maker = Maker.fromPartial({ unnamedUntilMs: ALWAYS_MS });
/** How long a restored cluster waits for a backup that shows that the original runs. It covers weekly schedules. */
const SUCCESSION_MS = 8 * 86_400_000;

export function originOf({ maker, time }: Snapshot): BackupOrigin {
  return { maker, timeMs: timestampMs(time) };
}

export function makerId({ maker }: Pick<BackupOrigin, "maker">): string {
  return maker?.id ?? "";
}

export function shortMakerId(id: string): string {
  return id.slice(0, 12);
}

export function makerText({ maker }: Pick<BackupOrigin, "maker">): string {
  if (!maker) return "an earlier release";
  const restoredMs = maker.predecessors.at(-1)?.untilMs;
  return `cluster ${shortMakerId(maker.id)}${restoredMs ? `, restored at ${utcText(restoredMs)}` : ""}`;
}

/** Whether a cluster has made a backup, or has since taken the place of the one that did. */
export function isOwn(self: Maker, { maker, timeMs }: BackupOrigin): boolean {
  if (!maker) return timeMs <= self.unnamedUntilMs;
  const inheritedMs = self.predecessors.find(({ id }) => id === maker.id)?.untilMs ?? -1;
  return maker.id === self.id || timeMs <= Math.max(inheritedMs, self.takeOverMs || -1);
}

/**
 * Chooses the snapshots that a cluster may remove: those that it has made, and those that it has inherited, unless a cluster that it has not replaced owns
 * them too. A restored cluster may be a copy, so it gives the original time to show that by a backup.
 * @param snapshots the oldest first
 * @param self without it, only the backups that name no maker count
 * @returns also the last snapshot of a cluster that keeps it from removing inherited ones
 */
export function removableBackups<T extends BackupOrigin>(
  snapshots: readonly T[],
  self: Maker = UNNAMED,
  nowMs = Infinity,
): { readonly own: readonly T[]; readonly rival: T | undefined } {
  const others = lastOfEach(snapshots).filter((one) => !isOwn(self, one));
  const rivalOf = (snapshot: T) =>
    makerId(snapshot) === self.id ? undefined : others.find(({ maker = UNNAMED }) => isOwn(maker, snapshot));
  const restoredMs = self.predecessors.at(-1)?.untilMs ?? -Infinity;
  const waits = self.takeOverMs < restoredMs && nowMs < restoredMs + SUCCESSION_MS;
  const claimed = snapshots.filter((one) => isOwn(self, one));
  const own = claimed.filter((one) => (waits ? makerId(one) === self.id : !rivalOf(one)));
  return { own, rival: claimed.map(rivalOf).find(Boolean) };
}

export function rivalText(rival: BackupOrigin): string {
  const remedy = 'if that cluster no longer exists, run "tsctl backup-target update --take-over TARGET"';
  return `backups that this cluster inherited from an earlier cluster do not expire, because the target is also used by ${makerText(rival)}; ${remedy}`;
}

/** Returns the last backup of each maker. @param backups the oldest first, as is the result */
export function lastOfEach<T extends Pick<BackupOrigin, "maker">>(backups: readonly T[]): readonly T[] {
  const last = new Map(backups.map((one) => [makerId(one), one]));
  return backups.filter((one) => last.get(makerId(one)) === one);
}

/**
 * Returns the last backup of each maker that no later one has replaced. @param backups the oldest first, as the result
 */
export function lastOfUnreplaced<T extends Snapshot>(backups: readonly T[]): readonly T[] {
  const ends = lastOfEach(backups);
  return ends.filter((end, at) => !ends.slice(at + 1).some((later) => hasReplaced(originOf(later), originOf(end))));
}

/** Whether one maker has taken the place of another, judging by their last backups. */
function hasReplaced({ maker, timeMs }: BackupOrigin, earlier: BackupOrigin): boolean {
  if (!maker) return false;
  const restoredMs = maker.predecessors.at(-1)?.untilMs;
  // A take-over from before the restore came with the state, so a mere copy has it too.
  if (earlier.timeMs <= maker.takeOverMs && maker.takeOverMs >= (restoredMs ?? 0)) return true;
  // The cluster was upgraded.
  if (restoredMs === undefined) return !earlier.maker;
  return earlier.timeMs <= restoredMs && timeMs >= restoredMs + SUCCESSION_MS;
}
