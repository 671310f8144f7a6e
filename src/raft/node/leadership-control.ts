/** Tracks whether this member leads and what that means for pending requests. It transfers leadership on request, or when the leader has stalled. */
import type { Log } from "../../log/log.js";
import type { RaftMachine } from "../core/machine.js";
import { type MemberId, NOBODY } from "../core/member-id.js";
import { noLeader, notLeader } from "./errors.js";
import { LeadershipRequest } from "./leadership-request.js";
import { LeadershipTransfer } from "./leadership-transfer.js";
import { LeadershipWatch } from "./leadership-watch.js";
import type { Lifecycle } from "./lifecycle.js";
import type { RaftNodeOptions } from "./options.js";
import type { Peers } from "./peers.js";
import type { Proposals } from "./proposals.js";
import type { Leadership, RaftError } from "./raft.js";
import type { ReadBarriers } from "./read-barriers.js";
import type { RaftSettings } from "./settings.js";

/**
 * Detects a leader that cannot commit anything although its peers hear it. No member notices this fault, so the leader transfers
 * leadership. An applied entry is both committed and on this member's disk, so this also detects a disk that hangs.
 */
class LeaderStallDetector {
  #stalledTicks = 0;
  #ticksSinceTransfer = Number.POSITIVE_INFINITY;
  #applied = 0;

  /**
   * Advances the time.
   * @param timeoutTicks the ticks without progress after which leadership is transferred, which happens at most once in twice that time
   * @returns whether to transfer leadership now
   */
  tick(timeoutTicks: number, isLeading: boolean, applied: number, lastIndex: number): boolean {
    this.#ticksSinceTransfer++;
    if (!isLeading || applied !== this.#applied || applied === lastIndex) {
      this.#applied = applied;
      this.#stalledTicks = 0;
      return false;
    }
    this.#stalledTicks++;
    if (this.#stalledTicks < timeoutTicks || this.#ticksSinceTransfer < 2 * timeoutTicks) return false;
    this.#stalledTicks = 0;
    this.#ticksSinceTransfer = 0;
    return true;
  }
}

/** Transfers leadership away from a leader that makes no progress. */
function transferStalledLeadership(transfer: () => Promise<unknown>, log: RaftNodeOptions<unknown>["log"]): void {
  log("raft: this member cannot reach its peers: transferring leadership", "warning");
  transfer().catch((error: unknown) => log(`raft: leadership transfer failed: ${(error as Error).message}`, "warning"));
}

export interface LeadershipDependencies {
  readonly self: MemberId;
  readonly core: RaftMachine;
  readonly settings: RaftSettings;
  readonly log: Log;
  readonly lifecycle: Lifecycle;
  readonly peers: Peers;
  readonly proposals: Pick<Proposals<unknown>, "leading" | "ledNoMore" | "termOpened">;
  readonly reads: ReadBarriers;
  wake(): void;
}

export class LeadershipControl {
  readonly #deps: LeadershipDependencies;
  readonly #watch: LeadershipWatch;
  readonly #transfer: LeadershipTransfer;
  readonly #request: LeadershipRequest;
  readonly #stallDetector = new LeaderStallDetector();
  #hasLed = false;

  constructor(dependencies: LeadershipDependencies) {
    this.#deps = dependencies;
    this.#watch = new LeadershipWatch(dependencies.core, dependencies.log);
    this.#transfer = new LeadershipTransfer(dependencies.core, dependencies.self);
    this.#request = new LeadershipRequest(dependencies.core);
  }

  get current(): Leadership {
    return this.#watch.current;
  }

  /** Whether this member leads, has announced it, and knows all entries that were committed in earlier terms. */
  get isLeading(): boolean {
    return !this.#deps.lifecycle.hasEnded && this.#watch.isLeading;
  }

  /** The ticks since this member last knew of a leader; 0 while there is one. */
  get leaderlessTicks(): number {
    return this.#watch.leaderlessTicks;
  }

  listen(listener: (leadership: Leadership) => void): () => void {
    return this.#watch.listen(listener);
  }

  /** Checks that this member is running and is the leader. @throws RaftError */
  assertLeading(): void {
    const { core, lifecycle } = this.#deps;
    lifecycle.assertRunning();
    if (!this.#watch.isLeading) throw core.leader === NOBODY ? noLeader() : notLeader();
  }

  /** Resolves when another member leads. @throws RaftError */
  async transfer(to?: MemberId): Promise<MemberId> {
    this.assertLeading();
    const { peers, settings, wake } = this.#deps;
    const done = this.#transfer.begin(
      to,
      (id) => peers.isReachable(id),
      3 * settings.electionTicks,
      (id) => peers.isSwarmKit(id),
    );
    wake();
    return done;
  }

  /** Resolves when this member leads. @throws RaftError */
  async take(): Promise<void> {
    const { core, lifecycle, settings, wake } = this.#deps;
    lifecycle.assertRunning();
    if (this.isLeading) return;
    if (core.leader === NOBODY) throw noLeader();
    const done = this.#request.begin(settings.electionTicks);
    wake();
    return done;
  }

  tick(): void {
    this.#request.tick();
    this.#watch.tick();
    this.#transfer.tick();
  }

  /** Advances the stall detector, and transfers leadership when the leader has applied nothing for too long although entries are pending. */
  tickStallDetector(applied: number, tickMs: number): void {
    const { core, settings, log } = this.#deps;
    const timeoutTicks = Math.ceil((settings.wedgeTicks * settings.tickMs) / tickMs);
    if (this.#stallDetector.tick(timeoutTicks, this.isLeading, applied, core.lastIndex))
      transferStalledLeadership(() => this.transfer(), log);
  }

  /** Announces changes of the leader, the role or the term. */
  announce(applied: number): void {
    const { core, proposals, reads, wake } = this.#deps;
    const leadsInCore = core.role === "leader";
    if (leadsInCore !== this.#hasLed) {
      this.#hasLed = leadsInCore;
      if (leadsInCore) proposals.leading();
      else proposals.ledNoMore();
    }
    this.#transfer.resync();
    const change = this.#watch.update(applied);
    if (!change) return;
    if (change.now.role === "leader") proposals.termOpened(change.now.term);
    if (change.before.leader !== change.now.leader || change.before.term !== change.now.term) {
      reads.leaderChanged();
      wake();
    }
    this.#watch.announce();
    if (change.now.role === "leader") this.#request.granted();
  }

  end(reason: () => RaftError): void {
    this.#transfer.end(reason);
    this.#request.end(reason);
    this.#watch.end();
  }
}
