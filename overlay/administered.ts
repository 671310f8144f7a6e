/**
 * Narrows what is kept in a sandbox whose task administers its network, as a VPN or a Docker Engine does. The task's links, addresses, routes, rules and
 * settings are its own, and so is the default route. All functions are pure.
 */
import type { ActualNamespace } from "./actual-state.js";
import { type ExpectedNamespace, MAIN_TABLE } from "./expected-objects.js";
import { isIpv6 } from "./ipv6.js";
import { ipv6MarkOf } from "./ipv6-settings.js";
import type { RouteObject, RuleObject, SysctlObject } from "./kernel-objects.js";
import { isSharedSandbox } from "./names.js";

/** The routing tables that belong to return routes in such a sandbox. A return rule's mark is the number of its table. */
export const RETURN_TABLES = { first: 0x40000000, last: 0x40ffffff } as const;
/**
 * A rule that is added without a priority, as those of wg-quick are, gets the one before the first rule. Return rules then have to step ahead of it, so
 * they begin near the end, which leaves room for ten thousand rounds.
 */
const LAST_RULE_PRIORITY = 32_000;
/** Priority 0 is that of the local table. With a rule there, the kernel would give all later ones 0 too, and reverse the order that the task expects. */
const FIRST_RULE_PRIORITY = 1;

export function isReturnTable(table: number): boolean {
  return table >= RETURN_TABLES.first && table <= RETURN_TABLES.last;
}

export function isReturnRule({ mark, table }: Partial<RuleObject>): boolean {
  return table !== undefined && mark === table && isReturnTable(table);
}

/** Returns the settings that are restored: in such a sandbox only those of our own links. */
export function keptSettings({ isAdministered, sysctls, links }: ExpectedNamespace): readonly SysctlObject[] {
  if (!isAdministered) return sysctls;
  return sysctls.filter(({ path }) => links.some(({ name, peer }) => peer && path.split("/")[3] === name));
}

/** Returns what is restored in such a sandbox, and the part of the observation that is provably ours. */
export function ownParts(wanted: ExpectedNamespace, found: ActualNamespace): [ExpectedNamespace, ActualNamespace] {
  const priority = Math.max(FIRST_RULE_PRIORITY, Math.min(LAST_RULE_PRIORITY, (found.firstOtherRule ?? Infinity) - 1));
  const isReplaced = (route: RouteObject) => found.routes.some((other) => isSameDestination(route, other));
  // The IPv6 default route is written once, when its link gains IPv6.
  const isNew = ({ destination, link }: RouteObject) =>
    isIpv6(destination) && found.sysctls.some(({ path, value }) => path === ipv6MarkOf(link) && value === "0");
  const isKept = (route: RouteObject) =>
    route.table !== MAIN_TABLE || ((route.connected || isNew(route)) && !isReplaced(route));
  const kept: ExpectedNamespace = {
    ...wanted,
    routes: wanted.routes.filter(isKept),
    rules: wanted.rules.map((rule) => ({ ...rule, priority })),
    sysctls: keptSettings(wanted),
  };
  // A task keeps its interfaces for life. Those of a standalone container change, and their group says that they are ours.
  const isOwnLink = (name: string) => isSharedSandbox(wanted.id) || wanted.links.some((link) => link.name === name);
  const own: ActualNamespace = {
    ...found,
    links: new Map([...found.links].filter(([name]) => isOwnLink(name))),
    addresses: found.addresses.filter(({ link, prefix }) =>
      wanted.addresses.some((one) => one.link === link && one.prefix === prefix),
    ),
    routes: found.routes.filter(({ table }) => isReturnTable(table)),
    rules: found.rules.filter(isReturnRule),
  };
  return [kept, own];
}

function isSameDestination(a: RouteObject, b: RouteObject): boolean {
  return a.table === b.table && a.destination === b.destination && a.metric === b.metric;
}
