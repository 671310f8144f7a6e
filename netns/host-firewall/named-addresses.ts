/** Finds out whether the rules of other programs name an address, in the namespace that the calling thread is in. */
import { ipToBytes } from "../../native-bindings/address-text.js";
import type { Expression } from "../../native-bindings/nftables/expression.js";
import { NftSocket } from "../../native-bindings/nftables/socket.js";
import { findIptables, saveTables } from "../packet-filter/iptables-command.js";
import { tableNames } from "../packet-filter/iptables-read.js";
import { DEFAULT_TABLE } from "../packet-filter/nftables-filter.js";

/**
 * Looks for the addresses in all rules and sets of nf_tables, which include those of the nft flavour of iptables.
 * @throws NetlinkError
 */
export function nftablesNames(addresses: readonly string[]): boolean {
  const wanted = addresses.map(ipToBytes);
  // Neighbouring fields are compared as one value, and the matches of iptables are structures.
  const isNamed = (bytes: Uint8Array | undefined): boolean =>
    bytes !== undefined && wanted.some((address) => Buffer.from(bytes).includes(address));
  using socket = NftSocket.open();
  return socket
    .tables()
    .some(
      (table) =>
        !table.table.startsWith(DEFAULT_TABLE) &&
        (socket.rules(table).some(({ expressions }) => expressions.some((one) => isNamed(constantOf(one)))) ||
          socket
            .sets(table)
            .some((set) => socket.elements(set).some(({ key, value }) => isNamed(key) || isNamed(value)))),
    );
}

function constantOf(expression: Expression): Uint8Array | undefined {
  if (expression.kind === "unknown") return expression.data;
  return "value" in expression ? expression.value : undefined;
}

/**
 * Does the same for the legacy flavour of iptables. No program is started where it has no tables.
 * @throws PacketFilterError
 */
export function legacyIptablesNames(addresses: readonly string[]): boolean {
  return addresses.some((address) => {
    const family = address.includes(":") ? "ip6" : "ip";
    const commands = [...tableNames("legacy", family)].some(Boolean) ? findIptables("legacy") : "no tables";
    if (typeof commands === "string") return false;
    const words = saveTables(commands, family).split(family === "ip" ? /[^\d.]+/ : /[^\da-f:]+/);
    return words.includes(address);
  });
}
