/** A plain model of the allow lists. It follows the manual's sentences, and shares no code with the product. */
import { BlockList } from "node:net";
import type { Call, Protocol } from "./calls.js";

export interface Entry {
  /** A prefix, a word, or a name as it is written. */
  readonly addresses: string;
  readonly ports?: readonly [number, number];
  readonly protocol?: Protocol;
}

/** The addresses that lists treat specially. */
export interface Places {
  /** The addresses that the nodes report, at which they serve the HTTPS proxy. */
  readonly nodes: readonly string[];
  /** The address of the task's node. */
  readonly host: string;
  /** The addresses of that node's tswarm0. */
  readonly bridge: readonly string[];
}

const PRIVATE = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"];
const LOCAL = ["127.0.0.0/8", "169.254.0.0/16", "::1/128", "fe80::/10"];

function isIn(prefix: string, address: string): boolean {
  if (!prefix.includes("/")) return false;
  const [network, length] = prefix.split("/") as [string, string];
  if (network.includes(":") !== address.includes(":")) return false;
  const [list, type] = [new BlockList(), address.includes(":") ? "ipv6" : "ipv4"] as const;
  list.addSubnet(network, Number(length), type);
  return list.check(address, type);
}

const isPublic = (address: string): boolean => ![...PRIVATE, ...LOCAL].some((prefix) => isIn(prefix, address));
const isToProxy = ({ port, protocol }: Call): boolean => port === 443 && protocol === "tcp";

function isAbout({ ports, protocol }: Entry, call: Call): boolean {
  return !ports || (call.port >= ports[0] && call.port <= ports[1] && (protocol ?? call.protocol) === call.protocol);
}

export function admits(list: readonly Entry[], call: Call, client: string): boolean {
  const own = list.filter((entry) => isAbout(entry, call));
  return own.length === 0 || own.some(({ addresses }) => isIn(addresses, client));
}

/** Whether the prefixes of a list, or its word `public`, allow a call. */
export function reaches(list: readonly Entry[], call: Call, nodes: readonly string[]): boolean {
  const isInPublic = nodes.includes(call.to) ? isToProxy(call) : isPublic(call.to);
  const covers = ({ addresses }: Entry) => (addresses === "public" ? isInPublic : isIn(addresses, call.to));
  return list.some((entry) => isAbout(entry, call) && covers(entry));
}

export function label(list: readonly Entry[]): string {
  const text = ({ addresses, ports, protocol }: Entry) => {
    if (!ports) return addresses;
    return `${addresses.includes(":") ? `[${addresses}]` : addresses}:${ports.join("-")}${protocol ? `/${protocol}` : ""}`;
  };
  return list.map(text).join(", ");
}

/** Returns the name of an entry, if it has one. Case and a final dot do not matter. */
function nameOf({ addresses }: Entry): string | undefined {
  return addresses.includes(".") && !addresses.includes("/") ? addresses.toLowerCase().replace(/\.$/, "") : undefined;
}

/** A wildcard stands for one or more labels. */
function standsFor(listed: string, name: string): boolean {
  return new RegExp(`^${listed.replaceAll(".", "\\.").replace("*", "[^.]+(\\.[^.]+)*")}$`, "i").test(name);
}

/** The destinations of one service on one node. Restarts and flushes change nothing, so the model has none. */
export class Destinations {
  #list: readonly Entry[] = [];
  /** The addresses that the resolver has given for each listed name. */
  #given = new Map<string, Set<string>>();

  constructor(readonly places: Places) {}

  /** Removed names lose their addresses, and added ones are looked up. */
  setList(list: readonly Entry[], addressesOf: (name: string) => readonly string[]): void {
    const first = (name: string) => new Set(name.includes("*") ? [] : addressesOf(name));
    const names = list.flatMap((entry) => nameOf(entry) ?? []);
    this.#given = new Map(names.map((name) => [name, this.#given.get(name) ?? first(name)]));
    this.#list = list;
  }

  /** If a list has names, and no address, prefix or `public`, other names get NXDOMAIN. */
  resolves(name: string): boolean {
    const names = [...this.#given.keys()];
    const hasAddresses = this.#list.some(({ addresses }) => addresses === "public" || addresses.includes("/"));
    return names.length === 0 || hasAddresses || names.some((listed) => standsFor(listed, name));
  }

  /** @param addresses those of the records that belong to the question */
  noteAnswer(name: string, addresses: readonly string[]): void {
    for (const [listed, given] of this.#given) {
      if (standsFor(listed, name)) for (const address of addresses) given.add(address);
    }
  }

  /** Returns the kind of entry that allows a call, or why the call is refused. */
  verdict(call: Call): { readonly isAllowed: boolean; readonly reason: string } {
    const { nodes, host, bridge } = this.places;
    const allowed = (reason: string) => ({ isAllowed: true, reason });
    const refused = (reason: string) => ({ isAllowed: false, reason });
    const entries = this.#list.filter((entry) => isAbout(entry, call));
    const hasGateway = entries.some(({ addresses }) => addresses === "host-gateway");
    if (reaches(entries, call, nodes)) return allowed("an address");
    if (hasGateway && [host, ...bridge].includes(call.to)) return allowed("host-gateway");
    const namesIn = (some: readonly Entry[]) =>
      some.flatMap((entry) => nameOf(entry) ?? []).filter((name) => this.#given.get(name)!.has(call.to));
    const names = namesIn(entries);
    if (names.length === 0) return refused(namesIn(this.#list).length > 0 ? "another port" : "not given");
    if (LOCAL.some((prefix) => isIn(prefix, call.to))) return refused("a local address");
    if (bridge.includes(call.to) || (nodes.includes(call.to) && !isToProxy(call))) return refused("a node's address");
    if (names.some((name) => !name.includes("*"))) return allowed("a name");
    return isPublic(call.to) ? allowed("a wildcard") : refused("a wildcard's private address");
  }
}
