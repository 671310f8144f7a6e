/** Judges the rules that another host has printed. The module is pure. */
import { DOCKER_USER } from "../../netns/host-firewall/docker-user-plan.js";
import { iptablesFirewall } from "../../netns/host-firewall/iptables-evaluate.js";
import { findRestriction } from "../../netns/host-firewall/restrictions.js";
import { parseIptablesSave } from "../../netns/packet-filter/iptables-save.js";
import { GATEWAY_BRIDGE } from "../../overlay/names.js";

/**
 * Finds a rule by which the operator restricts forwarding. An engine that is installed later will jump to DOCKER-USER.
 * @param saved the output of iptables-save for each family
 * @param links those on which clients arrive
 */
export function savedRestriction(saved: readonly string[], links: readonly string[]): string | undefined {
  return saved
    .flatMap((text) => parseIptablesSave(text).get("filter") ?? [])
    .flatMap((table) => [DOCKER_USER, "FORWARD"].map((chain) => iptablesFirewall(table, chain)))
    .flatMap((firewall) => findRestriction(firewall, GATEWAY_BRIDGE, links)?.rule ?? [])
    .at(0);
}
