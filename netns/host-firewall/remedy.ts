/** Suggests the command with which a person lets packets pass, for the tool that manages the firewall. All functions are pure. */
import type { BlockingRule } from "./evaluate.js";
import type { ObservedFirewall } from "./firewalls.js";

/** The packets to let pass: everything that arrives or leaves on a link, or what arrives at a port, or by a protocol that has none. */
export type AllowedTraffic =
  | { readonly direction: "in" | "out"; readonly link: string }
  | { readonly protocol: "tcp" | "udp"; readonly port: number }
  | { readonly protocol: "esp" };

/** @param sources the only addresses to admit to a port or protocol, all of one family; without them, everybody is admitted */
export function remedy(
  opening: AllowedTraffic,
  { program, table, chains }: Pick<ObservedFirewall, "program" | "table" | "chains">,
  { chain }: BlockingRule,
  sources: readonly string[] = [],
): string {
  const words = "link" in opening || sources.length === 0 ? wordsFor(opening) : wordsFrom(sources, opening);
  if (table === "inet firewalld" || chains.has("FORWARD_direct")) {
    return `firewall-cmd --permanent ${words.firewalld} && firewall-cmd --reload`;
  }
  if (chains.has("ufw-user-forward") || chains.has("ufw6-user-forward")) return `ufw ${words.ufw}`;
  if (program === "nft") return `nft insert rule ${table} ${chain} ${words.nft} accept`;
  return `${program}${table === "filter" ? "" : ` -t ${table}`} -I ${chain} ${words.iptables} -j ACCEPT`;
}

/** Takes the place of the command that lets everything pass to a link, where the operator restricts forwarding. */
export function narrowRemedy(link: string): string {
  return `admit established connections, and the clients of each published port; a rule for all of ${link} would cancel your restrictions`;
}

/** The command-line arguments that match some packets, for each firewall tool. */
type Words = Readonly<Record<"firewalld" | "ufw" | "nft" | "iptables", string>>;

/** The quotes are double ones, within which a shell lets a backslash continue a line. */
function wordsFrom(sources: readonly string[], opening: Exclude<AllowedTraffic, { link: string }>): Words {
  const { protocol } = opening;
  const { nft, iptables } = wordsFor(opening);
  const element = "port" in opening ? `port port=${opening.port} protocol=${protocol}` : `protocol value=${protocol}`;
  const port = "port" in opening ? ` port ${opening.port}` : "";
  return {
    firewalld: sources
      .map(
        (one) =>
          `--add-rich-rule="rule family=${one.includes(":") ? "ipv6" : "ipv4"} source address=${one} ${element} accept"`,
      )
      .join(" "),
    ufw: sources.map((one) => `allow from ${one} to any${port} proto ${protocol}`).join(" && ufw "),
    nft: `${sources[0]!.includes(":") ? "ip6" : "ip"} saddr ${sources.length > 1 ? `"{ ${sources.join(", ")} }"` : sources[0]} ${nft}`,
    iptables: `-s ${sources.join()} ${iptables}`,
  };
}

function wordsFor(opening: AllowedTraffic): Words {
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
