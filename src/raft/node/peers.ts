/** This member's connections to the others. Nothing is sent or received before {@link Peers.open}. */
import type { RaftMember } from "../../api/generated/docker/swarmkit/v1/raft.js";
import type { Message, SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import type { RaftMachine } from "../core/machine.js";
import type { MemberId } from "../core/member-id.js";
import type { LogStorage } from "../storage/log-storage.js";
import type { PeerStatus, Transport, TransportFactory } from "../transport/transport.js";
import type { Identity } from "./boot.js";
import { Contacts } from "./contacts.js";
import { Inbox } from "./inbox.js";
import { PeerAddressBook } from "./peer-address-book.js";
import type { Roster } from "./roster.js";
import type { RaftSettings } from "./settings.js";

export interface PeersDependencies {
  readonly self: MemberId;
  readonly core: RaftMachine;
  readonly storage: LogStorage;
  readonly roster: Roster;
  readonly settings: Pick<RaftSettings, "electionTicks">;
  /** Returns the newest snapshot's metadata; the index is 0 when there is none. */
  newestSnapshot(): SnapshotMetadata;
  takeSnapshot(): Promise<unknown>;
  wake(): void;
  /** Called when the other members report that this one was removed. */
  removed(): void;
  failed(error: unknown): void;
}

export function isSwarmKitPeer({ isSwarmKit, protocol }: PeerStatus): boolean {
  return isSwarmKit ?? protocol === "rpc";
}

export class Peers {
  readonly #deps: PeersDependencies;
  readonly #contacts = new Contacts();
  #membersAtJoin: readonly RaftMember[] = [];
  #inbox: Inbox | undefined;
  #transport: Transport | undefined;
  #addresses: PeerAddressBook | undefined;

  constructor(dependencies: PeersDependencies) {
    this.#deps = dependencies;
  }

  /** Announces this member to the others, and receives their messages from now on. */
  open(address: string, makeTransport: TransportFactory, identity: Identity): void {
    const { self: id, roster } = this.#deps;
    const self = { id, address };
    this.#inbox = new Inbox({
      ...this.#deps,
      contacts: this.#contacts,
      removedBefore: new Set(identity.removed),
      heardFrom: (from, announced) => this.#addresses?.heard(from, announced),
    });
    this.#transport = makeTransport(self, this.#inbox);
    this.#addresses = new PeerAddressBook(self, this.#transport);
    this.#membersAtJoin = identity.members;
    for (const member of [...roster.raftMembers(), ...this.membersAhead()]) this.#addresses.told(member);
  }

  /** Until a member's log has the entry that added it, it knows the present members only from the response to its request. */
  membersAhead(): readonly RaftMember[] {
    const { roster, self } = this.#deps;
    return roster.get(self) ? [] : this.#membersAtJoin.filter(({ raftId }) => !roster.isRemoved(raftId));
  }

  send(messages: readonly Message[]): void {
    this.#transport?.send(messages);
  }

  tick(): void {
    this.#contacts.tick();
  }

  /** Whether this member has heard from the other one within an election timeout. */
  isReachable(id: MemberId): boolean {
    return this.#contacts.isReachable(id, this.#deps.settings.electionTicks);
  }

  /** Whether no member is one of SwarmKit's managers, as far as is known. Those do not support learners. */
  get allKnowLearners(): boolean {
    return !this.status().some(isSwarmKitPeer);
  }

  isSwarmKit(id: MemberId): boolean {
    return this.status().some((peer) => peer.id === id && isSwarmKitPeer(peer));
  }

  /** The number of snapshots that are being read to be sent to peers. */
  get openSnapshots(): number {
    return this.#inbox?.openSnapshots ?? 0;
  }

  status(): readonly PeerStatus[] {
    return this.#transport?.peers() ?? [];
  }

  /** The address that a member has announced for itself; undefined when it has not announced any. */
  learnedAddress(id: MemberId): string | undefined {
    return this.#addresses?.learnedAddress(id);
  }

  /** Sets a new address for this member itself. */
  setAddress(address: string): void {
    this.#addresses?.moved(address);
  }

  /** Adds a member that the log names, or changes its address. */
  set(member: RaftMember): void {
    this.#addresses?.told(member);
  }

  remove(id: MemberId): void {
    this.#contacts.forget(id);
    if (id !== this.#deps.self) this.#addresses?.removed(id);
  }

  /** Replaces the list of members: all others are removed. */
  replace(members: readonly RaftMember[]): void {
    this.#addresses?.only(members);
  }

  /** Stops receiving messages. Outgoing ones may still be in flight until {@link stop} resolves. */
  end(): void {
    this.#inbox?.end();
  }

  async stop(): Promise<void> {
    await this.#transport?.stop();
  }
}
