/**
 * Reads every firewall that packets pass in the network namespace that the calling thread is in, whichever program created
 * it.
 */
import * as nft from "../../native-bindings/nftables/constants.js";
import type { Table, TableId } from "../../native-bindings/nftables/objects.js";
import { NftSocket } from "../../native-bindings/nftables/socket.js";
import { type Link, RouteSocket } from "../../native-bindings/route/index.js";
import { findIptables } from "../packet-filter/iptables-command.js";
import { DEFAULT_CHAIN_PREFIX } from "../packet-filter/iptables-filter.js";
import { nftablesGeneration, readIptables } from "../packet-filter/iptables-read.js";
import type { SavedTable, SavedTables } from "../packet-filter/iptables-save.js";
import { DEFAULT_TABLE } from "../packet-filter/nftables-filter.js";
import { DOCKER_USER, keepsPortsClosed, withDockerUserRules } from "./docker-user-plan.js";
import type { Firewall, FirewallRule, ProbePacket } from "./evaluate.js";
import { atIngress } from "./ingress-chains.js";
import { type IpsetLookUp, iptablesFirewall } from "./iptables-evaluate.js";
import { evaluateExpressions, type ObservedSet, type RulesetContext } from "./nftables-evaluate.js";

export interface ObservedFirewall extends Firewall {
  /** The program that changes the firewall: `nft`, or iptables of one flavour. */
  readonly program: string;
  /** Name of the table; for `nft` with its address family: `inet filter`. */
  readonly table: string;
  readonly hook: Hook;
  /** Whether it sees packets before their destination is translated. */
  readonly isBeforeNat: boolean;
  /** The only link whose packets it sees, for a chain at the ingress of a device. Its hook counts as prerouting. */
  readonly inInterface?: string;
  /** Whether tswarm leaves published ports to the policy, because a flush has removed rules of the operator. */
  readonly hasLostRules?: boolean;
}

/** The rules for one address family. */
export interface Ruleset {
  /** The tables of each flavour of iptables that is installed. */
  readonly saved: readonly { readonly program: string; readonly tables: SavedTables }[];
  /** The firewalls in nf_tables that iptables does not show. */
  readonly native: readonly ObservedFirewall[];
}

type Hook = ProbePacket["hook"];
type Family = NonNullable<ProbePacket["family"]>;
/** Returns the text of a table's rules by their handles. */
export type RuleTexts = (table: TableId) => ReadonlyMap<bigint, Pick<FirewallRule, "text" | "sets">>;

const HOOKS: readonly Hook[] = ["prerouting", "input", "forward"];
const FILTERING_TABLES = ["filter", "mangle", "security", "raw"];
/** NF_IP_PRI_NAT_DST of include/uapi/linux/netfilter_ipv4.h. */
const NAT_PRIORITY = -100;
/** The index of our bridge before it exists, which is that of no other link. */
const UNUSED_INDEX = 0xffff_ffff;

/**
 * Reads the firewalls at one hook, without our own rules. A Docker engine's firewall is returned as it will be after the rules
 * for the bridge are added.
 * @throws PacketFilterError, NetlinkError
 */
export function firewallsAt(hook: Hook, bridge: string, family: Family = "ip"): readonly ObservedFirewall[] {
  return firewallsOf(readRuleset(family, bridge), (table) => withOurs(table, bridge)).filter(
    (one) => one.hook === hook,
  );
}

/**
 * Where the programs of the nft flavour of iptables are not installed, its rules are read as those of nf_tables.
 * @throws PacketFilterError, NetlinkError
 */
export function readRuleset(family: Family, bridge: string, textsOf?: RuleTexts): Ruleset {
  const hasNftables = nftablesGeneration() !== undefined;
  const saved = (hasNftables ? (["nft", "legacy"] as const) : (["legacy"] as const)).flatMap((flavour) => {
    const commands = findIptables(flavour);
    if (typeof commands === "string") return [];
    const program = commands.restore[family].replace("-restore", "");
    return [{ flavour, program, tables: readIptables(commands, family, FILTERING_TABLES) }];
  });
  const seen = saved.find(({ flavour }) => flavour === "nft")?.tables;
  const isSeen = (table: TableId, chain: string) =>
    table.family === family && seen?.get(table.table)?.policies?.has(chain) === true;
  return { saved, native: hasNftables ? nftFirewalls(family, bridge, isSeen, textsOf) : [] };
}

/**
 * Returns the firewalls of all hooks, without our own rules. The function is pure.
 * @param adjust changes each table of iptables that has the chains of a Docker engine
 * @param isInSet only for packets with real addresses: one that stands for many says nothing about a set
 */
export function firewallsOf(
  { saved, native }: Ruleset,
  adjust: (table: SavedTable) => SavedTable,
  isInSet?: IpsetLookUp,
): readonly ObservedFirewall[] {
  const isOurs = (chain: string) => chain.startsWith(`${DEFAULT_CHAIN_PREFIX}-FILTER-`);
  const ofIptables = saved.flatMap(({ program, tables }) =>
    [...tables].flatMap(([table, rules]) =>
      HOOKS.filter((hook) => FILTERING_TABLES.includes(table) && rules.policies?.has(hook.toUpperCase())).map(
        (hook) => ({
          ...iptablesFirewall(
            rules.chains.has(DOCKER_USER) ? adjust(rules) : rules,
            hook.toUpperCase(),
            isOurs,
            isInSet,
          ),
          program,
          table,
          hook,
          isBeforeNat: hook === "prerouting",
          hasLostRules: hook === "forward" && keepsPortsClosed(rules),
        }),
      ),
    ),
  );
  return [...ofIptables, ...native];
}

/** Returns an engine's table as it will be after the rules for the bridge are added. */
export function withOurs(table: SavedTable, bridge: string): SavedTable {
  return withDockerUserRules(table, { bridge, otherBridges: [], isOutboundOnly: keepsPortsClosed(table) });
}

function nftFirewalls(
  family: Family,
  bridge: string,
  isSeen: (table: TableId, chain: string) => boolean,
  textsOf: RuleTexts | undefined,
): ObservedFirewall[] {
  using socket = NftSocket.open();
  const links = readLinks();
  const linkIndexes = new Map([[bridge, UNUSED_INDEX], ...links.map(({ name, index }) => [name, index] as const)]);
  const tables = socket.tables().filter((table) => isActive(table, family));
  return tables.flatMap((table) => {
    const chains = socket.chains(table.family).filter((chain) => chain.table === table.table);
    const bases = chains.flatMap(({ name, base }) => {
      const isIngress = base?.hook === "ingress";
      const hook = isIngress ? "prerouting" : HOOKS.find((one) => one === base?.hook);
      return hook && base?.type === "filter" && !isSeen(table, name) ? [{ ...base, name, hook, isIngress }] : [];
    });
    if (bases.length === 0) return [];
    const context: RulesetContext = { set: setReader(table), linkIndex: (name) => linkIndexes.get(name) };
    const texts = textsOf?.(table);
    const rules = new Map<string, FirewallRule[]>(chains.map(({ name }) => [name, []]));
    for (const { chain, expressions, handle } of socket.rules(table)) {
      const inChain = rules.get(chain);
      inChain?.push({
        text: `rule ${inChain.length + 1} of chain ${chain}`,
        ...texts?.get(handle ?? 0n),
        handle,
        evaluate: (packet) => evaluateExpressions(expressions, packet, context),
      });
    }
    return bases.flatMap(({ name, hook, policy = "accept", priority, isIngress, device, devices = [] }) => {
      const firewall: ObservedFirewall = {
        chains: rules,
        baseChain: name,
        policy,
        program: "nft",
        table: `${table.family} ${table.table}`,
        hook,
        isBeforeNat: isIngress || (hook === "prerouting" && priority <= NAT_PRIORITY),
      };
      return isIngress ? atIngress(firewall, device === undefined ? devices : [device], links) : firewall;
    });
  });
}

function isActive({ family, table, flags = 0 }: Table, wanted: Family): boolean {
  const isOurs = family === "netdev" ? table.startsWith(`${DEFAULT_TABLE}-`) : table === DEFAULT_TABLE;
  return [wanted, "inet", "netdev"].includes(family) && !isOurs && (flags & nft.NFT_TABLE_F_DORMANT) === 0;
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

function readLinks(): readonly Link[] {
  using socket = RouteSocket.open();
  return socket.links();
}
