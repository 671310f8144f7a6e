/**
 * Moves what the rules of allow lists have recorded from the kernel into the node's history, and counts it for the
 * metrics. A namespace without a list is not read, and neither are the records of a rule whose counter stands still.
 */
import { NetlinkError } from "../../../../native-bindings/netlink/errors.js";
import { NftSocket } from "../../../../native-bindings/nftables/socket.js";
import { MAX_RECORDS } from "../../../../netns/packet-filter/address-set.js";
import { type RuleCount, readRuleCounts } from "../../../../netns/packet-filter/nftables-counts.js";
import type { PacketRules } from "../../../../netns/packet-filter/rules.js";
import type { RefusalHistory as Report } from "../../../api/generated/tswarm/v1/link.js";
import { attempt } from "../../../async/attempt.js";
import { LastResult } from "../../../async/last-result.js";
import { ALLOW_FROM_LABEL, ALLOW_TO_LABEL } from "../../../model/network/allow-lists.js";
import { nameOwnerOf } from "../../../model/network/task-allow-lists.js";
import type { RefusedName } from "../../dns/listed-names.js";
import type { RefusalTotal } from "../data-plane/data-plane-protocol.js";
import type { KernelPort, TargetNamespace } from "../kernel/kernel-port.js";
import type { WantedState } from "../wanted/wanted-state.js";
import { type RecordingRule, recordingRules } from "./list-rules.js";
import { type Reading, recordChanges, unexpired } from "./record-changes.js";
import { MAX_REMEMBERED, RefusalHistory, type Refused } from "./refusal-history.js";
import { recordsOf } from "./refusals.js";

/** After this many records of clients, the host's other rules wait for the next reading, however many are flooded. */
const MAX_CLIENTS_PER_READING = 2 * MAX_RECORDS;
/** The most clients, and the most destinations, in an observation. One answer holds those of all nodes. */
const MAX_OBSERVED = 50;
/** How long a total outlives its list on this node, as between two tasks of a service that keeps failing. */
const TOTAL_KEPT_MS = 3_600_000;
/** Two readings give one packet times that differ by less than this, also on a busy host. */
const SAME_TIME_MS = 2000;

/** What was last read of one rule. */
interface RuleState extends RuleCount {
  /** The rule's counter when its records were last read, and the time of that. */
  readonly readPackets: number;
  readonly readMs: number;
  readonly records: Reading;
}

export class RefusalCollector {
  readonly history = new RefusalHistory();
  readonly #kernel: Pick<KernelPort, "inside">;
  readonly #wanted: WantedState;
  readonly #appliedHostRules: () => PacketRules;
  readonly #hostRules = new LastResult<readonly RecordingRule[]>();
  /** By the sandbox's id, which is empty for the host, and by the rule's key. */
  readonly #states = new Map<string, ReadonlyMap<string, RuleState>>();
  readonly #totals = new Map<string, RefusalTotal & { readonly seenMs: number }>();
  /** Until all rules were read once, their counts may be those that an earlier agent has taken already. */
  #isInheriting = true;

  /** @param appliedHostRules returns no rules before the first pass, and after a teardown */
  constructor(kernel: Pick<KernelPort, "inside">, wanted: WantedState, appliedHostRules: () => PacketRules) {
    this.#kernel = kernel;
    this.#wanted = wanted;
    this.#appliedHostRules = appliedHostRules;
  }

  collectSandbox(sandboxId: string): void {
    if (this.#wanted.tasks.get(sandboxId)?.allowTo) {
      this.#collect({ sandboxId }, recordingRules(this.#wanted.sandboxRules(sandboxId)));
    } else this.#states.delete(sandboxId);
  }

  /** Must be called before a sandbox goes, since a program whose call is refused often ends at once. */
  releaseSandbox(sandboxId: string): void {
    this.collectSandbox(sandboxId);
    this.#states.delete(sandboxId);
  }

  /** Reads the host, after all sandboxes were read. @returns the counts since the agent started */
  endRound(): readonly RefusalTotal[] {
    this.#collectHost();
    if (this.#appliedHostRules().length > 0) this.#isInheriting = false;
    const nowMs = Date.now();
    this.history.expire(nowMs);
    for (const [key, { seenMs }] of this.#totals) if (nowMs - seenMs > TOTAL_KEPT_MS) this.#totals.delete(key);
    return [...this.#totals.values()].map(({ seenMs: _, ...total }) => total);
  }

  /**
   * Returns the latest clients of a service up to now, and its destinations up to each sandbox's last collection.
   * @param serviceId empty for all
   */
  observe(serviceId: string): Report {
    const isAsked = (one: { readonly serviceId: string }): boolean => serviceId === "" || one.serviceId === serviceId;
    this.#collectHost();
    return this.#withNames(this.history.report(isAsked, MAX_OBSERVED, Date.now()));
  }

  /** Returns all destinations of some services, up to now. */
  destinationsOf(serviceIds: readonly string[]): Report {
    const isAsked = ({ serviceId }: { readonly serviceId: string }): boolean => serviceIds.includes(serviceId);
    for (const task of this.#wanted.tasks.values()) if (isAsked(task)) this.collectSandbox(task.id);
    this.#collectHost();
    const report = this.history.report(
      (one) => one.label === ALLOW_TO_LABEL && isAsked(one),
      MAX_REMEMBERED,
      Date.now(),
    );
    return this.#withNames(report);
  }

  /** Remembers look-ups that the resolver has refused. */
  addLookUps(refused: readonly RefusedName[]): void {
    const common = { label: ALLOW_TO_LABEL, protocol: "", port: 0, isLookUp: true, lastMs: Date.now() } as const;
    for (const { name, ...one } of refused) this.history.add({ ...one, ...common, peer: name });
  }

  #withNames(report: Report): Report {
    const entries = report.entries.map((entry) => {
      const ownerId = nameOwnerOf({ id: entry.taskId, serviceId: entry.serviceId });
      const listedName = entry.label === ALLOW_TO_LABEL ? this.#wanted.names.nameOf(ownerId, entry.peer) : undefined;
      return listedName === undefined ? entry : { ...entry, listedName };
    });
    return { ...report, entries };
  }

  #collectHost(): void {
    const all = this.#appliedHostRules();
    this.#collect(
      "host",
      this.#hostRules.get([all], () => recordingRules(all)),
    );
  }

  /** A namespace or a rule that is missing has refused nothing; the resync reports and repairs it. */
  #collect(place: TargetNamespace, rules: readonly RecordingRule[]): void {
    const id = place === "host" ? "" : place.sandboxId;
    if (rules.length === 0) {
      this.#states.delete(id);
      return;
    }
    using socket = attempt(() => this.#kernel.inside(place, () => NftSocket.open()), Error);
    const counts = socket && attempt(() => readRuleCounts(socket, rules), Error);
    if (!counts) return;
    const known = this.#states.get(id);
    const states = new Map<string, RuleState>();
    const waitingSince = ({ key }: RecordingRule): number => known?.get(key)?.readMs ?? 0;
    const nowMs = Date.now();
    let clients = 0;
    for (const rule of rules.toSorted((a, b) => waitingSince(a) - waitingSince(b))) {
      const count = counts.get(rule.key);
      if (!count) continue;
      const last = known?.get(rule.key);
      const isInherited = !last && this.#isInheriting;
      // A rule that was written again has begun at 0.
      const before = last?.handle === count.handle && last.packets <= count.packets ? last : undefined;
      const { readPackets = 0, readMs = 0, records = new Map() } = before ?? {};
      const isOfClients = rule.owner.label === ALLOW_FROM_LABEL;
      if (count.packets === readPackets) {
        states.set(rule.key, { ...count, readPackets, readMs, records: unexpired(records, nowMs) });
      } else if (isOfClients && clients >= MAX_CLIENTS_PER_READING) {
        states.set(rule.key, { ...count, readPackets, readMs, records });
      } else {
        const reading = attempt(() => readingOf(socket, rule), NetlinkError) ?? records;
        states.set(rule.key, { ...count, readPackets: count.packets, readMs: nowMs, records: reading });
        if (isOfClients) clients += reading.size;
        if (reading.size >= MAX_RECORDS) this.history.noteOmitted(rule.owner.label, nowMs);
        const changes = recordChanges(records, reading);
        // One more than the table holds is enough to make it note that it was full.
        for (const one of changes.slice(-MAX_REMEMBERED - 1)) this.history.add(isInherited ? this.#news(one) : one);
      }
      this.#addToTotal(rule, isInherited ? 0 : count.packets - (before?.packets ?? 0), nowMs);
    }
    this.#states.set(id, states);
  }

  /** Of a record that an earlier agent has read, only its time shows that there was another connection since. */
  #news(record: Refused): Refused {
    const savedMs = this.history.lastMsOf(record);
    return savedMs === undefined ? record : { ...record, count: record.lastMs > savedMs + SAME_TIME_MS ? 1 : 0 };
  }

  #addToTotal({ owner }: RecordingRule, added: number, seenMs: number): void {
    const { label, serviceName = owner.serviceId } = owner;
    const key = `${label} ${serviceName}`;
    const connections = (this.#totals.get(key)?.connections ?? 0) + added;
    this.#totals.set(key, { serviceName, label, connections, seenMs });
  }
}

function readingOf(socket: NftSocket, rule: RecordingRule): Reading {
  const records = recordsOf(socket, rule);
  const [{ serviceId }, nowMs] = [rule.owner, Date.now()];
  return new Map(
    records.map(({ id, address, ageMs, ...one }) => [id, { ...one, serviceId, peer: address, lastMs: nowMs - ageMs }]),
  );
}
