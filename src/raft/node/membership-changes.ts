/** Membership changes on the leader: it makes one at a time, and each is complete when it is applied here. */

import type { RaftMember } from "../../api/generated/docker/swarmkit/v1/raft.js";
import { type ConfChange, ConfChangeType } from "../../api/generated/raftpb/raft.js";
import type { Log } from "../../log/log.js";
import type { RaftMachine } from "../core/machine.js";
import type { MemberId } from "../core/member-id.js";
import type { RaftClock, Random } from "./clock.js";
import { haveQuorum } from "./contacts.js";
import { type JoinOptions, type JoinResult, RaftError } from "./raft.js";
import { memberChange, newMemberId, type Roster } from "./roster.js";
import type { RaftSettings } from "./settings.js";

export interface ChangeDependencies {
  readonly self: MemberId;
  readonly core: Pick<RaftMachine, "status" | "commit">;
  readonly roster: Roster;
  readonly settings: RaftSettings;
  readonly clock: RaftClock;
  readonly random: Random;
  readonly probe: (address: string) => Promise<void>;
  readonly hostnameOf?: ((nodeId: string) => string | undefined) | undefined;
  readonly log: Log;
  /** Checks that this member is the leader. @throws RaftError */
  assertLeading(): void;
  /** Proposes a change and resolves when it is applied. It waits for a change that is pending already. @throws RaftError */
  propose(change: ConfChange): Promise<void>;
  isReachable(id: MemberId): boolean;
  /** Whether no member is one of SwarmKit's managers, as far as is known. Those do not support learners. */
  allKnowLearners(): boolean;
  /** Makes a snapshot, and drops the entries before it. */
  dropEntries?(): Promise<void>;
  transferLeadership(): Promise<MemberId>;
  /** The address that a member has announced for itself; undefined when it has not announced any. */
  learnedAddress(id: MemberId): string | undefined;
}

/** The most queued membership changes. It is far more than a group of three to seven managers needs, and bounds what retrying callers can pile up. */
const MAX_WAITING = 64;

export class MembershipChanges {
  readonly #deps: ChangeDependencies;
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  /** The ticks until a failed change is retried. */
  #backoffTicks = 0;

  constructor(dependencies: ChangeDependencies) {
    this.#deps = dependencies;
  }

  async join(nodeId: string, address: string, options: JoinOptions): Promise<JoinResult> {
    return this.#enqueue(async () => {
      const { roster, random, settings } = this.#deps;
      const known = roster.byNode(nodeId);
      if (known && !options.hasEmptyLog) {
        if (known.addr !== address)
          await this.#propose(ConfChangeType.ConfChangeUpdateNode, { ...known, addr: address });
        return this.#result(known.raftId);
      }
      await this.#probe(address);
      if (known?.raftId === this.#deps.self) {
        throw new RaftError(
          "membership-refused",
          `the joining node has the same node ID as the leader, ${nodeId}, and cannot join; the joining machine may be a clone of the leader`,
        );
      }
      // A member without its log does not know its votes and acknowledgements any more. Under its old id it could contradict them.
      if (known) await this.#remove(known.raftId, false);
      const raftId = newMemberId(random, (id) => roster.get(id) !== undefined || roster.isRemoved(id));
      const mayLearn = options.asLearner ?? (settings.learnersFirst && this.#deps.allKnowLearners());
      const asLearner = mayLearn && !options.isSwarmKit;
      if (options.isSwarmKit) await this.#hideLearners();
      if (!asLearner) await this.#untilVoterFits();
      const type = asLearner ? ConfChangeType.ConfChangeAddLearnerNode : ConfChangeType.ConfChangeAddNode;
      await this.#propose(type, { raftId, nodeId, addr: address, status: undefined });
      return this.#result(raftId);
    });
  }

  async remove(id: MemberId, force: boolean): Promise<void> {
    return this.#enqueue(() => this.#remove(id, force));
  }

  canRemove(id: MemberId): boolean {
    const { roster, self, isReachable } = this.#deps;
    if (!roster.isVoter(id)) return true;
    const rest = roster.confState.voters.filter((voter) => voter !== id);
    return haveQuorum(rest, (voter) => voter === self || isReachable(voter));
  }

  async untilRemovable(id: MemberId): Promise<boolean> {
    return this.#withinElectionTimeout(() => this.canRemove(id));
  }

  /**
   * Makes the changes that the leader decides on itself, one at each tick: it promotes learners that
   * have caught up, and records new addresses.
   */
  tick(): void {
    if (this.#waiting > 0 || --this.#backoffTicks > 0) return;
    const due = this.#promotion() ?? this.#addressChange();
    if (!due) return;
    const { member, type, what } = due;
    this.#enqueue(() => this.#propose(type, member)).then(
      () => this.#deps.log(`raft: ${what}`),
      (error: unknown) => {
        this.#backoffTicks = this.#deps.settings.electionTicks;
        this.#deps.log(`raft: ${what}: failed: ${(error as Error).message}`, "warning");
      },
    );
  }

  #promotion() {
    const { core, roster, settings, isReachable } = this.#deps;
    if (roster.confState.learners.length === 0) return undefined;
    const { commit } = core;
    const ready = core
      .status()
      .followers.find(
        ({ id, isLearner, match, state }) =>
          isLearner && state === "replicate" && match + settings.keepEntries >= commit && isReachable(id),
      );
    const member = ready && roster.get(ready.id);
    if (!member) return undefined;
    const what = `manager ${this.#nameOf(member.nodeId)} has caught up and is now a voter`;
    return { member, type: ConfChangeType.ConfChangeAddNode, what };
  }

  #addressChange() {
    const { roster, learnedAddress } = this.#deps;
    for (const member of roster.raftMembers()) {
      const address = learnedAddress(member.raftId);
      if (address === undefined || address === member.addr) continue;
      const what = `manager ${this.#nameOf(member.nodeId)} changed its address to ${address}, from ${member.addr}`;
      return { member: { ...member, addr: address }, type: ConfChangeType.ConfChangeUpdateNode, what };
    }
    return undefined;
  }

  #nameOf(nodeId: string): string {
    return this.#deps.hostnameOf?.(nodeId) || nodeId;
  }

  async #remove(id: MemberId, force: boolean): Promise<void> {
    const { roster, self } = this.#deps;
    const member = roster.get(id);
    if (!member) {
      if (roster.isRemoved(id)) return;
      throw new RaftError("membership-refused", `no manager has the Raft ID ${id}`);
    }
    if (roster.isVoter(id) && roster.confState.voters.length === 1) {
      throw new RaftError("membership-refused", "the last manager cannot be removed");
    }
    if (id === self) {
      const next = await this.#deps.transferLeadership();
      const name = this.#nameOf(roster.get(next)?.nodeId ?? next);
      throw new RaftError(
        "not-leader",
        `a leader cannot remove itself, so leadership was transferred to ${name}; try the removal again`,
      );
    }
    if (!force && !this.canRemove(id)) {
      throw new RaftError(
        "membership-refused",
        "the manager was not removed, because the cluster would lose its quorum; too few of the remaining managers are reachable; bring the unreachable managers back, or remove them first",
      );
    }
    await this.#propose(ConfChangeType.ConfChangeRemoveNode, member);
  }

  /** Checks that the joining member can be reached. @throws RaftError membership-refused when there is no response from the address */
  async #probe(address: string): Promise<void> {
    const { clock, settings, probe } = this.#deps;
    let cancel: (() => void) | undefined;
    const timeout = new Promise<never>((_, reject) => {
      cancel = clock.after(settings.probeTimeoutMs, () =>
        reject(new Error(`no response within ${settings.probeTimeoutMs} ms`)),
      );
    });
    try {
      await Promise.race([probe(address), timeout]);
    } catch (error) {
      throw new RaftError(
        "membership-refused",
        `the joining manager cannot be reached at ${address}: ${(error as Error).message}; check its advertised address and the firewall`,
      );
    } finally {
      cancel?.();
    }
    this.#deps.assertLeading();
  }

  /**
   * Makes sure that SwarmKit meets no learner. As the leader it would never promote one, and `docker swarm init --force-new-cluster` panics at
   * an entry that has added one.
   * @throws RaftError membership-refused
   */
  async #hideLearners(): Promise<void> {
    const [learner] = this.#deps.roster.members().filter(({ isVoter }) => !isVoter);
    if (learner) {
      throw new RaftError(
        "membership-refused",
        `manager ${learner.nodeId} is still catching up with the leader; ` +
          "a manager that runs Docker's swarm mode can join only when every manager has caught up; try again later, or demote the manager that is catching up",
      );
    }
    await this.#deps.dropEntries?.();
  }

  /**
   * Waits until a new voter is safe. One that is never heard from again raises the quorum for good, and two of them can make it
   * unreachable. While a voter is unreachable, the reachable ones must therefore be a quorum even if the new voter is counted and does
   * not respond (etcd's strict reconfiguration check).
   * @throws RaftError membership-refused when this is not so within an election timeout
   */
  async #untilVoterFits(): Promise<void> {
    const { roster, self, isReachable } = this.#deps;
    const voters = () => roster.confState.voters;
    const reachable = () => voters().filter((voter) => voter === self || isReachable(voter)).length;
    const fits = () => reachable() === voters().length || reachable() > Math.floor((voters().length + 1) / 2);
    if (await this.#withinElectionTimeout(fits)) return;
    throw new RaftError(
      "membership-refused",
      `only ${reachable()} of ${voters().length} managers are reachable; ` +
        "if the new manager failed, the cluster would lose its quorum; " +
        "bring the other managers back or remove them first",
    );
  }

  /** Whether a condition holds now, or at one of the ticks of an election timeout. @throws RaftError not-leader */
  async #withinElectionTimeout(condition: () => boolean): Promise<boolean> {
    const { settings, clock } = this.#deps;
    for (let ticks = 0; ; ticks++) {
      this.#deps.assertLeading();
      if (condition()) return true;
      if (ticks === settings.electionTicks) return false;
      await new Promise<void>((resolve) => clock.after(settings.tickMs, resolve));
    }
  }

  #propose(type: ConfChangeType, member: RaftMember): Promise<void> {
    this.#deps.assertLeading();
    return this.#deps.propose(memberChange(type, member));
  }

  #result(id: MemberId): JoinResult {
    const { roster } = this.#deps;
    return { id, members: roster.raftMembers(), removed: roster.removed() };
  }

  /** Runs a change after those that were requested earlier. @throws RaftError */
  #enqueue<T>(body: () => Promise<T>): Promise<T> {
    this.#deps.assertLeading();
    if (this.#waiting >= MAX_WAITING) {
      throw new RaftError("busy", "too many concurrent membership changes: try again");
    }
    this.#waiting++;
    const done = this.#last.then(() => {
      this.#deps.assertLeading();
      return body();
    });
    this.#last = done
      .catch(() => undefined)
      .finally(() => {
        this.#waiting--;
      });
    return done;
  }
}
