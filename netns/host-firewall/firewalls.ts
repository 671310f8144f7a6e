/**
 * Reads every firewall that IPv4 packets pass in the network namespace that the calling thread is in, whichever program created
 * it.
 */
import * as nft from "../../native-bindings/nftables/constants.js";
import type { Table, TableId } from "../../native-bindings/nftables/objects.js";
import { NftSocket } from "../../native-bindings/nftables/socket.js";
import { RouteSocket } from "../../native-bindings/route/index.js";
import { findIptables, type IptablesFlavour } from "../packet-filter/iptables-command.js";
import { DEFAULT_CHAIN_PREFIX } from "../packet-filter/iptables-filter.js";
import { nftablesGeneration, readIptables } from "../packet-filter/iptables-read.js";
import type { SavedTable } from "../packet-filter/iptables-save.js";
import { DEFAULT_TABLE } from "../packet-filter/nftables-filter.js";
import { DOCKER_USER, withDockerUserRules } from "./docker-user-plan.js";
import type { Firewall, FirewallRule, ProbePacket } from "./evaluate.js";
import { iptablesFirewall } from "./iptables-evaluate.js";
import { evaluateExpressions, type ObservedSet, type RulesetContext } from "./nftables-evaluate.js";

export interface ObservedFirewall extends Firewall {
  /** The program that changes the firewall: `nft`, or iptables of one flavour. */
  readonly program: string;
  /** Name of the table; for `nft` with its address family: `inet filter`. */
  readonly table: string;
}

type Hook = ProbePacket["hook"];

/**
 * Reads the firewalls at one hook, without our own rules. A Docker engine's firewall is returned as it will be after the rules
 * for the bridge are added.
 * @throws PacketFilterError, NetlinkError
 */
export function firewallsAt(hook: Hook, bridge: string): readonly ObservedFirewall[] {
  if (nftablesGeneration() === undefined) return iptablesFirewalls("legacy", hook, bridge);
  const ofIptables = (["nft", "legacy"] as const).flatMap((flavour) => iptablesFirewalls(flavour, hook, bridge));
  const seen = new Set(ofIptables.filter(({ isNft }) => isNft).map(({ table, baseChain }) => `${table} ${baseChain}`));
  return [
    ...ofIptables,
    ...nftFirewalls(hook, (table, chain) => table.family === "ip" && seen.has(`${table.table} ${chain}`)),
  ];
}

/**
 * Reads the firewalls of one iptables flavour. The list is empty where its programs are not installed; the rules of the nft flavour
 * are then read as those of nf_tables.
 */
function iptablesFirewalls(
  flavour: IptablesFlavour,
  hook: Hook,
  bridge: string,
): (ObservedFirewall & { readonly isNft: boolean })[] {
  const commands = findIptables(flavour);
  if (typeof commands === "string") return [];
  const baseChain = hook.toUpperCase();
  return [...readIptables(commands, "ip", ["filter", "mangle", "security"])]
    .filter(([, { policies }]) => policies?.has(baseChain))
    .map(([table, saved]) => ({
      ...iptablesFirewall(withOurs(saved, bridge), baseChain, (chain) =>
        chain.startsWith(`${DEFAULT_CHAIN_PREFIX}-FILTER-`),
      ),
      program: commands.restore.ip.replace("-restore", ""),
      table,
      isNft: flavour === "nft",
    }));
}

function withOurs(table: SavedTable, bridge: string): SavedTable {
  return table.chains.has(DOCKER_USER) ? withDockerUserRules(table, { bridge, otherBridges: [] }) : table;
}

function nftFirewalls(hook: Hook, isSeen: (table: TableId, chain: string) => boolean): ObservedFirewall[] {
  using socket = NftSocket.open();
  const linkIndexes = indexesOfLinks();
  const tables = socket.tables().filter(isActive);
  return tables.flatMap((table) => {
    const chains = socket.chains(table.family).filter((chain) => chain.table === table.table);
    const bases = chains.filter(
      ({ name, base }) => base?.hook === hook && base.type === "filter" && !isSeen(table, name),
    );
    if (bases.length === 0) return [];
    const context: RulesetContext = { set: setReader(table), linkIndex: (name) => linkIndexes.get(name) };
    const rules = new Map<string, FirewallRule[]>(chains.map(({ name }) => [name, []]));
    for (const { chain, expressions } of socket.rules(table)) {
      const inChain = rules.get(chain);
      inChain?.push({
        text: `rule ${inChain.length + 1} of chain ${chain}`,
        evaluate: (packet) => evaluateExpressions(expressions, packet, context),
      });
    }
    return bases.map(({ name, base }) => ({
      chains: rules,
      baseChain: name,
      policy: base?.policy ?? "accept",
      program: "nft",
      table: `${table.family} ${table.table}`,
    }));
  });
}

function isActive({ family, table, flags = 0 }: Table): boolean {
  return (family === "ip" || family === "inet") && table !== DEFAULT_TABLE && (flags & nft.NFT_TABLE_F_DORMANT) === 0;
}

/** Reads each set once, and only the sets that a rule looks up. */
function setReader(table: TableId): (name: string) => ObservedSet | undefined {
  const found = new Map<string, ObservedSet | undefined>();
  return (name) => {
    if (found.has(name)) return found.get(name);
    using socket = NftSocket.open();
    const definition = socket.sets(table).find((set) => set.name === name);
    const set = definition && { keyLength: definition.keyLength, elements: socket.elements({ ...table, name }) };
    found.set(name, set);
    return set;
  };
}

function indexesOfLinks(): ReadonlyMap<string, number> {
  using socket = RouteSocket.open();
  return new Map(socket.links().map(({ name, index }) => [name, index]));
}
