/** Reads the iptables tables and the nf_tables generation of the network namespace that the calling thread is in. */
import { readFileSync } from "node:fs";
import { NetlinkError } from "../../native-bindings/netlink/errors.js";
import { NftSocket } from "../../native-bindings/nftables/socket.js";
import { type IptablesCommands, type IptablesFlavour, saveTables } from "./iptables-command.js";
import { parseIptablesSave, type SavedTables } from "./iptables-save.js";

/**
 * Reads tables. No program is started where none of them exists.
 * @returns every table, or only the requested one when a single one is requested
 * @throws PacketFilterError
 */
export function readIptables(commands: IptablesCommands, family: "ip" | "ip6", tables: readonly string[]): SavedTables {
  const existing = tableNames(commands.flavour, family);
  if (!tables.some((table) => existing.has(table))) return new Map();
  return parseIptablesSave(saveTables(commands, family, tables.length === 1 ? tables[0] : undefined));
}

export function tableNames(flavour: IptablesFlavour, family: "ip" | "ip6"): ReadonlySet<string> {
  return flavour === "nft" ? nftTables(family) : legacyTables(family);
}

/** The names of the tables that the legacy flavour has created. */
function legacyTables(family: "ip" | "ip6"): Set<string> {
  try {
    return new Set(readFileSync(`/proc/thread-self/net/${family}_tables_names`, "utf8").split("\n"));
  } catch (error) {
    // The kernel module is not loaded before its first use.
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return new Set();
    throw error;
  }
}

/** The names of the tables that the nft flavour, or any other program, has created. */
function nftTables(family: "ip" | "ip6"): Set<string> {
  using socket = NftSocket.open();
  return new Set(socket.tables(family).map(({ table }) => table));
}

/**
 * The generation of the ruleset in the calling thread's namespace, which is different after each change.
 * @returns undefined on a kernel without nf_tables, where nfnetlink refuses it as an unknown subsystem
 */
export function nftablesGeneration(): number | undefined {
  using socket = NftSocket.open();
  try {
    return socket.generation();
  } catch (error) {
    if (error instanceof NetlinkError && error.code === "EINVAL") return undefined;
    throw error;
  }
}
