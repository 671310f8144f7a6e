/**
 * One member of NetworkDB, as a pure machine: it is given the group's members, messages and the monotonic time, and says what to send. It sends
 * its own changes straight to every member that they concern, and passes on those of Docker's members. See docs/design/networkdb.md.
 */

import {
  NetworkEvent_Type,
  NodeEvent_Type,
  TableEvent_Type,
} from "../../../api/generated/docker/libnetwork/networkdb.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { isDockerMember } from "../../../model/network/gossip-member.js";
import type { GroupMember } from "../group.js";
import { MemberEntries, type Room } from "./member-entries.js";
import {
  type BulkSync,
  type Change,
  entryPath,
  type Message,
  type NetworkChange,
  type PushPull,
  type TableChange,
} from "./messages.js";
import { type Entry, type OwnChange, OwnEntries } from "./own-entries.js";
import { SyncSchedule } from "./sync-schedule.js";
import { tablesOf } from "./tables.js";

export interface NetworkDbOptions {
  readonly name: string;
  /** Returns a number in [0, 1). */
  readonly random: () => number;
  /** The Unix time in milliseconds at which the monotonic time is 0. */
  readonly epochMs: number;
  /** The limit on the memory for the entries of other members. */
  readonly roomBytes?: number;
}

export interface TableMember extends Pick<GroupMember, "name" | "address" | "state"> {
  /** When the member entered its state. */
  readonly sinceMs: number;
  /** Whether it has sent all its entries at some time. */
  readonly hasSynced: boolean;
  readonly entries: MemberEntries;
}

export type Output =
  /** Send over TCP, and call {@link NetworkDbMachine.deliveryFailed} if that fails. */
  | { readonly kind: "stream"; readonly to: TableMember; readonly message: Message }
  | { readonly kind: "datagram"; readonly to: TableMember; readonly message: Message }
  | { readonly kind: "broadcast"; readonly key: string; readonly message: Message }
  | { readonly kind: "pushPull"; readonly to: TableMember };

const ROOM_BYTES = 64 << 20;
/** How long the entries of a dead member are kept. That outlasts the restart of an agent, whose tasks run on. */
const DEAD_RETENTION_MS = 30_000;
/** How often one member of each kind is synced without a reason. Docker's interval is the same. */
const SYNC_INTERVAL_MS = 30_000;
/** Docker tells a change to a dozen members and relies on them to pass it on. If each tells this many more, one in 100,000 is missed. */
const FANOUT = 12;

export class NetworkDbMachine {
  readonly #options: NetworkDbOptions;
  readonly #own: OwnEntries;
  readonly #room: Room;
  readonly #members = new Map<string, TableMember>();
  readonly #syncs = new SyncSchedule();
  #outputs: Output[] = [];
  #maintainAtMs: number;
  #version = 0;

  constructor(options: NetworkDbOptions, nowMs: number) {
    this.#options = options;
    // The member's name stays over a restart, so its clock must not begin at zero as Docker's does.
    this.#own = new OwnEntries(options.name, Math.floor(options.epochMs + nowMs));
    this.#room = { bytes: options.roomBytes ?? ROOM_BYTES };
    this.#maintainAtMs = nowMs + SYNC_INTERVAL_MS;
  }

  /** Changes whenever {@link members} or their entries have changed. */
  get version(): number {
    return this.#version;
  }

  get members(): readonly TableMember[] {
    return [...this.#members.values()];
  }

  /** Whether the entries of other members have used nine tenths of their room. */
  get isNearlyFull(): boolean {
    return this.#room.bytes < (this.#options.roomBytes ?? ROOM_BYTES) / 10;
  }

  /** Returns whether a member is known to have this node's entries, and this node the member's. */
  isInSync({ name }: TableMember): boolean {
    return !this.#syncs.has(name);
  }

  /** Returns what there is to do since the last call. */
  drain(): Output[] {
    const outputs = this.#outputs;
    this.#outputs = [];
    return outputs;
  }

  /** The user state for a push/pull. Docker's new members learn from it whom to ask for a network's entries. */
  state(): PushPull {
    const events = [...this.#own.joins, ...this.#live().flatMap(({ entries }) => entries.events)];
    const networks = events.map(({ type, lTime, nodeName, networkId }) => {
      return { networkId, lTime, nodeName, leaving: type === NetworkEvent_Type.LEAVE };
    });
    return { kind: "pushPull", lTime: this.#own.nextTime(), nodeName: this.#options.name, networks };
  }

  /** Sets this node's networks, each with its entries. */
  setOwn(wanted: ReadonlyMap<string, readonly Entry[]>): void {
    const changes = this.#own.set(wanted);
    for (const { kind, type, networkId } of changes) {
      if (kind !== "network") continue;
      this.#version++;
      for (const member of this.#members.values()) {
        if (type === NetworkEvent_Type.LEAVE) member.entries.forgetEntries(networkId);
        else if (isLive(member) && member.entries.isOn(networkId)) this.#syncs.restart(member.name);
      }
    }
    this.#announce(changes);
  }

  memberChanged({ name, address, state, ageMs }: Omit<GroupMember, "port">, nowMs: number): void {
    const before = this.#members.get(name);
    // Docker leaves NetworkDB before it leaves the group.
    if (before?.state === "left" && state !== "alive") return;
    const { entries = new MemberEntries(this.#room), hasSynced = false } = before ?? {};
    const member = { name, address, state, sinceMs: nowMs - ageMs, hasSynced, entries };
    this.#members.set(name, member);
    this.#version++;
    if (state === "left") entries.clear();
    if (!isLive(member)) this.#syncs.end(name);
    else if (!before || !isLive(before) || before.address !== address) this.#syncs.restart(name);
  }

  /** Must be called when this node has refuted a rumour of its failure, at which Docker's members may have dropped its entries. */
  refuted(): void {
    for (const { name } of this.#live()) this.#syncs.restart(name);
  }

  deliveryFailed(name: string): void {
    if (isLive(this.#members.get(name))) this.#syncs.want(name);
  }

  receive(message: Message, nowMs: number): void {
    if (message.kind === "changes") this.#passOn(message.changes.filter((change) => this.#apply(change, nowMs)));
    else if (!this.#witness(message.lTime, nowMs)) return;
    else if (message.kind === "pushPull") this.#merge(message, nowMs);
    else this.#bulkSync(message, nowMs);
  }

  /** Must be called after other inputs, and a few times a second. */
  tick(nowMs: number): void {
    for (const member of this.#members.values()) {
      if (isLive(member) || nowMs - member.sinceMs < DEAD_RETENTION_MS) continue;
      member.entries.clear();
      this.#members.delete(member.name);
      this.#version++;
    }
    if (nowMs >= this.#maintainAtMs) this.#maintain(nowMs);
    for (const name of this.#syncs.take(nowMs)) this.#outputs.push({ kind: "pushPull", to: this.#members.get(name)! });
  }

  /** Announces that this member leaves for good. Docker takes one that only leaves the group for failed, and looks for it for a day. */
  leave(): void {
    const farewell = { type: NodeEvent_Type.LEAVE, lTime: this.#own.nextTime(), nodeName: this.#options.name };
    const message: Message = { kind: "changes", changes: [{ kind: "node", ...farewell }] };
    for (const to of this.#live()) this.#outputs.push({ kind: "datagram", to, message });
  }

  #live(): TableMember[] {
    return this.members.filter(isLive);
  }

  #maintain(nowMs: number): void {
    this.#maintainAtMs = nowMs + SYNC_INTERVAL_MS;
    for (const { entries } of this.#members.values()) entries.reap(nowMs);
    for (const isDocker of [true, false]) {
      const members = this.#live().filter(({ name }) => isDockerMember(name) === isDocker);
      for (const { name } of this.#sample(members, 1)) this.#syncs.want(name);
    }
  }

  /** A forged time near 2^53 could never be outbid, so the limit is the Unix time in microseconds. @returns whether the time is believed */
  #witness(lTime: number, nowMs: number): boolean {
    if (lTime > (this.#options.epochMs + nowMs) * 1000) return false;
    this.#own.witness(lTime);
    return true;
  }

  /** @returns whether the change is news about another member */
  #apply(change: Change, nowMs: number): boolean {
    const member = this.#members.get(change.nodeName);
    if (!this.#witness(change.lTime, nowMs) || !member || member.state === "left") return false;
    if (change.kind === "node") {
      const hasLeft = change.type === NodeEvent_Type.LEAVE && isDockerMember(member.name);
      if (hasLeft) this.memberChanged({ ...member, state: "left", ageMs: 0 }, nowMs);
      return hasLeft;
    }
    const { networkId } = change;
    const isShared = this.#own.joinOf(networkId) !== undefined;
    if (change.kind === "table" && !(isShared && tablesOf(member.name).includes(change.tableName))) return false;
    const wasOn = member.entries.isOn(networkId);
    if (!member.entries.apply(change, nowMs)) return false;
    if (isShared) this.#version++;
    if (isShared && !wasOn && member.entries.isOn(networkId) && isLive(member)) this.#syncs.restart(member.name);
    return true;
  }

  #passOn(news: readonly Change[]): void {
    const byNetwork = new Map<string, TableChange[]>();
    for (const change of news.filter(({ nodeName }) => isDockerMember(nodeName))) {
      if (change.kind === "table") getOrAdd(byNetwork, change.networkId, () => []).push(change);
      else {
        const key = `${change.nodeName}/${change.kind === "network" ? change.networkId : ""}`;
        this.#outputs.push({ kind: "broadcast", key, message: { kind: "changes", changes: [change] } });
      }
    }
    for (const [networkId, changes] of byNetwork) {
      const needsThem = ({ name, entries }: TableMember) =>
        entries.isOn(networkId) && changes.some(({ nodeName }) => nodeName !== name);
      for (const to of this.#sample(this.#live().filter(needsThem), FANOUT))
        this.#outputs.push({ kind: "datagram", to, message: { kind: "changes", changes } });
    }
  }

  #merge({ nodeName, networks }: PushPull, nowMs: number): void {
    const changes = networks.map(({ leaving, ...entry }): NetworkChange => {
      return { kind: "network", type: leaving ? NetworkEvent_Type.LEAVE : NetworkEvent_Type.JOIN, ...entry };
    });
    const member = this.#members.get(nodeName);
    if (this.#takeAll(changes, nowMs) && isLive(member)) this.#syncs.want(nodeName);
    const lTime = this.#own.nextTime();
    if (!member || !this.#syncs.introduced(nodeName, lTime)) return;
    const shared = this.#own.networkIds.filter((networkId) => member.entries.isOn(networkId));
    this.#sendAll(member, { lTime, unsolicited: true, networks: shared });
  }

  #bulkSync(sync: BulkSync, nowMs: number): void {
    const sender = this.#members.get(sync.nodeName);
    if (!sender) return;
    this.#takeAll(sync.changes, nowMs);
    if (sync.unsolicited) {
      // Docker waits for an answer whose time is later than its request's.
      this.#sendAll(sender, { lTime: this.#own.nextTime(), unsolicited: false, networks: sync.networks });
      return;
    }
    const requestTime = this.#syncs.requestTimeOf(sender.name);
    if (requestTime === undefined || sync.lTime <= requestTime || !this.#hasOwnEntries(sender, sync, requestTime))
      return;
    this.#syncs.end(sender.name);
    this.#members.set(sender.name, { ...sender, hasSynced: true });
    this.#version++;
  }

  /** Applies what a member holds, and corrects what it holds of this node. @returns whether there was something to correct */
  #takeAll(changes: readonly Change[], nowMs: number): boolean {
    const corrections: OwnChange[] = [];
    for (const change of changes) {
      if (change.nodeName !== this.#options.name) this.#apply(change, nowMs);
      else if (change.kind !== "node" && this.#witness(change.lTime, nowMs)) {
        const correction = this.#own.correct(change);
        if (correction) corrections.push(correction);
      }
    }
    this.#announce(corrections);
    return corrections.length > 0;
  }

  /** Docker silently drops the entries of a member that it does not know on their network yet, so its answer is searched for them. */
  #hasOwnEntries(member: TableMember, { changes, networks }: BulkSync, beforeTime: number): boolean {
    const place = (entry: TableChange) => `${entry.networkId}/${entryPath(entry)}`;
    const held = new Map<string, number>();
    for (const change of changes) {
      const isOwn = change.kind === "table" && change.nodeName === this.#options.name;
      if (isOwn && change.type !== TableEvent_Type.DELETE) held.set(place(change), change.lTime);
    }
    return networks
      .filter((networkId) => member.entries.isOn(networkId))
      .flatMap((networkId) => this.#ownEntriesFor(member, networkId))
      .every((entry) => entry.lTime > beforeTime || (held.get(place(entry)) ?? 0) >= entry.lTime);
  }

  #ownEntriesFor({ name }: TableMember, networkId: string): readonly TableChange[] {
    return this.#own.entriesOf(networkId).filter(({ tableName }) => tablesOf(name).includes(tableName));
  }

  /** One of our members also gets its own entries back, as Docker would send them, so that it can check them. */
  #sendAll(to: TableMember, header: Pick<BulkSync, "lTime" | "unsolicited" | "networks">): void {
    const entries = [...new Set(header.networks)].flatMap((networkId) => [
      ...this.#ownEntriesFor(to, networkId),
      ...(isDockerMember(to.name) ? [] : to.entries.recordsOf(networkId)),
    ]);
    const changes = [...this.#own.joins, ...entries];
    const message: Message = { kind: "bulkSync", ...header, nodeName: this.#options.name, changes };
    this.#outputs.push({ kind: "stream", to, message });
  }

  /** Every member learns of networks. Entries go to the members of their network, behind the join that makes them count. */
  #announce(changes: readonly OwnChange[]): void {
    if (changes.length === 0) return;
    const events = changes.filter(({ kind }) => kind === "network");
    for (const to of this.#live()) {
      const entries = changes.filter(
        (change) =>
          change.kind === "table" && to.entries.isOn(change.networkId) && tablesOf(to.name).includes(change.tableName),
      );
      const joins = entries.map(({ networkId }) => this.#own.joinOf(networkId)!);
      const all = [...new Set([...events, ...joins]), ...entries];
      if (all.length > 0) this.#outputs.push({ kind: "stream", to, message: { kind: "changes", changes: all } });
    }
  }

  #sample(members: TableMember[], count: number): TableMember[] {
    const take = () => members.splice(Math.floor(this.#options.random() * members.length), 1)[0]!;
    return Array.from({ length: Math.min(count, members.length) }, take);
  }
}

export function isLive(member: Pick<TableMember, "state"> | undefined): boolean {
  return member?.state === "alive" || member?.state === "suspect";
}
