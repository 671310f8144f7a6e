/** A task of this node as the data plane sees it: its sandbox, its addresses, its ports. */

import type { TransportProtocol } from "../../../netns/packet-filter/rules.js";
import { isIpv6 } from "../../../overlay/ipv6.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_Protocol, PortConfig_PublishMode } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { HttpTarget } from "../../api/generated/tswarm/v1/ingress.js";
import type { ListeningPorts } from "../../api/generated/tswarm/v1/link.js";
import type { CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import { askedTarget, portNumbers } from "../../model/ingress/http-targets.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { ISOLATED_LABEL, taskName } from "../../model/labels/task-label.js";
import { bareAddress, canonicalPrefix, withPrefixLength } from "../../model/network/address.js";
import type { EngineDns } from "../../model/network/engine-dns.js";
import { hasClosedDns } from "../../model/network/internal-dns.js";
import { answersOnly } from "../../model/network/internal-tasks.js";
import { type Ipv6Egress, ipv6EgressOf } from "../../model/network/ipv6-egress.js";
import { lanNetworksOf } from "../../model/network/lan-networks.js";
import { meshAddress6 } from "../../model/network/mesh-address.js";
import { networkOfNode, nodeLocalDriver } from "../../model/network/node-local-networks.js";
import { sysctlPath, UNPRIVILEGED_PORT_START } from "../../model/network/sandbox-sysctls.js";
import { readTaskLists, type TaskLists } from "../../model/network/task-allow-lists.js";
import { hasNativeIpv6 } from "../../model/ports/native-ipv6.js";
import { portRanges } from "../../model/ports/port-ranges.js";
import { publishingOf, restrictionOf } from "../../model/ports/publish-label.js";
import { assignedPorts } from "../../model/ports/publish-rows.js";
import { mayAdministerNetwork, readHostPrivileges } from "../../model/privileges/host-privileges.js";
import { isConfined } from "../../model/rehearsal.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { containerOf, readWorkload } from "../../model/workload.js";
import type { LanNetwork } from "../dns/lan-names.js";
import { type LanAddresses, TaskError } from "../runtime/contract.js";
import { type NetworkFacts, readNetwork } from "./network-facts.js";

export interface PublishedPort {
  readonly protocol: TransportProtocol;
  readonly targetPort: number;
  readonly publishedPort: number;
  /** Whether this node has chosen the published port. */
  readonly isChosen?: boolean;
  /** The only address of the node at which a container that a user started publishes the port; all of them when absent. */
  readonly hostAddress?: string;
  /** The only addresses, prefixes and interfaces on which a service publishes the port; all of them when absent. */
  readonly addresses?: readonly string[];
  /** The task's IPv4 address at which the port has to be reachable; any but the loopback's when absent. */
  readonly taskAddress?: string;
  /** Without a `taskAddress`: the task's IPv4 addresses at which the port's clients do not arrive. */
  readonly otherAddresses?: readonly string[];
  /** Whether a program has to listen there on IPv6. */
  readonly isIpv6?: boolean;
}

export interface LocalAttachment {
  readonly networkId: string;
  /** The IPv4 address, such as "10.0.1.4/24". */
  readonly addressPrefix: string;
  /** The IPv6 address, such as "fd00:1::4/64", on a network of both families, and on the ingress network for native ports. */
  readonly addressPrefix6?: string;
  /** Further names of a task without a service; those of a service are in its row. */
  readonly aliases?: readonly string[];
  /** A standalone container's values of `--link`. */
  readonly links?: readonly string[];
  /** The task that holds the address, in the sandbox of a standalone container, which has one for each network. */
  readonly taskId?: string;
  /** The number of the interface; by default the attachment's position. */
  readonly interfaceNumber?: number;
}

/** What a Docker Engine has set up in the namespace of a standalone container. */
export interface EngineNetworking {
  /** Whether the engine has interfaces there, or has had any. */
  readonly hasLinks: boolean;
  /** Whether it has the default route, and so publishes the container's ports. */
  readonly hasGateway: boolean;
  /** The ports of its resolver at 127.0.0.11, which knows the names on its networks. */
  readonly resolver?: { readonly udp: number; readonly tcp: number };
}

/** The namespace of a container, which its runtime has created. */
export interface ContainerNamespace {
  /** Where the engine has mounted it. */
  readonly path: string;
  /** The engine's folder with the container's resolv.conf and hosts. */
  readonly folder: string;
}

export interface LocalTask extends TaskLists {
  readonly id: string;
  readonly name: string;
  readonly slot: number;
  readonly serviceId: string;
  readonly hasComposeMeaning?: boolean;
  readonly serviceName: string;
  /** The name of its service's stack. */
  readonly stack?: string;
  /** The name that the task has for itself, and by which others may call it. */
  readonly hostname: string;
  /** The task's own name servers and search domains, if it was given any. */
  readonly nameServers?: readonly string[];
  readonly searchDomains?: readonly string[];
  /** The settings that the engine had when the sandbox was built, if they apply to the task. */
  readonly engineDns?: EngineDns;
  /** Whether none of its networks in the cluster lets the host ask name servers for it. */
  readonly hasClosedDns?: boolean;
  /** Whether the container sets {@link UNPRIVILEGED_PORT_START} itself. */
  readonly setsPortStart?: boolean;
  /** On which hosts it may connect to IPv6 addresses outside of the cluster; on none when absent. */
  readonly ipv6Egress?: Ipv6Egress;
  /** Whether it is a task of a rehearsal that only answers the outside. */
  readonly isConfined?: boolean;
  /** Whether its own networks are all internal, so that it has its gateway only for its published ports. */
  readonly answersOnly?: boolean;
  /** Whether the task has the right to change the links, routes and firewall of its sandbox. */
  readonly administersNetwork?: boolean;
  /** Whether such a task's sandbox is complete, so that the agent keeps only its own objects there from now on. */
  readonly isHandedOver?: boolean;
  /** Whether it has no interface but the loopback. */
  readonly isIsolated?: boolean;
  /** The attachments in the order of the task's interfaces: ingress first. */
  readonly attachments: readonly LocalAttachment[];
  readonly ingressPorts: readonly PublishedPort[];
  readonly hostPorts: readonly PublishedPort[];
  /** Whether IPv6 clients reach these ports through the kernel. */
  readonly hasNativePorts?: boolean;
  /** Where the proxies reach the task, with the id of the ingress network. */
  readonly http?: HttpTarget & { readonly networkId: string };
  /** The routed ports that the task's row leaves out; see route-admission.ts. */
  readonly silentRoutes?: readonly number[];
  /** The results of its route checks; absent until those begin. */
  readonly checks?: readonly CheckResult[];
  /** The ports that the task's rows report; see port-reports.ts. */
  readonly listening?: ListeningPorts;
  /** Present for a task to which the engine adds macvlan or ipvlan interfaces. They have the default route, unless all are internal. */
  readonly lan?: { readonly hasGateway: boolean; readonly networks?: readonly LanNetwork[] };
  /** The addresses that the engine has given it there, while its container runs. */
  readonly lanAddresses?: LanAddresses;
  /** Present for a standalone container, whose namespace the agent shares with the engine. */
  readonly shared?: ContainerNamespace & EngineNetworking;
}

/**
 * Reads a task and its networks. Networks that the node itself provides are skipped, along with the ports of a task on one: the
 * runtime takes care of both.
 * @param defaultHostname for a task whose service names none
 * @throws TaskError for a task that does not have all its addresses
 */
export function readTask(
  task: Task,
  defaultHostname = task.id.slice(0, 12),
): { readonly task: LocalTask; readonly networks: readonly NetworkFacts[] } {
  const networks: NetworkFacts[] = [];
  const attachments: LocalAttachment[] = [];
  for (const attachment of task.networks) {
    if (!attachment.network)
      throw new TaskError(
        `task ${task.id}: the manager sent a network attachment that names no network; report this as a bug`,
        true,
      );
    if (nodeLocalDriver(attachment.network) !== undefined) continue;
    const facts = readNetwork(attachment.network);
    const four = attachment.addresses.find((candidate) => !isIpv6(candidate));
    const six = facts.subnet6 && attachment.addresses.find(isIpv6);
    if (!four) throw new TaskError(`task ${task.id} has no address on network ${facts.name} yet`, false);
    if (facts.subnet6 && !six) {
      throw new TaskError(
        `task ${task.id} has no IPv6 address on network ${facts.name} yet; the task cannot start until the managers assign one`,
        false,
      );
    }
    networks.push(facts);
    const addressPrefix = withPrefixLength(four, facts.subnet);
    const addressPrefix6 = facts.ingress
      ? meshAddress6(task, addressPrefix)
      : six && canonicalPrefix(withPrefixLength(six, facts.subnet6!));
    attachments.push({
      networkId: facts.id,
      addressPrefix,
      ...(addressPrefix6 && { addressPrefix6 }),
      ...(task.serviceId === "" && attachment.aliases.length > 0 && { aliases: attachment.aliases }),
    });
  }
  const ingressIds = new Set(networks.filter((facts) => facts.ingress).map((facts) => facts.id));
  attachments.sort((a, b) => Number(ingressIds.has(b.networkId)) - Number(ingressIds.has(a.networkId)));
  const published = networkOfNode(task) ? [] : assignedPorts(task);
  const { addressesOf } = restrictionOf(publishingOf(task));
  const ports = (mode: PortConfig_PublishMode) =>
    published
      .filter((port) => port.publishMode === mode && port.publishedPort > 0)
      .map((port) => ({
        protocol: protocolName(port.protocol),
        targetPort: port.targetPort,
        publishedPort: port.publishedPort,
        ...(addressesOf(port) && { addresses: addressesOf(port) }),
      }));
  const http = ingressIds.size > 0 ? askedTarget(task) : undefined;
  const { hostname, dns, capabilityAdd } = readWorkload(task.spec).settings;
  const { privileged, privilegedHook = false } = readHostPrivileges(containerOf(task.spec)?.labels ?? {});
  const stack = task.serviceAnnotations?.labels[STACK_LABEL];
  const sysctls = Object.keys(containerOf(task.spec)?.sysctls ?? {}).map(sysctlPath);
  const lan = readLan(task);
  const ipv6Egress = ipv6EgressOf(task);
  return {
    networks,
    task: {
      id: task.id,
      name: taskName(task),
      slot: task.slot,
      serviceId: task.serviceId,
      ...(hasComposeMeaning(task.serviceAnnotations?.labels) && { hasComposeMeaning: true }),
      serviceName: task.serviceAnnotations?.name ?? "",
      ...(stack && { stack }),
      ...(ipv6Egress && { ipv6Egress }),
      ...(isConfined(task) && { isConfined: true }),
      ...(answersOnly(task) && { answersOnly: true }),
      hostname: hostname || defaultHostname,
      ...(dns.nameservers.length > 0 && { nameServers: dns.nameservers }),
      ...(dns.search.length > 0 && { searchDomains: dns.search }),
      ...(sysctls.includes(UNPRIVILEGED_PORT_START) && { setsPortStart: true }),
      ...(mayAdministerNetwork(privileged || privilegedHook, capabilityAdd) && { administersNetwork: true }),
      ...(lan && { lan }),
      ...(task.annotations?.labels[ISOLATED_LABEL] !== undefined && { isIsolated: true, hasClosedDns: true }),
      ...(hasClosedDns(task) && { hasClosedDns: true }),
      ...readTaskLists(task.serviceAnnotations?.labels),
      attachments,
      ingressPorts: ports(PortConfig_PublishMode.INGRESS),
      hostPorts: ports(PortConfig_PublishMode.HOST),
      ...(hasNativeIpv6(publishingOf(task)) && { hasNativePorts: true }),
      ...(http && { http: { ...http, networkId: attachments[0]!.networkId } }),
    },
  };
}

function readLan(task: Task): LocalTask["lan"] {
  const lans = lanNetworksOf(task);
  if (lans.length === 0) return undefined;
  const networks = lans.map(({ id, spec }) => ({
    id,
    name: spec?.annotations?.name ?? id,
    aliases: task.networks.find(({ network }) => network?.id === id)?.aliases ?? [],
  }));
  return { hasGateway: lans.some(({ spec }) => !spec?.internal), networks };
}

/** Returns the ports of a task to which the cluster sends clients from outside. The routed ones come first, because a note names only a few. */
export function servingPorts(task: LocalTask): readonly PublishedPort[] {
  // A program binds the ports of a range as it needs them.
  const ranges = [...portRanges(task.ingressPorts), ...portRanges(task.hostPorts)];
  const published = ranges.flatMap(({ count, ...port }) => (count === 1 ? port : []));
  const native = task.hasNativePorts ? published.map((port) => ({ ...port, isIpv6: true })) : [];
  return [...routedPorts(task), ...published, ...native];
}

/**
 * Returns the task with the addresses at which the clients of its published ports arrive: see rules/sandbox-rules.ts.
 * Only notes go by them. No wait does, since a task that has bound another address may serve its virtual IP there.
 */
export function withArrivals(task: LocalTask): LocalTask {
  // A task's own rules may lead clients to any address.
  if (task.administersNetwork) return task;
  const addresses = task.attachments.map(({ addressPrefix }) => bareAddress(addressPrefix));
  const isOnIngress = task.ingressPorts.length > 0 || task.http !== undefined;
  const routed = portNumbers(task.http);
  const arriving = (port: PublishedPort, isMesh: boolean): PublishedPort => {
    const isUdp = port.protocol === "udp";
    const mayLackIpv4 = task.hasNativePorts && port.addresses;
    // A note about a routed port would hold up an update, although the route works.
    const isRouted = !isUdp && routed.includes(port.targetPort);
    if (mayLackIpv4 || isRouted || (task.lan && isUdp)) return port;
    return {
      ...port,
      ...(isMesh || (isUdp && isOnIngress) ? { taskAddress: addresses[0] } : { otherAddresses: addresses }),
    };
  };
  return {
    ...task,
    ingressPorts: task.ingressPorts.map((port) => arriving(port, true)),
    hostPorts: task.hostPorts.map((port) => arriving(port, false)),
  };
}

export function routedPorts({ http, attachments }: LocalTask): readonly PublishedPort[] {
  return portNumbers(http).map((targetPort) => ({
    protocol: "tcp",
    targetPort,
    publishedPort: 0,
    taskAddress: bareAddress(attachments[0]!.addressPrefix),
  }));
}

export function protocolName(protocol: PortConfig_Protocol): TransportProtocol {
  if (protocol === PortConfig_Protocol.UDP) return "udp";
  return protocol === PortConfig_Protocol.SCTP ? "sctp" : "tcp";
}
