/** Reads the host's source routing, and keeps the rules that host-uplinks.ts plans. It runs in the host's namespace. */

import { AF, type Family, kernelFamilies } from "../../../../ipvs/family.js";
import { NetlinkError } from "../../../../native-bindings/netlink/errors.js";
import { addRule, deleteRule, RouteMonitor, RouteSocket, type Rule } from "../../../../native-bindings/route/index.js";
import { isInterfaceName } from "../../../../netns/packet-filter/validate.js";
import { PAIRED_RANGE } from "../../../../overlay/paired-ipv6.js";
import { type HostAddress, planUplinks, RULE_PROTOCOL, routingRules, type Uplink } from "../rules/host-uplinks.js";

export class SourceRouting {
  /** What {@link follow} has found last. */
  readonly uplinks: Record<Family, readonly Uplink[]> = { ip: [], ip6: [] };
  readonly #bridge: string;
  #monitor: RouteMonitor | undefined;
  #isCurrent = false;

  constructor(bridge: string) {
    this.#bridge = bridge;
  }

  /** Reads nothing unless the kernel has announced a change. @param subnet that of the bridge @throws NetlinkError */
  follow(subnet: string): void {
    this.#monitor ??= RouteMonitor.open(["address", "rule"], { queueBytes: 0 });
    if (!this.#monitor.discard() && this.#isCurrent) return;
    this.#isCurrent = false;
    this.#reconcile({ ip: subnet, ip6: PAIRED_RANGE });
    this.#isCurrent = true;
  }

  /** @throws NetlinkError */
  clear(): void {
    this.#reconcile(undefined);
  }

  close(): void {
    this.#monitor?.close();
  }

  #reconcile(subnets: Readonly<Record<Family, string>> | undefined): void {
    using socket = RouteSocket.open();
    for (const family of kernelFamilies()) {
      const rules = rulesOf(socket, family);
      const addresses = subnets && rules.some(({ source }) => source) ? addressesOf(socket, family) : [];
      this.uplinks[family] = planUplinks(rules, addresses, this.#bridge);
      const wanted = byText(subnets ? routingRules(this.uplinks[family], subnets[family]) : []);
      const found = byText(rules.filter(({ protocol }) => protocol === RULE_PROTOCOL));
      for (const [text, rule] of found) if (!wanted.has(text)) socket.execute(deleteRule(rule));
      for (const [text, rule] of wanted) if (!found.has(text)) socket.execute(addRule(rule));
    }
  }
}

/** A kernel can be built without policy routing for a family. */
export function rulesOf(socket: RouteSocket, family: Family): readonly Rule[] {
  try {
    return socket.rules(AF[family]);
  } catch (error) {
    if (error instanceof NetlinkError && error.code === "EAFNOSUPPORT") return [];
    throw error;
  }
}

export function addressesOf(socket: RouteSocket, family: Family): readonly HostAddress[] {
  return socket.addresses({ family: AF[family] }).flatMap(({ address, linkIndex, scope }) => {
    const link = scope ? undefined : socket.link({ index: linkIndex })?.name;
    return link !== undefined && isInterfaceName(link) ? { address, link } : [];
  });
}

function byText(rules: readonly Rule[]): ReadonlyMap<string, Rule> {
  const text = ({ priority = 0, mark, table, destination, suppressLength }: Rule): string =>
    [priority, mark, table, destination, suppressLength].join();
  return new Map(rules.map((rule) => [text(rule), rule]));
}
