/** Judges connections to addresses that no service on the caller's networks has. The module is pure. */
import { isIP, isIPv4 } from "node:net";
import {
  type ConnectResult,
  ConnectResult_Outcome as Outcome,
  ResolveResponse_Outcome,
} from "../../../api/generated/tswarm/v1/connection_check.js";
import { RouteFault_Kind as Kind } from "../../../api/generated/tswarm/v1/network_report.js";
import { endText } from "../../../diagnosis/connections/calls.js";
import { destinationRefusal } from "../../../diagnosis/connections/destinations.js";
import { callingAddresses, clientRefusal } from "../../../diagnosis/connections/lists.js";
import { blocksForwarding, wholeRemedy } from "../../../diagnosis/network/drift-counts.js";
import { namesFor } from "../../../diagnosis/network/service-names.js";
import { hostOf, readable, tsctl } from "../../../diagnosis/wording.js";
import { type Finding, say } from "../../../model/findings/finding.js";
import { contains, parseAddress, rangeAround } from "../../../model/network/address.js";
import { ALLOW_TO_LABEL } from "../../../model/network/allow-lists.js";
import { answersOnly } from "../../../model/network/internal-tasks.js";
import { nodeLocalDriver } from "../../../model/network/node-local-networks.js";
import { restrictionOf } from "../../../model/ports/publish-label.js";
import { networkName, nodeName, serviceName } from "../../../operations/objects.js";
import { callerStep, NO_SOURCE_PORT } from "./caller-step.js";
import { type Evidence, isConnected } from "./evidence.js";
import { firewallDoubt, firewallStep } from "./firewall-step.js";
import { CONNECTION, FIREWALL, isFailed, LIST, LISTENER, NAME, NETWORK, routeStep, run, tried } from "./hops.js";
import { listenerStep } from "./listener-step.js";
import { administersNetwork, fullTable, internalOnly, reportOf } from "./lost-steps.js";
import { nearest, notShared } from "./name-steps.js";
import {
  calledNode,
  callerName,
  callerNetworks,
  holdersOf,
  isLoopback,
  publisherAt,
  targetOf,
  visibleHolders,
} from "./plan.js";

/** Clients try one address after the other, so one that works is enough. */
export function outsideSteps(evidence: Evidence): readonly Finding[] {
  const { to, target, results } = evidence;
  const addresses = target.others.toSorted((a, b) => isIP(a) - isIP(b));
  const steps = addresses.flatMap((address) => {
    const result = results.get(address);
    return result ? tried(CONNECTION, endText(address, to.port), result) : [];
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
  const doubt = firewallDoubt(evidence, address);
  return [...steps, ...(doubt ? [FIREWALL.unknown("unclear", doubt)] : []), ...(cause ? [cause] : [])];
}

/** The list of destinations is about all that leaves by the gateway bridge. */
function listStep(evidence: Evidence, address: string): Finding | undefined {
  const { snapshot, service, task, to, results, resolved, ofList } = evidence;
  const isOwn = isLoopback(address) || subnetsWith(evidence, address).length > 0;
  if (isOwn || results.get(address)?.outcome === Outcome.NO_ROUTE) return undefined;
  const record = ofList?.refused.get(address);
  const asked = resolved?.outcome === ResolveResponse_Outcome.IN_DNS ? resolved.fullName.toLowerCase() : undefined;
  const refusal = destinationRefusal(snapshot, service, {
    address,
    port: { protocol: "tcp", port: to.port },
    nodeId: task?.nodeId,
    gateways: ofList?.gateways,
    name: asked ?? record?.listedName,
    isRecorded: record !== undefined,
  });
  if (refusal) return LIST.error("not-allowed", refusal.found, refusal.remedy);
  if (!record || !task) return undefined;
  const found = say`${hostOf(snapshot, task.nodeId)} has refused ${endText(address, to.port)}, although ${ALLOW_TO_LABEL} allows it; the node may not have received the current allow list yet`;
  return LIST.error("earlier-list", found, run("net inspect", callerName(evidence)));
}

function doubts(evidence: Evidence, address: string): readonly Finding[] {
  const { lostBytes } = evidence.results.get(address)!;
  const [holder] = holdersOf(evidence);
  const mtu = say`${address} answers small pings, but not pings of ${lostBytes} bytes`;
  const advice = "if connections open and then hang, lower the MTU of the host's link";
  const foreign = holder && say`${address} does not belong to service ${serviceName(holder.service)}`;
  return [
    ...(foreign ? [NAME.warning("not-of-service", foreign)] : []),
    ...(lostBytes > 0 ? [CONNECTION.warning("black-hole", mtu, advice)] : []),
  ];
}

/** Recognizes an address that cannot lead where the caller means to go. */
function misdirected(evidence: Evidence, address: string): Finding | undefined {
  const { snapshot, to, resolved } = evidence;
  const caller = callerName(evidence);
  const [visible] = visibleHolders(evidence);
  if (visible && resolved?.outcome === ResolveResponse_Outcome.IN_HOSTS_FILE) {
    const found = say`the hosts file of ${caller} gives ${address} for ${to.host}, so that name does not lead to service ${serviceName(visible.service)}`;
    return NAME.error(
      "hidden",
      found,
      say`remove the entry for ${to.host} from the extra hosts of ${caller} (extra_hosts or --host-rm); if ${to.host} is the hostname of ${caller} itself, change that hostname`,
    );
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
  const found = say`${address} lies in the subnet ${inside[0]!}, so packets for it stay in that network, where no running task has that address`;
  const remedy =
    "for an outside host, create the network again with another --subnet; for a task, use its service's name";
  return NETWORK.error("in-subnet", found, remedy);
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

function loopback(evidence: Evidence, address: string): Finding | undefined {
  const { snapshot, task, to, samples } = evidence;
  const caller = callerName(evidence);
  const hasPort = samples.get(task?.id ?? "")?.listeners.some(({ port }) => port === to.port);
  const own = task && hasPort ? listenerStep(evidence, task, address) : undefined;
  if (own) return isFailed(own) ? own : undefined;
  const itself = say`${to.host} is the task of ${caller} itself, not its node or another service`;
  if (!task) return CONNECTION.warning("loopback", itself);
  const meant = [...snapshot.services.values()].flatMap((service) => {
    const port = service.endpoint?.ports.find((one) => [one.publishedPort, one.targetPort].includes(to.port));
    const isNear = evidence.service && service !== evidence.service && namesFor(evidence.service, service).length > 0;
    return port && isNear ? endText(serviceName(service), port.targetPort) : [];
  });
  const use = meant.length === 1 ? meant[0]! : "the other service by its name";
  const advice = say`connect to ${use}; for a program on the node, add an extra host NAME:host-gateway`;
  return LISTENER.error("loopback", say`${itself}, and nothing in it accepts port ${to.port}`, advice);
}

function wayOut(evidence: Evidence, address: string, result: ConnectResult): Finding {
  const { outcome, errorCode = "ENETUNREACH", isOnLink, answersEcho, firewall } = result;
  const { snapshot, to, observations } = evidence;
  const task = evidence.task!;
  const caller = callerName(evidence);
  const host = hostOf(snapshot, task.nodeId);
  const where = endText(address, to.port);
  const ownRules = say`look at the routes and the packet filter in the network namespace of ${caller}`;
  if (outcome === Outcome.NO_ROUTE && errorCode === "ENETUNREACH") {
    const remedy = isIPv4(address)
      ? ownRules
      : "use IPv4, or give the service outbound IPv6 as the networks reference describes";
    const unrouted = NETWORK.error("no-route", say`${caller} has no IPv${isIP(address)} route to ${address}`, remedy);
    return internalOnly(evidence, NETWORK, "no way out") ?? unrouted;
  }
  const unsent = callerStep(evidence, address);
  if (unsent) return unsent;
  const isRefused = outcome === Outcome.REFUSED;
  // The sandbox of a task that only answers refuses its connections itself.
  const known =
    isRefused && !answersOnly(task)
      ? undefined
      : (fullTable(evidence, CONNECTION) ??
        internalOnly(evidence, NETWORK, "no way out") ??
        astray(evidence, task.nodeId, address));
  if (known) return known;
  const items = observations.find(({ nodeId }) => nodeId === task.nodeId)?.result?.items ?? [];
  const { forwardingBlockedBy, hasLostRules } = reportOf(evidence, task.nodeId) ?? {};
  // After a flush, only the clients of published ports are stopped.
  const [rule] = hasLostRules ? [] : items.filter(blocksForwarding);
  const reported = hasLostRules ? undefined : forwardingBlockedBy;
  const blocked = rule?.found ?? (reported && say`blocked by ${readable(snapshot, reported)}`);
  // A rule that rejects looks like a refusal by the server.
  const dropsAll = blocked && !answersEcho && !isOnLink && !firewall?.isInput;
  // A firewall that drops everything has a better remedy than one for this connection.
  const byRule = dropsAll ? undefined : firewallStep(evidence, address);
  const atNode = byRule ?? nodeStep(evidence, address, isRefused);
  if (atNode) return atNode;
  if (dropsAll) {
    const found = say`the firewall of ${host} drops the forwarded packets of tasks: ${blocked}`;
    const advice = say`on ${host}, run ${(rule && wholeRemedy(rule, items)) || "tsctl doctor"}`;
    return CONNECTION.error("forwarding-blocked", found, advice);
  }
  if (isRefused) {
    const found = say`${where} refuses the connection; either nothing listens there, or a firewall rejects it`;
    return CONNECTION.error("refused", found, "check that the port is right, and that the server runs");
  }
  if (isOnLink && !answersEcho && callerNetworks(evidence).every((one) => nodeLocalDriver(one) === undefined)) {
    const found = say`${address} lies in the subnet of the bridge tswarm0 on ${host}, so packets for it stay on that bridge`;
    const advice = say`if the address belongs to an outside host, move the bridge to another subnet; to do so, run "tsctl net gateway SUBNET" on ${host}`;
    return NETWORK.error("in-gateway-subnet", found, advice);
  }
  const isCleared = firewall !== undefined && firewallDoubt(evidence, address) === undefined;
  const places = say`${administersNetwork(task) ? "in the task, " : ""}${isCleared ? "on the server" : say`on ${host}`} or on the way`;
  const remedy = isCleared
    ? say`allow TCP from ${host} to ${where} in that firewall; no rule of ${host} stops the connection`
    : say`allow TCP from ${host} to ${where}, also in the host's FORWARD chain; if ${host} itself can connect, the blocking rule is in that chain`;
  if (answersEcho) {
    const found = say`${address} answers ping, but not port ${to.port}; a firewall ${places} blocks it, or the server's backlog is full`;
    return CONNECTION.error("port-blocked", found, remedy);
  }
  const symptom = outcome === Outcome.SILENT ? "does not answer" : "is reported unreachable";
  const found = say`${where} ${symptom}; a firewall ${places} blocks it, or that host is down`;
  return CONNECTION.error("no-answer", found, remedy);
}

/** Finds a route of a node that keeps packets from its tasks, and so also the answers to their connections. */
function astray(evidence: Evidence, nodeId: string, like: string): Finding | undefined {
  const fault = reportOf(evidence, nodeId)?.routeFaults.find(
    ({ kind, address }) => kind === Kind.TO_TASKS && address.includes(":") === like.includes(":"),
  );
  return fault && routeStep(fault, hostOf(evidence.snapshot, nodeId));
}

/** Explains the address of a node, which `host-gateway` stands for too. */
function nodeStep(evidence: Evidence, address: string, isRefused: boolean): Finding | undefined {
  const { snapshot, to } = evidence;
  // The host has further addresses on its bridges.
  const isOwn = evidence.results.get(address)?.firewall?.isInput;
  const node = isOwn ? snapshot.nodes.get(evidence.task!.nodeId) : calledNode(evidence, address);
  if (!node) return undefined;
  const host = nodeName(node);
  const published = publisherAt(snapshot, node.id, to.port);
  if (published) {
    const { service, port } = published;
    // A task is a client with the address of its node.
    const [client] = callingAddresses(snapshot.nodes.get(evidence.task!.nodeId)!, !isIPv4(address));
    const refusal = client && clientRefusal(service, { protocol: "tcp", port: to.port }, client);
    if (refusal)
      return LIST.error("not-allowed", say`${refusal.found}, the address of the caller's node`, refusal.remedy);
    const diverted = astray(evidence, node.id, address);
    if (diverted) return diverted;
    const blockedBy = reportOf(evidence, node.id)?.forwardingBlockedBy;
    if (blockedBy) {
      const cause = say`the firewall of ${host} closes its published ports; they are blocked by ${readable(snapshot, blockedBy)}`;
      return CONNECTION.error("ports-closed", cause, say`on ${host}, run tsctl doctor`);
    }
    const only = restrictionOf(service.spec).addressesOf(port);
    const found = say`port ${to.port} of ${host} is published by ${serviceName(service)}${only ? `, only on ${only.join(", ")}` : ", and does not lead to a task"}`;
    const direct = tsctl("net check", callerName(evidence), endText(serviceName(service), port.targetPort));
    return CONNECTION.error("published", found, say`use the service's name and its target port: ${direct}`);
  }
  if (isRefused) {
    const found = say`nothing on ${host} accepts ${endText(address, to.port)}; a task cannot connect to a program that listens only on the host's 127.0.0.1`;
    const advice = say`make the program listen on ${address}, or publish the port if it is a service's`;
    return LISTENER.error("nothing-listens", found, advice);
  }
  if (node.id !== evidence.task!.nodeId) return undefined;
  if (isOwn && !firewallDoubt(evidence, address)) {
    const silent = say`the task's own node ${host} does not answer on port ${to.port}, although its input chain admits the connection`;
    return CONNECTION.error(
      "own-node",
      silent,
      say`on ${host}, check with "ss -ltn" whether the program's listen backlog is full; also check whether the firewall's output chain drops the replies`,
    );
  }
  const found = say`the task's own node ${host} does not answer on port ${to.port}; either its firewall blocks the port, or the program's backlog is full`;
  const advice = say`on ${host}, allow incoming TCP port ${to.port} from the interface tswarm0`;
  return CONNECTION.error("own-node", found, advice);
}
