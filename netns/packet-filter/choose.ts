/** Finds out which packet filter back-end works in the calling thread's network namespace. */
import { NftBatch } from "../../native-bindings/nftables/batch.js";
import { NftSocket } from "../../native-bindings/nftables/socket.js";
import { findIptables, type IptablesFlavour } from "./iptables-command.js";
import { IptablesFilter } from "./iptables-filter.js";
import { compileRules } from "./nftables-compile.js";
import { NftablesFilter } from "./nftables-filter.js";
import { removeTable, writeTables } from "./nftables-write.js";
import { type PacketFilter, PacketFilterError, type PacketRules } from "./rules.js";

export type PacketFilterName = PacketFilter["name"];

export interface PacketFilterChoice {
  readonly filter: PacketFilter;
  /** Back-ends that were tried before this one, with the reasons why they cannot be used. */
  readonly refused: readonly { readonly name: PacketFilterName; readonly reason: string }[];
}

export interface PacketFilterChoiceOptions {
  /** The only back-end to try. */
  readonly only?: PacketFilterName;
  /** Name of the table, for nf_tables. */
  readonly table?: string;
  /** Prefix of the chains' names, for iptables. */
  readonly chainPrefix?: string;
}

const PREFERENCE: readonly PacketFilterName[] = ["nftables", "iptables-nft", "iptables-legacy"];

const PROBE_NAME = "tswarm-probe";
const PROBE_CHAIN_PREFIX = "TSWARM-P";
/** Addresses that no packet has, so that the probe's rules affect none. */
const UNUSED_ADDRESSES = { source: "127.255.255.254", destination: "127.255.255.253" } as const;

/** Rules that use every feature of a back-end that a kernel may lack. */
const PROBE_RULES: PacketRules = (
  [
    { key: "mark", hook: "output", match: { mark: { value: 1, mask: 1 } }, action: { kind: "mark", value: 1 } },
    {
      key: "connection",
      hook: "prerouting",
      match: { connectionState: ["new"] },
      action: { kind: "connection-mark", value: 1 },
    },
    { key: "restore", hook: "output", match: { connectionMark: { value: 1 } }, action: { kind: "restore-mark" } },
    {
      key: "dnat",
      hook: "prerouting",
      match: { protocol: "tcp", destinationPorts: [1, 3], destinationLocal: true },
      action: { kind: "dnat", address: "127.0.0.1", port: 1 },
    },
    { key: "redirect", hook: "output", match: { protocol: "udp" }, action: { kind: "redirect", port: 1 } },
    { key: "snat", hook: "postrouting", match: {}, action: { kind: "snat", address: "127.0.0.1" } },
    {
      key: "map-source",
      hook: "postrouting",
      match: { originalDestination: "127.0.0.1" },
      action: { kind: "map-source", prefix: "127.0.0.0/8" },
    },
    { key: "mss", hook: "forward", match: { protocol: "tcp" }, action: { kind: "clamp-mss" } },
    { key: "masquerade", hook: "postrouting", match: {}, action: { kind: "masquerade" } },
    { key: "reject", hook: "input", match: { inInterface: "lo" }, action: { kind: "reject" } },
  ] as const
).map((rule) => ({ ...rule, match: { ...rule.match, ...UNUSED_ADDRESSES } }));

/**
 * Chooses the first back-end that works: nf_tables over netlink, then the iptables flavours. Each is tested by writing rules that
 * use all needed features, and removing them.
 * @throws PacketFilterError naming every reason when none works
 */
export function choosePacketFilter(options: PacketFilterChoiceOptions = {}): PacketFilterChoice {
  const refused: { name: PacketFilterName; reason: string }[] = [];
  for (const name of options.only ? [options.only] : PREFERENCE) {
    const filter = probeBackend(name, options);
    if (typeof filter !== "string") return { filter, refused };
    refused.push({ name, reason: filter });
  }
  const reasons = refused.map(({ name, reason }) => `${name}: ${reason}`).join("; ");
  throw new PacketFilterError(`no usable packet filter: ${reasons}`);
}

/**
 * Returns a second filter of a back-end that was chosen, with a table or chains of its own.
 * @throws PacketFilterError when the back-end's programs are gone
 */
export function anotherPacketFilter(
  name: PacketFilterName,
  { table, chainPrefix }: Required<Omit<PacketFilterChoiceOptions, "only">>,
): PacketFilter {
  if (name === "nftables") return new NftablesFilter({ table });
  const commands = findIptables(name === "iptables-nft" ? "nft" : "legacy");
  if (typeof commands === "string") throw new PacketFilterError(commands);
  return new IptablesFilter(commands, { chainPrefix });
}

/**
 * Probes one back-end by writing test rules and removing them.
 * @returns the back-end, or the reason why it cannot be used
 */
function probeBackend(name: PacketFilterName, options: PacketFilterChoiceOptions): PacketFilter | string {
  try {
    if (name === "nftables") {
      probeNftables(PROBE_RULES);
      return new NftablesFilter({
        ...(options.table === undefined ? {} : { table: options.table }),
        hasZones: hasZones(),
      });
    }
    const flavour: IptablesFlavour = name === "iptables-nft" ? "nft" : "legacy";
    const commands = findIptables(flavour);
    if (typeof commands === "string") return commands;
    const probe = new IptablesFilter(commands, { chainPrefix: PROBE_CHAIN_PREFIX });
    probe.apply(PROBE_RULES);
    probe.clear();
    return new IptablesFilter(commands, options.chainPrefix === undefined ? {} : { chainPrefix: options.chainPrefix });
  } catch (error) {
    if (error instanceof Error) return error.message;
    throw error;
  }
}

/**
 * Whether the kernel has conntrack zones (CONFIG_NF_CONNTRACK_ZONES). Most kernels do, and a packet filter is useful without
 * them.
 */
function hasZones(): boolean {
  try {
    probeNftables([{ key: "zone", hook: "prerouting", match: UNUSED_ADDRESSES, action: { kind: "zone" } }]);
    return true;
  } catch (error) {
    if (error instanceof Error) return false;
    throw error;
  }
}

/** Tests rules in one transaction that creates the probe's table and removes it, so that it never becomes visible. */
function probeNftables(rules: PacketRules): void {
  using socket = NftSocket.open();
  const batch = new NftBatch();
  writeTables(batch, PROBE_NAME, compileRules(rules), []);
  removeTable(batch, { family: "ip", table: PROBE_NAME });
  socket.commit(batch);
}
