/** Chooses the name servers of a sandbox, and from where each is asked. The module is pure. */
import { isIPv4 } from "node:net";
import { contains, parseAddress, rangeAround, scopeOf } from "../../model/network/address.js";
import { allowsDestination } from "../../model/network/allow-lists.js";
import { destinationList, taskGrants } from "../../model/network/task-allow-lists.js";
import { RESOLVER_ADDRESS } from "./constants.js";
import { seenFromSandbox, type Upstream, upstreamsAt } from "./resolv-conf.js";
import type { SandboxNetwork, SandboxTask } from "./sandbox-names.js";

export interface NamedSandbox {
  readonly task: SandboxTask;
  readonly namespacePath: string;
  /** The networks in the order in which names are looked up on them. */
  readonly networks: readonly SandboxNetwork[];
}

/**
 * @param inherited returns the host's servers
 * @returns undefined for a sandbox whose queries go from the host to the host's servers
 */
export function sandboxServers(
  sandbox: NamedSandbox,
  inherited: () => readonly Upstream[],
): (() => readonly Upstream[]) | undefined {
  const { task, namespacePath } = sandbox;
  const named = serversAt(task.nameServers).map((server) => ({ ...server, ...wayTo(server.address, sandbox) }));
  if (named.length > 0) return () => named;
  if (asksEngineServers(task)) {
    const ofEngine = engineServers(sandbox);
    return () => ofEngine;
  }
  if (!task.administersNetwork) return isClosed(task) ? () => [] : undefined;
  return () => seenFromSandbox(inherited(), namespacePath).filter((one) => one.namespacePath || !isClosed(task));
}

/**
 * Returns the servers that the host asks for a name in the task's list; none stands for the host's own. An answer that
 * passes the sandbox opens nothing, because the task can read the query there and forge the answer.
 * @returns undefined if the task's queries have to leave from its sandbox
 */
export function trustedServers({ task, networks }: NamedSandbox): readonly Upstream[] | undefined {
  if (task.administersNetwork || isClosed(task)) return undefined;
  const isOfEngine = asksEngineServers(task);
  const named = serversAt(isOfEngine ? task.engineDns?.servers : task.nameServers);
  const outside = named.filter(
    ({ address }) => (isOfEngine || isOutside(address) || address.includes("%")) && !isAmong(networks, address),
  );
  return named.length > 0 && outside.length === 0 ? undefined : outside;
}

/** Returns whether the servers of the task's engine take the place of the host's. */
export function asksEngineServers({ nameServers, engineDns }: SandboxTask): boolean {
  return serversAt(nameServers).length === 0 && serversAt(engineDns?.servers).length > 0;
}

/** Inside of the sandbox, the resolver's address is this resolver itself. */
function serversAt(addresses: readonly string[] = []): readonly Upstream[] {
  return upstreamsAt(addresses.filter((one) => one !== RESOLVER_ADDRESS));
}

/**
 * The engine's servers are asked like those of a service. But the host's administrator has chosen them, so a loopback
 * address means the host, and a task's list of destinations need not name them.
 */
function engineServers(sandbox: NamedSandbox): readonly Upstream[] {
  const { task, namespacePath, networks } = sandbox;
  const all = serversAt(task.engineDns?.servers);
  if (isClosed(task) || task.administersNetwork) {
    const reachable = all.filter(
      ({ address }) => isAmong(networks, address) || (!isClosed(task) && isOutside(address)),
    );
    if (reachable.length === 0 && !isClosed(task)) return all;
    return reachable.map((server) => ({ ...server, namespacePath }));
  }
  return all.map((server) => {
    if (isAmong(networks, server.address)) return { ...server, namespacePath };
    const isLeftToHost = !task.hasWayOut || !isOutside(server.address) || isForbidden(task, server.address);
    return isLeftToHost ? server : { ...server, ...wayTo(server.address, sandbox) };
  });
}

function isForbidden(task: SandboxTask, address: string): boolean {
  const grants = taskGrants(task);
  return grants !== undefined && !allowsDestination(grants, address, { protocol: "udp", port: 53 });
}

/** The ingress network has no name servers. */
function isAmong(networks: readonly SandboxNetwork[], address: string): boolean {
  return networks.some((one) => !one.ingress && isOn(one, address));
}

/** The engine's own networks may give a standalone container a way out. */
function isClosed(task: SandboxTask): boolean {
  const allowsNothing = destinationList(task)?.entries.every(({ addresses }) => addresses === "none");
  return (task.hasClosedDns === true && !task.hasWayOut) || allowsNothing === true;
}

function wayTo(address: string, sandbox: NamedSandbox): Pick<Upstream, "namespacePath" | "fromHost"> {
  const { task, namespacePath } = sandbox;
  if (task.administersNetwork || isClosed(task)) return { namespacePath };
  // The host must not ask in the task's place what its list forbids.
  if (isForbidden(task, address)) return { namespacePath };
  const network = sandbox.networks.find((one) => isOn(one, address));
  // The ingress network has no name servers, but its default subnet hides those of many LANs, such as 10.0.0.2.
  if (network) return network.ingress ? {} : { namespacePath };
  // A zone names an interface of the host.
  if (address.includes("%")) return {};
  const hasDefaultRoute = task.hasWayOut && (isIPv4(address) || task.ipv6Egress === "all-hosts");
  return { namespacePath, fromHost: hasDefaultRoute && isOutside(address) ? "only-to-check" : "if-unreachable" };
}

function isOutside(address: string): boolean {
  return scopeOf(address) === "global" || (scopeOf(address) === "link" && isIPv4(address));
}

function isOn({ subnet, subnet6 = "" }: SandboxNetwork, text: string): boolean {
  const address = parseAddress(text);
  const range = rangeAround(address?.family === 4 ? subnet : subnet6);
  return address !== undefined && range !== undefined && contains(range, address);
}
