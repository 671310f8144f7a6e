import type { Inflights } from "./inflights.js";
import type { MemberId } from "./member-id.js";

/**
 * A leader's view of one member's log. In state probe, one message at a time is sent until it is known where the logs diverge. In state
 * replicate, `next` runs ahead of the responses. In state snapshot, nothing is sent until the snapshot has arrived or failed.
 */
export class Progress {
  /** The greatest index up to which the member's log is known to match, durably. It is always less than next. */
  match = 0;
  /**
   * The greatest index that the member has acknowledged in this term. It exceeds `match` only after the
   * member's disk has lost some of those entries.
   */
  acknowledged = 0;
  /** The greatest commit index that was sent, or that the follower will learn from what was sent. */
  sentCommit = 0;
  state: "probe" | "replicate" | "snapshot" = "probe";
  pendingSnapshot = 0;
  /** Whether nothing is sent until the member responds to an append or to a heartbeat. */
  flowPaused = false;
  /** The newest ReadIndex round that this member has confirmed. */
  readRound = 0;

  /** Whether the member has rejected entries that it had acknowledged, and has acknowledged nothing since. */
  #hasDenied = false;

  constructor(
    readonly id: MemberId,
    public next: number,
    public isLearner: boolean,
    /** Whether the leader has heard from this member since the last quorum check. */
    public recentlyActive: boolean,
    readonly inflights: Inflights,
  ) {}

  get paused(): boolean {
    return this.state === "snapshot" || this.flowPaused;
  }

  becomeProbe(): void {
    // The response to a snapshot that has arrived may still be in flight, so the probe starts after the snapshot.
    const after = this.state === "snapshot" ? this.pendingSnapshot : 0;
    this.#enter("probe");
    this.next = Math.max(this.match, after) + 1;
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
  }

  becomeReplicate(): void {
    this.#enter("replicate");
    this.next = this.match + 1;
  }

  becomeSnapshot(index: number): void {
    this.#enter("snapshot");
    this.pendingSnapshot = index;
    this.next = index + 1;
    this.sentCommit = index;
  }

  /** Records that a MsgApp was sent, which does not happen in state snapshot. */
  sent(entries: number, bytes: number, commit: number): void {
    if (this.state === "replicate") {
      if (entries > 0) {
        this.next += entries;
        this.inflights.add(this.next - 1, bytes);
      }
      this.flowPaused = this.inflights.full;
    } else if (entries > 0) {
      this.flowPaused = true;
    }
    this.sentCommit = commit;
  }

  /** Whether an empty append would tell the follower about commits that it does not know yet. */
  canLearnCommit(commit: number): boolean {
    return commit > this.sentCommit && this.sentCommit < this.next - 1;
  }

  /** Records that the follower has acknowledged all entries up to an index. @returns whether the match index has advanced */
  matched(index: number): boolean {
    this.#hasDenied = false;
    if (index <= this.match) return false;
    this.match = index;
    this.acknowledged = Math.max(this.acknowledged, index);
    this.next = Math.max(this.next, index + 1);
    this.flowPaused = false;
    return true;
  }

  /**
   * Handles the rejection of an append that followed index `rejected`. A follower that rejects entries which it has
   * acknowledged, twice in a row, has lost them, and the match is probed anew. A single such rejection is an old
   * response that the acknowledgement has overtaken.
   *
   * @param hint the index to try next
   * @returns false when the response is stale, or is not for the last probe
   */
  refused(rejected: number, hint: number): boolean {
    const isDenial = rejected <= this.match && hint < this.match && this.state !== "snapshot";
    if (isDenial && this.#hasDenied) {
      this.#hasDenied = false;
      this.match = 0;
      this.becomeProbe();
      this.next = Math.min(rejected, hint + 1);
    } else if (isDenial) {
      this.#hasDenied = true;
      return false;
    } else if (this.state === "replicate") {
      if (rejected <= this.match) return false;
      this.next = this.match + 1;
    } else {
      if (this.next - 1 !== rejected) return false;
      this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
      this.flowPaused = false;
    }
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
    return true;
  }

  #enter(state: Progress["state"]): void {
    this.state = state;
    this.pendingSnapshot = 0;
    this.flowPaused = false;
    this.inflights.clear();
  }
}
