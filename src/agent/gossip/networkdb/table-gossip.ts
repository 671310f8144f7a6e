/** The shell around the NetworkDB machine: it connects the machine to the group, and offers rows. It does nothing in a cluster without Docker's nodes. */

import { type DockerNodes_Node, EndpointState } from "../../../api/generated/tswarm/v1/link.js";
import type { Log } from "../../../log/log.js";
import { isDockerMember } from "../../../model/network/gossip-member.js";
import type { Endpoint, TaskRow } from "../../cluster-view.js";
import type { RowGossip } from "../../link/merged-directory.js";
import type { GossipedRows } from "../../link/merged-rows.js";
import type { TableGroup } from "../group.js";
import { believedRows } from "./believed-rows.js";
import { decodeMessage, encodeMessage } from "./messages.js";
import { isLive, NetworkDbMachine, type Output, type TableMember } from "./networkdb-machine.js";
import { entriesOf, type TableNetwork } from "./tables.js";

export interface TableGossipOptions {
  readonly nodeId: string;
  readonly tunnelAddress: string;
  readonly group: TableGroup;
  readonly networks: () => ReadonlyMap<string, TableNetwork>;
  /** Returns Docker's nodes as the managers name them; undefined while no manager does. */
  readonly dockerNodes: () => readonly DockerNodes_Node[] | undefined;
  /** Returns whether the relay delivers the rows of our nodes. */
  readonly hasRelay: () => boolean;
  readonly log: Log;
}

interface Wait {
  readonly networkId: string;
  readonly earliestMs: number;
  readonly deadlineMs: number;
  readonly done: (outcome: "applied" | "deadline") => void;
}

/** How long changes are collected, so that a burst becomes one message. */
const BATCH_MS = 20;
const TICK_MS = 100;
/** The time that another node gets to apply a row. */
const APPLY_MS = 100;
/** The same for a draining task, where a late node loses requests. Docker waits as long. */
const DRAIN_MS = 2000;
/** Listeners are called this often even without news, since old rows expire. */
const NOTIFY_MS = 5000;

export class TableGossip implements RowGossip {
  readonly #options: TableGossipOptions;
  readonly #listeners: (() => void)[] = [];
  readonly #waits = new Set<Wait>();
  /** Exists while the node runs and the cluster has nodes of Docker. */
  #machine: NetworkDbMachine | undefined;
  #isStarted = false;
  #isWanted = false;
  #own: { readonly networkIds: ReadonlySet<string>; readonly rows: readonly TaskRow[] } | undefined;
  #isOwnSent = false;
  #incarnation = 0;
  #notified = { version: 0, atMs: 0 };
  #hasWarned = false;
  #ticks: NodeJS.Timeout | undefined;
  #batch: NodeJS.Timeout | undefined;

  constructor(options: TableGossipOptions) {
    this.#options = options;
    const { group } = options;
    group.onMessage((payload) => this.#received(payload));
    group.shareState(() => this.#machine && encodeMessage(this.#machine.state()));
    group.onMember((member) => {
      this.#machine?.memberChanged(member, performance.now());
      this.#soon();
    });
  }

  get isInSync(): boolean {
    const members = this.#awaited();
    return members.some(({ name }) => isDockerMember(name)) && members.every(({ hasSynced }) => hasSynced);
  }

  /** Starts. The node's tasks of an earlier run must be known, or Docker's nodes would lose them for a moment. */
  start(): void {
    this.#isStarted = true;
    this.setWanted(this.#isWanted);
    if (this.#isWanted) this.#notify(performance.now());
  }

  /** @param leave whether the node leaves the cluster */
  stop(leave: boolean): void {
    if (leave) this.#machine?.leave();
    this.#send();
    this.#isStarted = false;
    this.setWanted(this.#isWanted);
  }

  setWanted(isWanted: boolean): void {
    const { nodeId, group } = this.#options;
    this.#isWanted = isWanted;
    if (!isWanted || !this.#isStarted) {
      clearInterval(this.#ticks);
      clearTimeout(this.#batch);
      this.#machine = undefined;
      this.#own = undefined;
      this.#batch = undefined;
      for (const { done } of this.#waits) done(isWanted ? "deadline" : "applied");
      this.#waits.clear();
    } else if (!this.#machine) {
      const nowMs = performance.now();
      this.#machine = new NetworkDbMachine({ name: nodeId, random: Math.random, epochMs: Date.now() - nowMs }, nowMs);
      for (const member of group.members()) this.#machine.memberChanged(member, nowMs);
      this.#ticks = setInterval(() => this.#step(), TICK_MS);
    }
  }

  setOwn(networkIds: ReadonlySet<string>, rows: readonly TaskRow[]): void {
    const before = this.#own;
    const isSame = before?.rows.length === rows.length && rows.every((row, index) => row === before.rows[index]);
    if (!this.#machine || (isSame && before.networkIds === networkIds)) return;
    this.#own = { networkIds, rows };
    this.#isOwnSent = false;
    // A first message without the node's rows would tell others that it has none.
    if (before) this.#soon();
    else this.#sendOwn();
  }

  rows(): GossipedRows {
    const { tunnelAddress, networks, dockerNodes } = this.#options;
    const members = this.#machine?.members ?? [];
    return believedRows({ tunnelAddress, members, networks: [...networks().values()], dockerNodes: dockerNodes() });
  }

  spread({ networkId, state }: Endpoint, timeoutMs: number): Promise<"applied" | "deadline"> {
    if (timeoutMs === 0) return Promise.resolve("deadline");
    const nowMs = performance.now();
    const earliestMs = nowMs + BATCH_MS + (state === EndpointState.ENDPOINT_DRAINING ? DRAIN_MS : APPLY_MS);
    return new Promise((done) => this.#waits.add({ networkId, earliestMs, deadlineMs: nowMs + timeoutMs, done }));
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Returns the members whose rows this node needs from gossip. */
  #awaited(): readonly TableMember[] {
    const hasRelay = this.#options.hasRelay();
    return (this.#machine?.members ?? []).filter((one) => isLive(one) && (!hasRelay || isDockerMember(one.name)));
  }

  #received(payload: Uint8Array): void {
    const message = this.#machine && decodeMessage(payload);
    if (!message) return;
    this.#machine!.receive(message, performance.now());
    this.#send();
    this.#soon();
  }

  #soon(): void {
    if (this.#machine) this.#batch ??= setTimeout(() => this.#step(), BATCH_MS);
  }

  #step(): void {
    const { group, log } = this.#options;
    const machine = this.#machine!;
    const nowMs = performance.now();
    clearTimeout(this.#batch);
    this.#batch = undefined;
    if (group.incarnation !== this.#incarnation) machine.refuted();
    this.#incarnation = group.incarnation;
    this.#sendOwn();
    machine.tick(nowMs);
    this.#send();
    if (machine.isNearlyFull && !this.#hasWarned)
      log(
        "this node's gossip table is 90 % full; the table holds the task states that other nodes send directly; when the table is full, this node learns of further tasks only from the managers",
        "warning",
      );
    this.#hasWarned = machine.isNearlyFull;
    if (machine.version !== this.#notified.version || nowMs - this.#notified.atMs >= NOTIFY_MS) this.#notify(nowMs);
    this.#endWaits(machine, nowMs);
  }

  #notify(nowMs: number): void {
    this.#notified = { version: this.#machine!.version, atMs: nowMs };
    for (const listener of this.#listeners) listener();
  }

  #endWaits(machine: NetworkDbMachine, nowMs: number): void {
    if (this.#waits.size === 0) return;
    const members = this.#awaited();
    const behind = members.filter((member) => !machine.isInSync(member));
    for (const wait of this.#waits) {
      const isMissed = ({ hasSynced, entries }: TableMember) => !hasSynced || entries.isOn(wait.networkId);
      const isApplied = nowMs >= wait.earliestMs && members.length > 0 && !behind.some(isMissed);
      if (!isApplied && nowMs < wait.deadlineMs) continue;
      this.#waits.delete(wait);
      wait.done(isApplied ? "applied" : "deadline");
    }
  }

  #sendOwn(): void {
    if (!this.#own || this.#isOwnSent) return;
    this.#isOwnSent = true;
    const { nodeId, networks } = this.#options;
    const { networkIds, rows } = this.#own;
    const entries = [...networkIds]
      .flatMap((networkId) => networks().get(networkId) ?? [])
      .map((network) => {
        const onNetwork = rows.filter(({ endpoint }) => endpoint.networkId === network.id);
        return [network.id, entriesOf(nodeId, network, onNetwork)] as const;
      });
    this.#machine!.setOwn(new Map(entries));
    this.#send();
  }

  #send(): void {
    for (const output of this.#machine?.drain() ?? []) this.#carryOut(output);
  }

  #carryOut(output: Output): void {
    const { group } = this.#options;
    if (output.kind === "pushPull") group.pushPull(output.to.address);
    else if (output.kind === "broadcast") group.broadcast(output.key, encodeMessage(output.message));
    else if (output.kind === "datagram") group.send(output.to.address, encodeMessage(output.message));
    else {
      const { name, address } = output.to;
      group.deliver(address, encodeMessage(output.message), () => this.#machine?.deliveryFailed(name));
    }
  }
}
