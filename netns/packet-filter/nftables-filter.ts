/**
 * The nf_tables back-end, which writes the tables `ip tswarm` and `ip6 tswarm` over netlink. Reading them costs a few dumps. A
 * change replaces the rules that differ in one transaction, so a packet meets either only old or only new rules.
 */
import { NetlinkError } from "../../native-bindings/netlink/errors.js";
import { NftBatch } from "../../native-bindings/nftables/batch.js";
import { decodeComment } from "../../native-bindings/nftables/comment.js";
import * as nft from "../../native-bindings/nftables/constants.js";
import { describeExpression } from "../../native-bindings/nftables/expression-text.js";
import type { SetElement, TableId } from "../../native-bindings/nftables/objects.js";
import { NftSocket, NftTransactionError } from "../../native-bindings/nftables/socket.js";
import { isNamedSet } from "./address-set.js";
import { splitByKernel } from "./kernel-families.js";
import { compareTables, describePortSet, type ObservedTable } from "./nftables-compare.js";
import { type CompiledTable, compileRules } from "./nftables-compile.js";
import { describeMap } from "./nftables-maps.js";
import { removeTable, writeTables } from "./nftables-write.js";
import type { PacketFilter, PacketRules, RuleDrift } from "./rules.js";
import { validateRules } from "./validate.js";

export const DEFAULT_TABLE = "tswarm";

/** Number of attempts: a conflict with another writer is worth a retry, but an error that keeps coming back has another cause. */
const TRIES = 3;
/** Error codes that mean that the ruleset may have changed since it was read. */
const OUTDATED: ReadonlySet<string> = new Set(["ENOENT", "EEXIST", "EBUSY"]);

export interface NftablesFilterOptions {
  /** Name of the table in both address families. Everything in it belongs to this filter. */
  readonly table?: string;
  /** Whether the kernel has conntrack zones; without them, rules that use them are left out. */
  readonly hasZones?: boolean;
}

export class NftablesFilter implements PacketFilter {
  readonly name = "nftables";
  readonly #table: string;
  readonly #hasZones: boolean;

  constructor(options: NftablesFilterOptions = {}) {
    this.#table = options.table ?? DEFAULT_TABLE;
    this.#hasZones = options.hasZones ?? true;
  }

  /**
   * Writes the wanted rules when any differ.
   * @throws PacketRuleError, NftTransactionError, NetlinkError, NetlinkTransportError, SystemCallError
   */
  apply(wanted: PacketRules): { readonly changed: number } {
    validateRules(wanted);
    const compiled = compileRules(this.#split(wanted).effective);
    using socket = NftSocket.open();
    for (let attempt = 1; ; attempt++) {
      const found = this.#readTables(socket);
      const drift = compareTables(compiled, found);
      const kept = new Set(drift.flatMap(({ key, state }) => (state === "present" ? key : [])));
      const changed = drift.length - kept.size;
      if (changed === 0) return { changed };
      try {
        const withSets = found.map((table) => ({ ...table, sets: this.#namedSets(socket, table.family) }));
        socket.commit(this.#changes(compiled, withSets, kept));
        return { changed };
      } catch (error) {
        // Other programs may have written since the tables were read: an object to change no longer exists, or one to add exists
        // already.
        const isKernels = error instanceof NftTransactionError || error instanceof NetlinkError;
        const outdated = isKernels && OUTDATED.has(error.code);
        if (!outdated || attempt === TRIES) throw error;
      }
    }
  }

  /**
   * Compares the rules with the wanted ones without writing anything.
   * @throws PacketRuleError, NetlinkError, NetlinkTransportError, SystemCallError
   */
  observe(wanted: PacketRules): readonly RuleDrift[] {
    validateRules(wanted);
    const { effective, moot } = this.#split(wanted);
    using socket = NftSocket.open();
    return [...compareTables(compileRules(effective), this.#readTables(socket)), ...moot];
  }

  #split(wanted: PacketRules): ReturnType<typeof splitByKernel> {
    return splitByKernel(this.#hasZones ? wanted : wanted.filter(({ action }) => action.kind !== "zone"));
  }

  /**
   * Removes the tables of this filter.
   * @throws NftTransactionError, NetlinkTransportError, SystemCallError
   */
  clear(): void {
    using socket = NftSocket.open();
    const batch = new NftBatch();
    for (const { family } of this.#ourTables(socket)) removeTable(batch, this.#id(family));
    socket.commit(batch);
  }

  #changes(compiled: readonly CompiledTable[], found: readonly ObservedTable[], kept: ReadonlySet<string>): NftBatch {
    const batch = new NftBatch();
    const unwanted = found.filter(({ family }) => !compiled.some((table) => table.family === family));
    for (const { family } of unwanted) removeTable(batch, this.#id(family));
    writeTables(batch, this.#table, compiled, found, kept);
    return batch;
  }

  #id(family: "ip" | "ip6"): TableId & { readonly family: "ip" | "ip6" } {
    return { family, table: this.#table };
  }

  #ourTables(socket: NftSocket): { readonly family: "ip" | "ip6"; readonly dormant: boolean }[] {
    const tables = socket.tables();
    return (["ip", "ip6"] as const).flatMap((family) => {
      const table = tables.find((candidate) => candidate.family === family && candidate.table === this.#table);
      return table ? [{ family, dormant: ((table.flags ?? 0) & nft.NFT_TABLE_F_DORMANT) !== 0 }] : [];
    });
  }

  #namedSets(socket: NftSocket, family: "ip" | "ip6"): readonly string[] {
    return socket.sets(this.#id(family)).flatMap(({ name }) => (isNamedSet(name) ? name : []));
  }

  #readTables(socket: NftSocket): ObservedTable[] {
    return this.#ourTables(socket).map(({ family, dormant }) => {
      const id = this.#id(family);
      const nameSet = (name: string) => (isNamedSet(name) ? name : describeElements(socket.elements({ ...id, name })));
      return {
        family,
        dormant,
        chains: socket.chains(family).filter(({ table }) => table === this.#table),
        rules: socket.rules(id).map(({ chain, handle, userdata, expressions }) => ({
          key: decodeComment(userdata) ?? `unknown:${chain}:${handle}`,
          chain,
          handle,
          text: expressions.map((expression) => describeExpression(expression, nameSet)).join("; "),
        })),
      };
    });
  }
}

function describeElements(elements: readonly SetElement[]): string {
  return elements[0]?.value
    ? describeMap(elements)
    : describePortSet(elements.flatMap(({ key }) => (key ? [key] : [])));
}
