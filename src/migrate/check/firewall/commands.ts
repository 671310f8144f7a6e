/** Writes the commands that close or open a published port for some clients. The module is pure. */
import { DOCKER_USER } from "../../../../netns/host-firewall/docker-user-plan.js";
import type { ObservedFirewall } from "../../../../netns/host-firewall/firewalls.js";
import { remedy } from "../../../../netns/host-firewall/remedy.js";
import { quote } from "../../../agent/shell.js";
import { type Clients, joinSpans } from "../../../firewall/clients.js";
import type { Outcome, Passage } from "../../../firewall/outcome.js";
import { formatIp, rangeOf } from "../../../model/network/address.js";
import type { PublishedPort } from "./facts.js";

/** IPv4 connections to a published port. The rules name no address of a task, since those change. */
export interface Connections {
  readonly link: string;
  /** One of several addresses of the link; undefined for all. */
  readonly address: string | undefined;
  readonly bridge: string;
  readonly port: PublishedPort;
  readonly clients: Clients;
}

export function isFirewalld({ table }: Pick<ObservedFirewall, "table">): boolean {
  return table === "inet firewalld";
}

/** Quotes a word for the shell, unless it needs no quotes. */
export function shellWord(word: string): string {
  return /^(?:[\w.,:/+=@-]+|!)$/.test(word) ? word : quote(word);
}

/** A drop in one firewall is enough, so it goes where the engine's users have their rules. */
export function closeCommands(connections: Connections, { passages }: Outcome): readonly string[] {
  const engine = passages.find(({ firewall, chains }) => firewall.program !== "nft" && chains.has(DOCKER_USER));
  return iptablesCommands(engine ? insertion(engine) : "iptables -I FORWARD", connections, "DROP");
}

/** An accept counts only in its own firewall, so each one that stops the connections gets a rule. */
export function openCommands(connections: Connections, { passages }: Outcome): readonly string[] {
  return passages
    .filter(({ mayPass }) => !mayPass)
    .flatMap((passage) => {
      const { firewall, stops } = passage;
      if (isFirewalld(firewall)) return remedy({ direction: "out", link: connections.bridge }, firewall, stops[0]!);
      if (firewall.program === "nft") return nftAccept(firewall, connections);
      return iptablesCommands(insertion(passage), connections, "ACCEPT");
    });
}

/** Closes ports for IPv6 clients of other hosts. */
export function closeIpv6Commands(ports: readonly PublishedPort[]): readonly string[] {
  return portRanges(ports).map(
    ({ protocol, range }) => `ip6tables -I INPUT ! -i lo -p ${protocol} --dport ${range.replace("-", ":")} -j DROP`,
  );
}

/** Joins neighbouring ports to ranges such as `8000-8010`. */
export function portRanges(ports: readonly PublishedPort[]): readonly { protocol: string; range: string }[] {
  return [...new Set(ports.map(({ protocol }) => protocol))].flatMap((protocol) => {
    const numbers = new Set(ports.filter((one) => one.protocol === protocol).map(({ port }) => port));
    const spans = [...numbers].sort((a, b) => a - b).map((port) => ({ first: BigInt(port), last: BigInt(port) }));
    return joinSpans(spans).map(({ first, last }) => ({
      protocol,
      range: first < last ? `${first}-${last}` : `${first}`,
    }));
  });
}

export function iptablesOf({ program, table }: Pick<ObservedFirewall, "program" | "table">): string {
  return table === "filter" ? program : `${program} -t ${table}`;
}

function insertion({ firewall, chains }: Passage): string {
  return `${iptablesOf(firewall)} -I ${chains.has(DOCKER_USER) ? DOCKER_USER : firewall.baseChain}`;
}

function iptablesCommands(start: string, connections: Connections, target: string): readonly string[] {
  const { link, address, bridge, port, clients } = connections;
  const not = clients.isInverted ? "! " : "";
  const isList = clients.isInverted && clients.ranges.length > 1;
  // A rule takes one prefix, and any number of ranges.
  const source = (range: string) =>
    range.includes("-") || isList ? ` -m iprange ${not}--src-range ${asRange(range)}` : ` ${not}-s ${range}`;
  const sources = clients.isInverted ? [clients.ranges.map(source).join("")] : clients.ranges.map(source);
  const original = `${address === undefined ? "" : `--ctorigdst ${address} `}--ctorigdstport ${port.port} --ctdir ORIGINAL`;
  const out = start.endsWith("PREROUTING") ? "" : ` -o ${bridge}`;
  return sources.map(
    (from) => `${start} -i ${shellWord(link)}${out}${from} -p ${port.protocol} -m conntrack ${original} -j ${target}`,
  );
}

function asRange(text: string): string {
  const range = rangeOf(text);
  return range ? `${formatIp(4, range.first)}-${formatIp(4, range.last)}` : text;
}

function nftAccept({ table, baseChain, hook }: ObservedFirewall, connections: Connections): string {
  const { link, address, bridge, port, clients } = connections;
  const words = [
    `insert rule ${table} ${baseChain} iifname "${link}"`,
    ...(hook === "forward" ? [`oifname "${bridge}"`] : []),
    ...(clients.ranges.length > 0
      ? [`ip saddr ${clients.isInverted ? "!= " : ""}{ ${clients.ranges.join(", ")} }`]
      : []),
    ...(address === undefined ? [] : [`ct original ip daddr ${address}`]),
    `meta l4proto ${port.protocol} ct original proto-dst ${port.port} accept`,
  ];
  return `nft ${quote(words.join(" "))}`;
}
