/** Judges connections to addresses that no service on the caller's networks has. The module is pure. */
import { isIP, isIPv4 } from "node:net";
import {
  type ConnectResult,
  ConnectResult_Outcome as Outcome,
  ResolveResponse_Outcome,
} from "../../../api/generated/tswarm/v1/connection_check.js";
import { RouteFault_Kind as Kind } from "../../../api/generated/tswarm/v1/network_report.js";
import { callingAddresses, clientRefusal, destinationRefusal } from "../../../client/connections/lists.js";
import { namesFor } from "../../../client/diagnosis/service-names.js";
import { hostOf, readable, tsctl } from "../../../client/diagnosis/wording.js";
import { blocksForwarding, wholeRemedy } from "../../../client/drift.js";
import { networkName, nodeName, serviceName } from "../../../client/objects.js";
import { contains, parseAddress, rangeAround } from "../../../model/network/address.js";
import { nodeLocalDriver } from "../../../model/network/node-local-networks.js";
import { restrictionOf } from "../../../model/ports/publish-label.js";
import { callerStep, NO_SOURCE_PORT } from "./caller-step.js";
import { hostAndPort } from "./destination.js";
import { type Evidence, failed, isConnected, isFailed, routeStep, type Step, tried, warning } from "./evidence.js";
import { listenerStep } from "./listener-step.js";
import { administersNetwork, fullTable, internalOnly, reportOf } from "./lost-steps.js";
import { nearest, notShared } from "./name-steps.js";
import { callerName, callerNetworks, holdersOf, isLoopback, targetOf, visibleHolders } from "./plan.js";

/** Clients try one address after the other, so one that works is enough. */
export function outsideSteps(evidence: Evidence): readonly Step[] {
  const { to, target, results } = evidence;
  const addresses = target.others.toSorted((a, b) => isIP(a) - isIP(b));
  const steps = addresses.flatMap((address) => {
    const result = results.get(address);
    return result ? tried("connection", hostAndPort(address, to.port), result) : [];
  });
  const working = addresses.find((address) => isConnected(results.get(address)));
  if (working) return [...steps, ...doubts(evidence, working)];
  // The address that got furthest says most.
  const routed = addresses.filter((one) => results.get(one)?.outcome !== Outcome.NO_ROUTE);
  const starved = addresses.find((one) => NO_SOURCE_PORT.includes(results.get(one)?.errorCode ?? ""));
  const address = routed.find((one) => !listStep(evidence, one)) ?? routed[0] ?? addresses[0]!;
  const cause =
    (starved && callerStep(evidence, starved)) ||
    (misdirected(evidence, address) ??
      listStep(evidence, address) ??
      (results.has(address) && wayOut(evidence, address, results.get(address)!)));
  return cause ? [...steps, cause] : steps;
}

/** The list of destinations is about all that leaves by the gateway bridge. */
function listStep(evidence: Evidence, address: string): Step | undefined {
  const { snapshot, service, to, results } = evidence;
  const isOwn = isLoopback(address) || subnetsWith(evidence, address).length > 0;
  if (isOwn || results.get(address)?.outcome === Outcome.NO_ROUTE) return undefined;
  const refusal = destinationRefusal(snapshot, service, address, { protocol: "tcp", port: to.port });
  return refusal && failed("list", refusal.found, refusal.remedy);
}

function doubts(evidence: Evidence, address: string): readonly Step[] {
  const { lostBytes } = evidence.results.get(address)!;
  const [holder] = holdersOf(evidence);
  const mtu = `${address} answers small echo requests, but none of ${lostBytes} bytes`;
  return [
    ...(holder ? [warning("name", `${address} does not belong to service ${serviceName(holder.service)}`)] : []),
    ...(lostBytes > 0
      ? [warning("connection", mtu, "if connections open and then hang, lower the MTU of the host's link")]
      : []),
  ];
}

/** Recognizes an address that cannot lead where the caller means to go. */
function misdirected(evidence: Evidence, address: string): Step | undefined {
  const { snapshot, to, resolved } = evidence;
  const caller = callerName(evidence);
  const [visible] = visibleHolders(evidence);
  if (visible && resolved?.outcome === ResolveResponse_Outcome.IN_HOSTS_FILE) {
    const found = `the hosts file of ${caller} gives ${address} for ${to.host}, which hides service ${serviceName(visible.service)}`;
    return failed("name", found, `remove that extra host from ${caller}, or change its host name`);
  }
  if (isLoopback(address)) return loopback(evidence, address);
  const holder = !visible && nearest(evidence, holdersOf(evidence));
  if (holder) return notShared(evidence, holder);
  const elsewhere = targetOf(evidence, [address], [...snapshot.networks.values()]);
  const [service] = elsewhere.services;
  const { network } = elsewhere.virtualIps[0] ?? elsewhere.backends[0] ?? {};
  if (service) return notShared(evidence, { service, name: address, network });
  const inside = subnetsWith(evidence, address);
  if (inside.length === 0 || evidence.results.get(address)?.outcome === Outcome.REFUSED) return undefined;
  const found = `${address} lies in the subnet ${inside[0]}, so it is looked for there, and no running task has it`;
  const remedy =
    "for an outside host, create the network again with another --subnet; for a task, use its service's name";
  return failed("network", found, remedy);
}

function subnetsWith(evidence: Evidence, address: string): readonly string[] {
  return callerNetworks(evidence).flatMap((one) => {
    const configs = nodeLocalDriver(one) === undefined ? (one.ipam?.configs ?? []) : [];
    const { subnet } = configs.find((config) => isInside(config.subnet, address)) ?? {};
    return subnet ? `${subnet} of network ${networkName(one)}` : [];
  });
}

function isInside(subnet: string, address: string): boolean {
  const range = rangeAround(subnet);
  return range !== undefined && contains(range, parseAddress(address)!);
}

function loopback(evidence: Evidence, address: string): Step | undefined {
  const { snapshot, task, to, samples } = evidence;
  const caller = callerName(evidence);
  const hasPort = samples.get(task?.id ?? "")?.listeners.some(({ port }) => port === to.port);
  const own = task && hasPort ? listenerStep(evidence, task, address) : undefined;
  if (own) return isFailed(own) ? own : undefined;
  if (!task)
    return warning("connection", `${to.host} is the task of ${caller} itself, not its node or another service`);
  const found = `${to.host} is the task of ${caller} itself, not its node or another service, and nothing in it accepts port ${to.port}`;
  const meant = [...snapshot.services.values()].flatMap((service) => {
    const port = service.endpoint?.ports.find((one) => [one.publishedPort, one.targetPort].includes(to.port));
    const isNear = evidence.service && service !== evidence.service && namesFor(evidence.service, service).length > 0;
    return port && isNear ? hostAndPort(serviceName(service), port.targetPort) : [];
  });
  const use = meant.length === 1 ? meant[0] : "the other service by its name";
  return failed("listener", found, `connect to ${use}; for a program on the node, add an extra host NAME:host-gateway`);
}

function wayOut(evidence: Evidence, address: string, result: ConnectResult): Step {
  const { outcome, errorCode = "ENETUNREACH", isOnLink, answersEcho } = result;
  const { snapshot, to, observations } = evidence;
  const task = evidence.task!;
  const caller = callerName(evidence);
  const host = hostOf(snapshot, task.nodeId);
  const where = hostAndPort(address, to.port);
  const lost = (found: string, remedy: string) => failed("connection", found, remedy);
  const ownRules = `look at the routes and the packet filter in the network namespace of ${caller}`;
  if (outcome === Outcome.NO_ROUTE && errorCode === "ENETUNREACH") {
    const remedy = isIPv4(address)
      ? ownRules
      : "use IPv4, or give the service outbound IPv6: see the networking reference";
    const unrouted = failed("network", `${caller} has no IPv${isIP(address)} route to ${address}`, remedy);
    return internalOnly(evidence, "network", "no way out") ?? unrouted;
  }
  const unsent = callerStep(evidence, address);
  if (unsent) return unsent;
  const isRefused = outcome === Outcome.REFUSED;
  const known = isRefused
    ? undefined
    : (fullTable(evidence, "connection") ??
      internalOnly(evidence, "network", "no way out") ??
      astray(evidence, task.nodeId, address));
  const atNode = known ?? nodeStep(evidence, address, isRefused);
  if (atNode) return atNode;
  const items = observations.find(({ nodeId }) => nodeId === task.nodeId)?.result?.items ?? [];
  const { forwardingBlockedBy, hasLostRules } = reportOf(evidence, task.nodeId) ?? {};
  // After a flush, only the clients of published ports are stopped.
  const [rule] = hasLostRules ? [] : items.filter(blocksForwarding);
  const reported = hasLostRules ? undefined : forwardingBlockedBy;
  const blocked = rule?.found ?? (reported && `blocked by ${readable(snapshot, reported)}`);
  // A rule that rejects looks like a refusal by the server.
  if (blocked && !answersEcho && !isOnLink) {
    const found = `the firewall of ${host} drops the forwarded packets of tasks: ${blocked}`;
    return lost(found, `on ${host}, run ${(rule && wholeRemedy(rule, items)) || "tsctl doctor"}`);
  }
  if (isRefused) {
    return lost(`${where} refuses: nothing listens there, or a firewall rejects it`, "check the port, and the server");
  }
  if (isOnLink && !answersEcho && callerNetworks(evidence).every((one) => nodeLocalDriver(one) === undefined)) {
    const found = `${address} lies in the subnet of the bridge tswarm0 on ${host}, so it is looked for there`;
    return failed(
      "network",
      found,
      `for an outside host, run "tsctl net gateway SUBNET" on ${host} with another subnet`,
    );
  }
  const places = `${administersNetwork(task) ? "in the task, " : ""}on ${host} or on the way`;
  const remedy = `allow TCP from ${host} to ${where}, also in its chain FORWARD; if ${host} itself can connect, the rule is there`;
  if (answersEcho)
    return lost(
      `${address} answers ping, but not port ${to.port}: a firewall ${places} blocks it, or the server's backlog is full`,
      remedy,
    );
  const symptom = outcome === Outcome.SILENT ? "does not answer" : "is reported unreachable";
  return lost(`${where} ${symptom}: a firewall ${places} blocks it, or that host is down`, remedy);
}

/** Finds a route of a node that keeps packets from its tasks, and so also the answers to their connections. */
function astray(evidence: Evidence, nodeId: string, like: string): Step | undefined {
  const fault = reportOf(evidence, nodeId)?.routeFaults.find(
    ({ kind, address }) => kind === Kind.TO_TASKS && address.includes(":") === like.includes(":"),
  );
  return fault && routeStep(fault, hostOf(evidence.snapshot, nodeId));
}

/** Explains the address of a node, which `host-gateway` stands for too. */
function nodeStep(evidence: Evidence, address: string, isRefused: boolean): Step | undefined {
  const { snapshot, to } = evidence;
  // Hosts may have the same address on a bridge of their own.
  const nodes = [snapshot.nodes.get(evidence.task!.nodeId) ?? [], ...snapshot.nodes.values()].flat();
  const node = nodes.find((one) => [one.status?.addr, ...callingAddresses(one, !isIPv4(address))].includes(address));
  if (!node) return undefined;
  const host = nodeName(node);
  for (const service of snapshot.services.values()) {
    const port = service.endpoint?.ports.find(({ publishedPort }) => publishedPort === to.port);
    if (!port) continue;
    // A task is a client with the address of its node.
    const [client] = callingAddresses(snapshot.nodes.get(evidence.task!.nodeId)!, !isIPv4(address));
    const refusal = client && clientRefusal(service, { protocol: "tcp", port: to.port }, client);
    if (refusal) return failed("list", `${refusal.found}, the address of the caller's node`, refusal.remedy);
    const diverted = astray(evidence, node.id, address);
    if (diverted) return diverted;
    const blockedBy = reportOf(evidence, node.id)?.forwardingBlockedBy;
    if (blockedBy) {
      const cause = `the firewall of ${host} closes its published ports: blocked by ${readable(snapshot, blockedBy)}`;
      return failed("connection", cause, `on ${host}, run tsctl doctor`);
    }
    const only = restrictionOf(service.spec).addressesOf(port);
    const found = `port ${to.port} of ${host} is published by ${serviceName(service)}${only ? `, only on ${only.join(", ")}` : ", and does not lead to a task"}`;
    const direct = tsctl("net check", callerName(evidence), hostAndPort(serviceName(service), port.targetPort));
    return failed("connection", found, `use the service's name and its target port: ${direct}`);
  }
  if (isRefused) {
    const found = `nothing on ${host} accepts ${hostAndPort(address, to.port)}; a program that listens on the host's 127.0.0.1 is out of a task's reach`;
    return failed("listener", found, `make the program listen on ${address}, or publish the port if it is a service's`);
  }
  if (node.id !== evidence.task!.nodeId) return undefined;
  const found = `the task's own node ${host} does not answer on port ${to.port}: its firewall blocks it, or the program's backlog is full`;
  return failed("connection", found, `on ${host}, allow incoming TCP port ${to.port} from the interface tswarm0`);
}
