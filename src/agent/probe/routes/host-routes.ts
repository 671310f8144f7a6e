/** Asks the kernel for the routes between clients and tasks. Nothing is sent. The thread must be in the host's namespace. */
import { readFileSync } from "node:fs";
import { AF, type Family, kernelFamilies } from "../../../../ipvs/family.js";
import { NetlinkError } from "../../../../native-bindings/netlink/errors.js";
import { type Route, RouteSocket, type Rule, rt } from "../../../../native-bindings/route/index.js";
import { isForwarding } from "../../../../netns/host-firewall/forwarding-setting.js";
import { sysctlFile } from "../../../../netns/sysctl.js";
import { GATEWAY_BRIDGE } from "../../../../overlay/names.js";
import { RouteFault_Kind as Kind, RouteFault } from "../../../api/generated/tswarm/v1/network_report.js";
import { formatIp, formatRange, type IpRange, rangeAround, rangeOf, scopeOf } from "../../../model/network/address.js";
import { isSpecificRoute } from "../../../model/network/gateway-subnet.js";
import { OUTSIDE } from "../../../model/network/outside.js";
import { addressesOf, rulesOf } from "../../network/kernel/source-routing.js";
import { type HostAddress, planUplinks, type Uplink } from "../../network/rules/host-uplinks.js";
import { arrivalLinks, decidingRule, type Packet } from "./policy.js";

/** The tables local, main and default, which every host looks up. */
const USUAL_TABLES: readonly (number | undefined)[] = [255, rt.RT_TABLE_MAIN, 253];
const STRICT = 1;
/** A router may have the routes of the whole internet. */
const MAX_NEIGHBOURS = 64;

/** The routes of one address family. All methods throw NetlinkError. */
export class HostRoutes implements Disposable {
  readonly #socket = RouteSocket.open();
  readonly #family: Family;
  #rules: readonly Rule[] | undefined;
  #routes: readonly Route[] | undefined;
  #addresses: readonly HostAddress[] | undefined;

  constructor(family: Family) {
    this.#family = family;
  }

  [Symbol.dispose](): void {
    this.#socket[Symbol.dispose]();
  }

  /** Those that other hosts can call. */
  get addresses(): readonly HostAddress[] {
    this.#addresses ??= addressesOf(this.#socket, this.#family).filter(({ link }) => link !== GATEWAY_BRIDGE);
    return this.#addresses;
  }

  /** Whether a VPN may have changed them. That is known without reading the tables, which can be long. */
  get isUnusual(): boolean {
    const index = this.#lookUp({ destination: OUTSIDE[this.#family] }).route?.linkIndex;
    const isTunnelled = index !== undefined && this.#socket.link({ index })?.kind === "tun";
    return isTunnelled || this.#allRules().some(({ table }) => !USUAL_TABLES.includes(table));
  }

  /** @returns undefined while the gateway bridge is down, or has no address of the family */
  bridgeSubnet(): IpRange | undefined {
    const link = this.#socket.link({ name: GATEWAY_BRIDGE });
    const all = link?.up ? this.#socket.addresses({ family: AF[this.#family], linkIndex: link.index }) : [];
    const own = all.find(({ address }) => scopeOf(address) === "global");
    return own && rangeAround(`${own.address}/${own.prefixLength}`);
  }

  /** Names the interfaces by which a client's packets arrive. */
  linksOf(client: string): readonly string[] {
    const tables = this.#uplinks().flatMap(({ copies }) => copies.flatMap(({ table }) => table ?? []));
    return arrivalLinks(this.#allRoutes(), client, tables).flatMap((index) => this.#socket.link({ index })?.name ?? []);
  }

  /**
   * Returns the address of another machine in each network that has a route of its own.
   * @param firstLink its networks come first
   */
  neighbours(firstLink = ""): readonly string[] {
    const indexOf = (name: string) => (name === "" ? undefined : this.#socket.link({ name })?.index);
    const [first, bridge] = [indexOf(firstLink), indexOf(GATEWAY_BRIDGE)];
    const isOther = (address: string) =>
      scopeOf(address) === "global" && !this.addresses.some((own) => own.address === address);
    return this.#allRoutes()
      .filter(
        ({ type = "unicast", destination, linkIndex }) =>
          type === "unicast" && linkIndex !== bridge && isSpecificRoute(destination),
      )
      .sort((a, b) => Number(b.linkIndex === first) - Number(a.linkIndex === first))
      .slice(0, MAX_NEIGHBOURS)
      .flatMap(({ destination }) => {
        const { family, first: lowest, last } = rangeOf(destination)!;
        // The last address is that of broadcasts.
        const candidates = [last - 1n, last - 2n, last].filter((value) => value >= lowest);
        return candidates.map((value) => formatIp(family, value)).find(isOther) ?? [];
      });
  }

  /** Names the link by which the host sends a packet to an address: "lo" for its own, and undefined without a route. */
  linkTo(destination: string): string | undefined {
    const { type, linkIndex } = this.#lookUp({ destination }).route ?? {};
    if (type === "local") return "lo";
    return linkIndex === undefined ? undefined : this.#socket.link({ index: linkIndex })?.name;
  }

  /** Follows a packet for a sandbox: of the host's own programs, unless it names a client. */
  toSandbox(packet: Packet): RouteFault | undefined {
    const fault = this.#follow(packet, GATEWAY_BRIDGE);
    const subnet = fault && this.bridgeSubnet();
    return fault && { ...fault, kind: Kind.TO_TASKS, address: subnet ? formatRange(subnet) : packet.destination };
  }

  /**
   * Follows a client's packet and its answer.
   * @param called the host's address, and the interface by which the client arrives
   * @param sandbox the address to which the host forwards it; undefined if a program of the host takes it
   */
  between(client: string, called: HostAddress, sandbox: string | undefined): RouteFault | undefined {
    const { link, address } = called;
    const toClient = (packet: Omit<Packet, "destination">): RouteFault | undefined => {
      const fault = this.#follow({ ...packet, destination: client }, ...new Set([link, ...this.linksOf(client)]));
      return fault && { ...fault, kind: Kind.TO_CLIENT, address };
    };
    if (sandbox === undefined) return toClient({ source: address });
    if (!isForwarding(this.#family)) return RouteFault.create({ kind: Kind.NO_FORWARDING, address });
    const closed = this.#family === "ip" && [link, GATEWAY_BRIDGE].find((one) => setting(one, "forwarding") === 0);
    if (closed) return RouteFault.create({ kind: Kind.NO_FORWARDING, address, wantedLink: closed });
    // The answer is routed while it has the sandbox's address, with the mark of the address that was called.
    const { mark = 0 } = this.#uplinks().find((one) => one.address === address && one.link === link) ?? {};
    const inward = this.toSandbox({ source: client, destination: sandbox, incomingLink: link });
    if (inward && inward.table + (inward.rulePriority ?? 0) > 0) return inward;
    // The reverse-path filter rejects a packet for a wrong route of the other direction, so that one is named first.
    const other = this.toSandbox({ destination: sandbox });
    const cause = (inward && other) ?? toClient({ source: sandbox, incomingLink: GATEWAY_BRIDGE, mark });
    if (cause || !inward) return cause;
    return this.#isStrict(link) ? { ...inward, kind: Kind.REVERSE_PATH, wantedLink: link } : inward;
  }

  /** @param wanted the links that the packet may take */
  #follow(packet: Packet, ...wanted: readonly string[]): RouteFault | undefined {
    const { route, errorCode } = this.#lookUp(packet);
    const link = route?.linkIndex === undefined ? "" : this.#socket.link({ index: route.linkIndex })?.name;
    if (wanted.includes(link ?? "")) return undefined;
    const rule = decidingRule(this.#allRules(), () => this.#allRoutes(), packet, route?.table);
    const rulePriority = rule && (rule.priority ?? 0);
    return RouteFault.create({ wantedLink: wanted[0], link, errorCode, rulePriority, table: (route ?? rule)?.table });
  }

  #lookUp({ incomingLink: name, ...packet }: Packet): { readonly route?: Route; readonly errorCode?: string } {
    const incomingLinkIndex = name === undefined ? undefined : this.#socket.link({ name })?.index;
    try {
      return { route: this.#socket.routeTo({ ...packet, incomingLinkIndex }) };
    } catch (error) {
      if (error instanceof NetlinkError) return { errorCode: error.code };
      throw error;
    }
  }

  #isStrict(link: string): boolean {
    return this.#family === "ip" && Math.max(setting("all", "rp_filter"), setting(link, "rp_filter")) === STRICT;
  }

  #uplinks(): readonly Uplink[] {
    return planUplinks(this.#allRules(), this.addresses, GATEWAY_BRIDGE);
  }

  #allRules(): readonly Rule[] {
    this.#rules ??= rulesOf(this.#socket, this.#family);
    return this.#rules;
  }

  #allRoutes(): readonly Route[] {
    this.#routes ??= this.#socket.routes({ family: AF[this.#family] });
    return this.#routes;
  }
}

function setting(link: string, name: "forwarding" | "rp_filter"): number {
  return Number(readFileSync(`${sysctlFile("net/ipv4/conf")}/${link}/${name}`, "utf8"));
}

/** Finds what keeps the host's own programs from its tasks, or else the clients of the internet. */
export function routeFaults(): { readonly faults: RouteFault[]; readonly error?: string } {
  try {
    return { faults: kernelFamilies().flatMap((family) => faultOf(family) ?? []) };
  } catch (error) {
    return { faults: [], error: (error as Error).message };
  }
}

function faultOf(family: Family): RouteFault | undefined {
  using routes = new HostRoutes(family);
  const subnet = routes.bridgeSubnet();
  if (!subnet) return undefined;
  // The bridge has the first address, and sandboxes have those that follow.
  const sandbox = formatIp(subnet.family, subnet.first + 2n);
  const local = routes.toSandbox({ destination: sandbox });
  if (local || !routes.isUnusual) return local;
  const links = routes.linksOf(OUTSIDE[family]);
  const called = routes.addresses.filter(({ link }) => links.includes(link));
  const faults = called.map((one) => routes.between(OUTSIDE[family], one, sandbox));
  // Forwarding has a check of its own, and a spare uplink need not work.
  return faults.every((one) => one && one.kind !== Kind.NO_FORWARDING) ? faults[0] : undefined;
}
