/**
 * This node's networks and entries in NetworkDB, with its Lamport clock. Nothing is kept of what was deleted: whatever another member still has
 * under this node's name is corrected when that member shows it. The class is pure.
 */
import { NetworkEvent_Type, TableEvent_Type } from "../../../api/generated/docker/libnetwork/networkdb.js";
import { entryPath, type NetworkChange, REAP_SECONDS, type TableChange } from "./messages.js";

/** An entry that should exist. */
export type Entry = Pick<TableChange, "type" | "tableName" | "key" | "value">;
export type OwnChange = NetworkChange | TableChange;

interface OwnNetwork {
  joined: NetworkChange;
  readonly entries: Map<string, TableChange>;
}

export class OwnEntries {
  readonly #name: string;
  readonly #networks = new Map<string, OwnNetwork>();
  #lTime: number;

  /** @param lTime a time after all that an earlier run has used, as far as that is known */
  constructor(name: string, lTime: number) {
    this.#name = name;
    this.#lTime = lTime;
  }

  get networkIds(): readonly string[] {
    return [...this.#networks.keys()];
  }

  get joins(): readonly NetworkChange[] {
    return [...this.#networks.values()].map(({ joined }) => joined);
  }

  joinOf(networkId: string): NetworkChange | undefined {
    return this.#networks.get(networkId)?.joined;
  }

  entriesOf(networkId: string): readonly TableChange[] {
    return [...(this.#networks.get(networkId)?.entries.values() ?? [])];
  }

  witness(lTime: number): void {
    this.#lTime = Math.max(this.#lTime, lTime);
  }

  nextTime(): number {
    return ++this.#lTime;
  }

  /** Makes these the node's networks and entries. @returns the changes, in the order in which others must apply them */
  set(wanted: ReadonlyMap<string, readonly Entry[]>): OwnChange[] {
    const changes: OwnChange[] = [];
    for (const networkId of this.networkIds) {
      if (wanted.has(networkId)) continue;
      this.#networks.delete(networkId);
      changes.push(this.#networkChange(networkId, NetworkEvent_Type.LEAVE));
    }
    for (const [networkId, entries] of wanted) {
      if (!this.#networks.has(networkId)) {
        const joined = this.#networkChange(networkId, NetworkEvent_Type.JOIN);
        this.#networks.set(networkId, { joined, entries: new Map() });
        changes.push(joined);
      }
      changes.push(...this.#setEntries(networkId, entries));
    }
    return changes;
  }

  /** Outbids what another member has under this node's name, if it is wrong and would not yield to the truth. */
  correct(held: OwnChange): OwnChange | undefined {
    const network = this.#networks.get(held.networkId);
    if (held.kind === "network") {
      const isJoined = held.type === NetworkEvent_Type.JOIN;
      if (!network) return isJoined ? this.#networkChange(held.networkId, NetworkEvent_Type.LEAVE) : undefined;
      if (isJoined || held.lTime < network.joined.lTime) return undefined;
      network.joined = this.#networkChange(held.networkId, NetworkEvent_Type.JOIN);
      return network.joined;
    }
    if (!network) return undefined;
    const isDeleted = held.type === TableEvent_Type.DELETE;
    const own = network.entries.get(entryPath(held));
    if (!own) return isDeleted ? undefined : this.#deletion(held);
    if (held.lTime < own.lTime || (!isDeleted && held.value.equals(own.value))) return undefined;
    return this.#put(held.networkId, own);
  }

  #setEntries(networkId: string, wanted: readonly Entry[]): TableChange[] {
    const { entries } = this.#networks.get(networkId)!;
    const paths = new Set(wanted.map(entryPath));
    // Deletions come first, since a new entry may have the address of an old one; and in reverse, so that a backend goes before its FDB entry.
    const gone = [...entries.values()].filter((entry) => !paths.has(entryPath(entry))).reverse();
    for (const entry of gone) entries.delete(entryPath(entry));
    const changed = wanted.filter((entry) => !entries.get(entryPath(entry))?.value.equals(entry.value));
    return [...gone.map((entry) => this.#deletion(entry)), ...changed.map((entry) => this.#put(networkId, entry))];
  }

  #put(networkId: string, { type, tableName, key, value }: Entry): TableChange {
    const owned = { lTime: this.nextTime(), nodeName: this.#name, networkId, residualReapTime: 0 };
    const entry: TableChange = { kind: "table", type, tableName, key, value, ...owned };
    this.#networks.get(networkId)!.entries.set(entryPath(entry), entry);
    return entry;
  }

  /** A deletion keeps the value, from which Docker reads what to remove. */
  #deletion(entry: TableChange): TableChange {
    return { ...entry, type: TableEvent_Type.DELETE, lTime: this.nextTime(), residualReapTime: REAP_SECONDS };
  }

  #networkChange(networkId: string, type: NetworkEvent_Type): NetworkChange {
    return { kind: "network", type, lTime: this.nextTime(), nodeName: this.#name, networkId };
  }
}
