/** Suggests the command with which a person lets packets pass, for the tool that manages the firewall. All functions are pure. */
import type { BlockingRule } from "./evaluate.js";
import type { ObservedFirewall } from "./firewalls.js";

/** The packets to let pass: everything that arrives or leaves on a link, or what arrives at a port, or by a protocol that has none. */
export type AllowedTraffic =
  | { readonly direction: "in" | "out"; readonly link: string }
  | { readonly protocol: "tcp" | "udp"; readonly port: number }
  | { readonly protocol: "esp" };

export function remedy(
  opening: AllowedTraffic,
  { program, table, chains }: Pick<ObservedFirewall, "program" | "table" | "chains">,
  { chain }: BlockingRule,
): string {
  const words = wordsFor(opening);
  if (table === "inet firewalld" || chains.has("FORWARD_direct")) {
    return `firewall-cmd --permanent ${words.firewalld} && firewall-cmd --reload`;
  }
  if (chains.has("ufw-user-forward")) return `ufw ${words.ufw}`;
  if (program === "nft") return `nft insert rule ${table} ${chain} ${words.nft} accept`;
  return `${program}${table === "filter" ? "" : ` -t ${table}`} -I ${chain} ${words.iptables} -j ACCEPT`;
}

/** Returns the command-line arguments that match the packets, for each firewall tool. */
function wordsFor(opening: AllowedTraffic): Readonly<Record<"firewalld" | "ufw" | "nft" | "iptables", string>> {
  if ("link" in opening) {
    const { direction, link } = opening;
    const isIn = direction === "in";
    return {
      firewalld: `--zone=trusted --add-interface=${link}`,
      ufw: `route allow ${direction} on ${link}`,
      nft: `${isIn ? "iifname" : "oifname"} ${link}`,
      iptables: `${isIn ? "-i" : "-o"} ${link}`,
    };
  }
  const { protocol } = opening;
  if (!("port" in opening)) {
    return {
      firewalld: `--add-protocol=${protocol}`,
      ufw: `allow to any proto ${protocol}`,
      nft: `ip protocol ${protocol}`,
      iptables: `-p ${protocol}`,
    };
  }
  return {
    firewalld: `--add-port=${opening.port}/${protocol}`,
    ufw: `allow ${opening.port}/${protocol}`,
    nft: `${protocol} dport ${opening.port}`,
    iptables: `-p ${protocol} --dport ${opening.port}`,
  };
}
