/**
 * Follows a task's own connection through the firewalls of its host. Nothing is sent. The thread must be in the host's
 * namespace.
 */
import type { Family } from "../../../../ipvs/family.js";
import type { ObservedFirewall } from "../../../../netns/host-firewall/firewalls.js";
import { GATEWAY_BRIDGE } from "../../../../overlay/names.js";
import { type ConnectTarget, FirewallVerdict } from "../../../api/generated/tswarm/v1/connection_check.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { forwardedOutcome, openingCommand, ruleAgainstServer } from "../../../firewall/outbound.js";
import { closingRule, type Outcome, outcomeOf, type Path, unclearRules } from "../../../firewall/outcome.js";
import { formatIp, formatRange, includes, rangeOf } from "../../../model/network/address.js";
import { hostFirewalls } from "./host-firewalls.js";
import { HostRoutes } from "./host-routes.js";

export interface TaskCall extends Pick<ConnectTarget, "address" | "isPublished"> {
  /** The address with which the packet leaves the task. */
  readonly source: string;
  readonly port: number;
}

/** Returns a function that reads the firewalls once. It returns undefined for a connection that does not meet them. */
export function callFollower(): (call: TaskCall) => FirewallVerdict | undefined {
  const known = new Map<Family, readonly ObservedFirewall[]>();
  return (call) => {
    const family = call.address.includes(":") ? "ip6" : "ip";
    try {
      using routes = new HostRoutes(family);
      return followCall(call, routes, () => getOrAdd(known, family, () => hostFirewalls(family)));
    } catch (error) {
      return FirewallVerdict.create({ error: (error as Error).message });
    }
  };
}

function followCall(
  { source, address, port, isPublished }: TaskCall,
  routes: HostRoutes,
  readFirewalls: () => readonly ObservedFirewall[],
): FirewallVerdict | undefined {
  const subnet = routes.bridgeSubnet();
  const link = routes.linkTo(address);
  if (!subnet || !includes(subnet, rangeOf(source)!) || link === undefined || link === GATEWAY_BRIDGE) return undefined;
  const firewalls = readFirewalls();
  if (link !== "lo") {
    const call = { firewalls, task: { link: GATEWAY_BRIDGE, address: source }, server: { link, address }, port };
    const verdict = verdictOf(forwardedOutcome(call));
    return { ...verdict, blockedBy: verdict.blockedBy || (ruleAgainstServer(call) ?? "") };
  }
  // The ingress sandbox has this address, which stands for those of the port's tasks too.
  const sandbox = { link: GATEWAY_BRIDGE, address: formatIp(subnet.family, subnet.first + 2n), port };
  const hostAddress = { link: GATEWAY_BRIDGE, address };
  const path: Path = {
    firewalls,
    hostAddress,
    port: { protocol: "tcp", port },
    target: isPublished ? sandbox : undefined,
  };
  const remedy = openingCommand(path, source, formatRange(subnet)) ?? "";
  return { ...verdictOf(outcomeOf(path, source)), isInput: !isPublished, remedy };
}

function verdictOf(outcome: Outcome): FirewallVerdict {
  const blockedBy = outcome.state === "closed" ? closingRule(outcome) : "";
  return FirewallVerdict.create({ blockedBy, unclearRules: unclearRules(outcome) });
}
