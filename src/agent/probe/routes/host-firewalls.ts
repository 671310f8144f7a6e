import type { Family } from "../../../../ipvs/family.js";
import {
  firewallsOf,
  type ObservedFirewall,
  readRuleset,
  withOurs,
} from "../../../../netns/host-firewall/firewalls.js";
import { isInIpset } from "../../../../netns/host-firewall/ipsets.js";
import { GATEWAY_BRIDGE } from "../../../../overlay/names.js";
import { ruleTexts } from "../../../firewall/native-ports.js";

/**
 * Reads the host's firewalls for packets with real addresses, which are looked up in IP sets.
 * @throws PacketFilterError, NetlinkError
 */
export function hostFirewalls(family: Family): readonly ObservedFirewall[] {
  const ruleset = readRuleset(family, GATEWAY_BRIDGE, ruleTexts);
  return firewallsOf(ruleset, (table) => withOurs(table, GATEWAY_BRIDGE), isInIpset);
}
