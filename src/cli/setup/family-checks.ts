/** Refuses what cannot work in the address family of the hosts, or with the encryption that it leaves them. Pure. */
import type { EncryptionDefault } from "../../model/encryption/default-encryption.js";
import { about, type Finding, say } from "../../model/findings/finding.js";
import { familyOf, type HostNetwork, inFamily } from "./addresses.js";
import type { HostFacts } from "./observe.js";

const TO_WIREGUARD =
  'to switch to WireGuard, run "tsctl update --network-encryption wireguard"; then create the encrypted networks again';

/** Any manager may become the leader, so a new node has to reach each. @param managers "ADDRESS:PORT" each */
export function managerFamilyProblems(joining: readonly HostNetwork[], managers: readonly string[]): Finding[] {
  return joining.flatMap((host) => {
    for (const manager of managers) {
      const family = manager.startsWith("[") ? 6 : familyOf(manager.split(":")[0]!);
      if (family === undefined || inFamily(host, family).addresses.length > 0) continue;
      const found = say`this host has no IPv${family} address to connect to the manager at ${manager}`;
      return about(host.label).error("manager-family", found, say`give the host an IPv${family} address`);
    }
    return [];
  });
}

/** @param encryption the cluster's kind; "pending" when this run is to choose it */
export function encryptionProblems(
  hosts: readonly { readonly facts: HostFacts; readonly address: string; readonly isTranslated?: boolean }[],
  nodes: readonly { readonly hostname: string; readonly isReady: boolean; readonly hasWireguard?: boolean }[],
  encryption: EncryptionDefault,
): Finding[] {
  const isOnIpv6 = hosts.some(({ address }) => familyOf(address) === 6);
  if (isOnIpv6 && encryption === "ipsec") {
    const found = "the cluster encrypts with IPsec, which needs IPv4, but its tunnels use IPv6";
    return [about(hosts[0]!.facts.label).error("ipsec-over-ipv6", found, TO_WIREGUARD)];
  }
  const translated = hosts.find(({ isTranslated }) => isTranslated);
  if (translated && encryption === "ipsec") {
    const found = "the cluster encrypts with IPsec, which does not pass this host's NAT";
    return [about(translated.facts.label).error("ipsec-behind-nat", found, TO_WIREGUARD)];
  }
  if (encryption !== "wireguard" && !((isOnIpv6 || translated) && encryption === "pending")) return [];
  const [need, otherwise] =
    encryption === "pending"
      ? [say`which is the only encryption ${isOnIpv6 ? "over IPv6" : "through NAT"}`, ", or add --no-encryption"]
      : ["with which the cluster encrypts", ""];
  const advice = say`install a kernel that has WireGuard${otherwise}`;
  const lacking = hosts
    .filter(({ facts }) => !facts.hasWireguard)
    .map(({ facts }) =>
      about(facts.label).error("no-wireguard", say`the host's kernel has no WireGuard, ${need}`, advice),
    );
  if (lacking.length > 0 || !isOnIpv6) return lacking;
  const found = "this node cannot encrypt over IPv6; that needs tswarm and a kernel with WireGuard";
  return nodes
    .filter(({ isReady, hasWireguard }) => isReady && hasWireguard === false)
    .map(({ hostname }) => about(hostname).error("no-wireguard", found, 'on the host, run "tsctl doctor"'));
}
