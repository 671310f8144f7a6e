/** Refuses what cannot work in the address family of the hosts, or with the encryption that it leaves them. Pure. */
import type { EncryptionDefault } from "../../model/encryption/default-encryption.js";
import type { Problem } from "../hosts/problems.js";
import { familyOf, type HostNetwork, inFamily } from "./addresses.js";
import type { HostFacts } from "./observe.js";

const TO_WIREGUARD = 'run "tsctl update --network-encryption wireguard", and create its encrypted networks again';

/** Any manager may become the leader, so a new node has to reach each. @param managers "ADDRESS:PORT" each */
export function managerFamilyProblems(joining: readonly HostNetwork[], managers: readonly string[]): Problem[] {
  return joining.flatMap((host) => {
    for (const manager of managers) {
      const family = manager.startsWith("[") ? 6 : familyOf(manager.split(":")[0]!);
      if (family === undefined || inFamily(host, family).addresses.length > 0) continue;
      return [
        { host: host.label, text: `it has no IPv${family} address to reach the manager at ${manager}: give it one` },
      ];
    }
    return [];
  });
}

/** @param encryption the cluster's kind; "pending" when this run is to choose it */
export function encryptionProblems(
  hosts: readonly { readonly facts: HostFacts; readonly address: string; readonly isTranslated?: boolean }[],
  nodes: readonly { readonly hostname: string; readonly isReady: boolean; readonly hasWireguard?: boolean }[],
  encryption: EncryptionDefault,
): Problem[] {
  const isOnIpv6 = hosts.some(({ address }) => familyOf(address) === 6);
  if (isOnIpv6 && encryption === "ipsec") {
    const text = `the cluster encrypts with IPsec, which needs IPv4, and its tunnels use IPv6: ${TO_WIREGUARD}`;
    return [{ host: hosts[0]!.facts.label, text }];
  }
  const translated = hosts.find(({ isTranslated }) => isTranslated);
  if (translated && encryption === "ipsec") {
    const text = `the cluster encrypts with IPsec, which does not pass this host's NAT: ${TO_WIREGUARD}`;
    return [{ host: translated.facts.label, text }];
  }
  if (encryption !== "wireguard" && !((isOnIpv6 || translated) && encryption === "pending")) return [];
  const need =
    encryption === "pending"
      ? `the only encryption ${isOnIpv6 ? "over IPv6" : "through NAT"}: install a kernel that has it, or add --no-encryption`
      : "with which the cluster encrypts: install a kernel that has it";
  const lacking = hosts
    .filter(({ facts }) => !facts.hasWireguard)
    .map(({ facts }) => ({ host: facts.label, text: `its kernel has no WireGuard, ${need}` }));
  if (lacking.length > 0 || !isOnIpv6) return lacking;
  return nodes
    .filter(({ isReady, hasWireguard }) => isReady && hasWireguard === false)
    .map(({ hostname }) => ({
      host: hostname,
      text: 'it cannot encrypt over IPv6, which needs WireGuard and tswarm 0.4.0 or later: run "tsctl upgrade" first',
    }));
}
