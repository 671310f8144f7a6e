/** Decides from rsync's messages and exit status whether a run has failed, and why. Pure. */
import { constants } from "node:os";

/** The exit statuses "partial transfer due to error" and "… due to vanished source files" of rsync(1). */
const PARTIAL: readonly number[] = [23, 24];
/**
 * "Protocol incompatibility", "requested action not supported" and "error in rsync protocol data stream". The two ends of one rsync come to such a
 * disagreement now and then, when a file changes while it is sent ("Invalid packet at end of run").
 */
const OUT_OF_STEP: readonly number[] = [2, 4, 12];
const { ENOENT, ENOTDIR, EISDIR, ELOOP, ENXIO, ENODATA, EINVAL } = constants.errno;
/** What a file causes that is removed, replaced by another type or truncated while rsync reads it. */
const OF_CHANGING_FILES: readonly number[] = [ENOENT, ENOTDIR, EISDIR, ELOOP, ENXIO, ENODATA];
/** These errors follow from the other end's failure, whose own message says more. */
const OF_BROKEN_PIPE: readonly number[] = [constants.errno.EPIPE, constants.errno.ECONNRESET];
/** The messages of the programs that run before rsync. */
const OF_CONFINEMENT = /^(?:unshare|mount|umount|pivot_root|setpriv|sh): /;
const OF_CHANGED_FILE = /^(?:rsync: \[sender\] |file has vanished: |Invalid packet at end of run)/;
const MAX_LENGTH = 400;

export class RsyncMessages {
  #first: string | undefined;
  /** The first error that a volume in use does not explain. */
  #lasting: string | undefined;
  #hasSeenChange = false;

  add(line: string): void {
    if (line.trim() === "") return;
    this.#first ??= line;
    this.#hasSeenChange ||= OF_CHANGED_FILE.test(line);
    const errno = Number(/^rsync: .* \((\d+)\)$/.exec(line)?.[1] ?? ENOENT);
    const isPassing = OF_CHANGING_FILES.includes(errno) || (errno === EINVAL && /\] readlink/.test(line));
    if (OF_CONFINEMENT.test(line) || !(isPassing || OF_BROKEN_PIPE.includes(errno))) this.#lasting ??= line;
  }

  /** The message that says most; undefined when there was none. */
  get chief(): string | undefined {
    const line = this.#lasting ?? this.#first;
    if (line === undefined || line.length <= MAX_LENGTH) return line;
    return `${line.slice(0, MAX_LENGTH / 2)}…${line.slice(-MAX_LENGTH / 2)}`;
  }

  /** Whether rsync has given up a run for no reason but that the volume is in use, so that another run may succeed. */
  isWorthRepeating(senderStatus: number): boolean {
    return this.#hasSeenChange && this.#lasting === undefined && OUT_OF_STEP.includes(senderStatus);
  }

  /**
   * Judges a run that has ended.
   * @param statuses the exit statuses of both ends
   * @param isLive whether the volume is in use, so that files may vanish and change
   * @returns why it has failed; undefined when it has not
   */
  failure(statuses: readonly number[], isLive: boolean): string | undefined {
    const failed = statuses.find((status) => status !== 0 && !(isLive && PARTIAL.includes(status)));
    if (failed === undefined && this.#lasting === undefined) return undefined;
    return this.chief ?? `rsync exited with status ${failed}`;
  }
}
