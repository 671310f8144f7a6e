/**
 * Plans the probes that show whether networks, published ports, virtual addresses and names work, from the cluster's state. These functions are pure.
 */

import type { Network, Node, Service, Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
  TaskState,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { Probe, ProbeKind } from "../../../api/generated/tswarm/v1/probe.js";
import { callingAddresses, clientRefusal, hasClientList } from "../../../diagnosis/connections/lists.js";
import { type Encryption, encryptionOf } from "../../../model/encryption/network-encryption.js";
import {
  BOUND_ADDRESS_LABEL,
  ignoresAllowLists,
  isTswarmAgent,
  outerAddress,
} from "../../../model/labels/node-labels.js";
import { bareAddress } from "../../../model/network/address.js";
import { CLOSED_PORT } from "../../../model/network/closed-port.js";
import { nodeLocalDriver } from "../../../model/network/node-local-networks.js";
import { asEnforced } from "../../../model/network/private-ports.js";
import { isInterface } from "../../../model/ports/host-address.js";
import { hasNativeIpv6 } from "../../../model/ports/native-ipv6.js";
import { portRanges, publishedText } from "../../../model/ports/port-ranges.js";
import { restrictionOf } from "../../../model/ports/publish-label.js";
import { nativeAddress, openAddresses } from "../../../model/ports/publish-nodes.js";
import { mayAdministerNetwork, readHostPrivileges } from "../../../model/privileges/host-privileges.js";
import { balancedAs } from "../../../model/readiness/readiness.js";
import { getsTraffic } from "../../../model/readiness/rotation.js";
import { isInternalOnly } from "../../../model/service-spec.js";
import { hasComposeMeaning } from "../../../model/stacks/compose-meaning.js";
import { containerOf } from "../../../model/workload.js";
import { networkName, nodeName, serviceName } from "../../../operations/objects.js";
import { servicePorts } from "../../service/list.js";
import { isRunning } from "../../task/running.js";
import { protocolName } from "../../values/port.js";

/** The property that a probe tests. */
export type ProbeSubject =
  /** Full packets pass between two nodes of a network. @param encryption what encrypts them there; absent in the clear */
  | { readonly kind: "tunnel"; readonly network: string; readonly encryption?: Encryption }
  /** The other node's kernel refuses a TCP connection through the same tunnel. */
  | { readonly kind: "tunnel-tcp"; readonly network: string; readonly encryption?: Encryption }
  /** A published port answers. @param isInternal the service is on internal networks alone, so that a port in host mode leads to no task */
  | {
      readonly kind: "port";
      readonly service: string;
      readonly port: string;
      readonly target: number;
      readonly isInternal: boolean;
      /** The probe tests the IPv6 path of a native port. */
      readonly isNative?: boolean;
      /** The probe goes to the first port of a range, on which nothing needs to listen. */
      readonly mayRefuse?: boolean;
    }
  /** Two nodes are called from the same source port. */
  | { readonly kind: "same-port"; readonly service: string; readonly port: string }
  /** The name of a service resolves to its virtual address. @param expected the service's virtual address */
  | { readonly kind: "name"; readonly network: string; readonly name: string; readonly expected: string }
  | { readonly kind: "virtual"; readonly network: string; readonly name: string }
  /** A connection whose client has closed its side stays tracked until the answer has come. @param at "the host", or a network */
  | { readonly kind: "half-closed"; readonly at: string }
  /** Datagrams no longer reach tasks that stop. @param stopped addresses of the service's tasks that are to get no datagrams any more */
  | {
      readonly kind: "datagrams";
      readonly service: string;
      readonly port: string;
      readonly stopped: readonly string[];
    };

export interface PlannedProbe {
  readonly nodeId: string;
  readonly probe: Probe;
  readonly subject: ProbeSubject;
  /** The names of the nodes, or of the target that is probed. */
  readonly from: string;
  readonly to: string;
  /** The id of the node that is probed, where the target is a node. */
  readonly toNodeId?: string;
}

export interface ClusterFacts {
  readonly nodes: readonly Node[];
  readonly networks: readonly Network[];
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
}

/** The number of other nodes that each node probes, its successors by name: a full mesh up to nine nodes, and linear growth beyond. */
const PEERS = 8;
/** The discard port, where no program needs to listen: a refusal proves the path as well. */
const ANY_PORT = 9;

export function planProbes({ nodes, networks, services, tasks }: ClusterFacts): readonly PlannedProbe[] {
  const members = nodes.filter(({ description }) => isTswarmAgent(description));
  const running = tasks.filter(isRunning);
  const plan = new Planner(members, running);
  for (const network of networks) {
    if (nodeLocalDriver(network) !== undefined) continue;
    plan.tunnels(network);
    if (!network.spec?.ingress) plan.services(network, services);
  }
  for (const service of services)
    plan.ports(asEnforced(service, running, nodes), isInternalOnly(service.spec, networks));
  if (plan.hasPorts) plan.hosts();
  for (const service of services) plan.datagrams(service, tasks);
  return plan.probes;
}

class Planner {
  readonly probes: PlannedProbe[] = [];
  readonly #nodes: readonly Node[];
  readonly #running: readonly Task[];

  constructor(nodes: readonly Node[], running: readonly Task[]) {
    this.#nodes = nodes;
    this.#running = running;
  }

  /** Plans probes between the ingress sandboxes of all nodes, and between tasks on the other networks. */
  tunnels(network: Network): void {
    const ends = this.#endpointsOn(network);
    const encryption = encryptionOf(network.spec?.driverConfig?.options);
    const subject = { kind: "tunnel", network: networkName(network), ...(encryption && { encryption }) } as const;
    for (const [from, to] of ringPairs(ends)) {
      this.#add(from, to.node, subject, { kind: ProbeKind.PROBE_ECHO, address: to.address });
    }
    // A task's own firewall may drop TCP and admit ICMP.
    for (const [from, to] of ringPairs(ends).filter((pair) => !pair.some(({ mayFilter }) => mayFilter))) {
      const probe = { kind: ProbeKind.PROBE_CONNECT, address: to.address, port: CLOSED_PORT };
      this.#add(from, to.node, { ...subject, kind: "tunnel-tcp" }, probe);
    }
    for (const end of ends) this.#halfClosed(end, `network ${subject.network}`);
  }

  get hasPorts(): boolean {
    return this.probes.some(({ subject }) => subject.kind === "port");
  }

  hosts(): void {
    for (const node of this.#nodes) this.#halfClosed({ node, address: "", sandbox: "" }, "the host");
  }

  /** Plans probes for datagrams while tasks stop and a moment longer: a client that sends all the time has no connection that could end. */
  datagrams(service: Service, tasks: readonly Task[]): void {
    const addressesOf = (some: readonly Task[]) =>
      some.flatMap(({ networks }) => networks.flatMap(({ addresses }) => addresses.map(bareAddress)));
    const own = tasks.filter(({ serviceId }) => serviceId === service.id);
    const stopped = own.filter(isToStop);
    const others = own.filter((task) => !isToStop(task));
    const taken = new Set(addressesOf(others));
    const addresses = addressesOf(stopped).filter((address) => !taken.has(address));
    if (addresses.length === 0 || others.length === 0) return;
    for (const range of portRanges(servicePorts(service))) {
      const { protocol, publishMode, publishedPort } = range;
      if (protocol !== Protocol.UDP || publishMode === PublishMode.HOST || publishedPort === 0) continue;
      const port = `${publishedText(range)}/${protocolName(protocol)}`;
      const subject = { kind: "datagrams", service: serviceName(service), port, stopped: addresses } as const;
      for (const node of this.#nodes) {
        const from = { node, address: "", sandbox: "ingress" };
        this.#add(from, undefined, subject, { kind: ProbeKind.PROBE_DATAGRAM_WAYS, port: publishedPort });
      }
    }
  }

  #halfClosed(end: Endpoint, at: string): void {
    this.#add(end, undefined, { kind: "half-closed", at }, { kind: ProbeKind.PROBE_HALF_CLOSED });
  }

  /** Plans probes of services from one task on each node, as that task would reach them. */
  services(network: Network, services: readonly Service[]): void {
    const name = networkName(network);
    for (const end of this.#endpointsOn(network)) {
      const caller = this.#running.find(({ id }) => id === end.sandbox);
      for (const service of services) {
        const virtual = service.endpoint?.virtualIps.find(({ networkId }) => networkId === network.id)?.addr;
        if (!virtual || virtual.includes(":") || !this.#runs(service)) continue;
        const asked = serviceName(service);
        // The bare name of a service on several networks stands for its address on any of them.
        const isOnSeveral = (service.spec?.task?.networks.length ?? 0) > 1;
        const expected = bareAddress(virtual);
        const port = servicePorts(service).find(({ protocol }) => protocol === Protocol.TCP)?.targetPort ?? ANY_PORT;
        const about = { network: name, name: asked };
        const resolve = { kind: ProbeKind.PROBE_RESOLVE, name: isOnSeveral ? `${asked}.${name}` : asked };
        const connect = { kind: ProbeKind.PROBE_CONNECT, address: expected, port };
        // For the only replica of a project's service, the name is its own address.
        const mayBeOwn = caller?.serviceId === service.id && hasComposeMeaning(caller.serviceAnnotations?.labels);
        if (!mayBeOwn) this.#add(end, undefined, { kind: "name", ...about, expected }, resolve);
        this.#add(end, undefined, { kind: "virtual", ...about }, connect);
      }
    }
  }

  /**
   * Plans probes of published ports from other nodes, and from a separate namespace beside each host, whose packets meet the packet filter as those
   * of the LAN do.
   */
  ports(service: Service, isInternal: boolean): void {
    const { addressesOf } = restrictionOf(service.spec);
    const serves = this.#running.some(
      (task) => task.serviceId === service.id && getsTraffic(balancedAs(task) ?? "ready"),
    );
    for (const port of portRanges(servicePorts(service), addressesOf)) {
      if (port.publishedPort === 0 || port.protocol === Protocol.SCTP) continue;
      if (port.publishMode === PublishMode.HOST ? !this.#runs(service) : !serves) continue;
      const subject = {
        kind: "port",
        service: serviceName(service),
        port: `${publishedText(port)}/${protocolName(port.protocol)}`,
        target: port.targetPort,
        isInternal,
        ...(port.count > 1 && !(isInternal && port.publishMode === PublishMode.HOST) && { mayRefuse: true }),
      } as const;
      const kind = port.protocol === Protocol.UDP ? ProbeKind.PROBE_DATAGRAM : ProbeKind.PROBE_CONNECT;
      const probe = { kind, port: port.publishedPort };
      const listed = { protocol: port.protocol === Protocol.UDP ? "udp" : "tcp", port: port.publishedPort } as const;
      const hasList = hasClientList(service, listed);
      const answers = ({ id, description }: Node) =>
        !(hasList && ignoresAllowLists(description)) &&
        (port.publishMode !== PublishMode.HOST ||
          this.#running.some(({ serviceId, nodeId }) => serviceId === service.id && nodeId === id));
      // A node may call with any of its addresses.
      const admits = (node: Node, isIpv6: boolean) =>
        !callingAddresses(node, isIpv6).some((address) => clientRefusal(service, listed, address));
      const addresses = addressesOf(port);
      const answering = this.#nodes.filter(answers);
      if (hasNativeIpv6(service.spec)) {
        this.#native(answering, addresses, { ...subject, isNative: true }, probe, (node) => admits(node, true));
      }
      if (addresses) {
        this.#restricted(answering, addresses, subject, probe);
        continue;
      }
      const hosts = this.#nodes.flatMap((node) => {
        const address = outerAddress(node);
        return address ? [{ node, address, sandbox: "" }] : [];
      });
      for (const [from, to] of ringPairs(hosts)) {
        if (answers(to.node) && admits(from.node, to.address.includes(":")))
          this.#add(from, to.node, subject, { ...probe, address: from === to ? ownAddress(to) : to.address });
      }
      if (hasList) {
        // A node's own programs pass every list, and the stranger beside it is on none.
        for (const host of hosts.filter(({ node }) => answers(node))) {
          this.#add(host, host.node, subject, { ...probe, address: ownAddress(host) });
        }
        continue;
      }
      const [client, one, another] = hosts;
      if (
        port.publishMode !== PublishMode.HOST &&
        kind === ProbeKind.PROBE_CONNECT &&
        port.count === 1 &&
        another &&
        !another.address.includes(":")
      ) {
        const { service, port: text } = subject;
        const both = { kind: ProbeKind.PROBE_SAME_PORT, address: one!.address, otherAddress: another.address };
        this.#add(client!, another.node, { kind: "same-port", service, port: text }, { ...probe, ...both });
      }
      for (const host of hosts.filter(({ node, address }) => answers(node) && !address.includes(":"))) {
        const late = { ...probe, kind: kind === ProbeKind.PROBE_CONNECT ? ProbeKind.PROBE_LATE_SEGMENT : kind };
        this.#add({ ...host, sandbox: "stranger" }, host.node, subject, { ...late, address: ownAddress(host) });
      }
    }
  }

  /** Plans a probe of a native port at the IPv6 address of each node: from another node that has one, or else from the node itself. */
  #native(
    nodes: readonly Node[],
    addresses: readonly string[] | undefined,
    subject: ProbeSubject,
    probe: Partial<Probe>,
    admits: (client: Node) => boolean,
  ): void {
    const prefixes = addresses?.filter((address) => !isInterface(address));
    const clients = addresses ? [] : this.#nodes.filter((node) => nativeAddress(node) && admits(node));
    for (const node of nodes) {
      const address = nativeAddress(node, prefixes);
      const client = clients.find((other) => other !== node) ?? node;
      if (address) this.#add({ node: client, address, sandbox: "" }, node, subject, { ...probe, address });
    }
  }

  /** Plans a probe of a restricted port from each node to itself, since others need not have a route. An interface admits no such probe. */
  #restricted(
    nodes: readonly Node[],
    addresses: readonly string[],
    subject: ProbeSubject,
    probe: Partial<Probe>,
  ): void {
    const local = addresses.filter((address) => !isInterface(address));
    for (const node of nodes) {
      const address = openAddresses(node, local)?.[0]?.address;
      if (address) this.#add({ node, address, sandbox: "" }, node, subject, { ...probe, address });
    }
  }

  #add(from: Endpoint, to: Node | undefined, subject: ProbeSubject, probe: Partial<Probe>): void {
    const { node, sandbox } = from;
    this.probes.push({
      nodeId: node.id,
      probe: Probe.fromPartial({ from: sandbox, ...probe }),
      subject,
      from: sandbox === "stranger" ? `beside ${nodeName(node)}` : nodeName(node),
      to: to ? nodeName(to) : "name" in subject ? subject.name : "",
      ...(to ? { toNodeId: to.id } : {}),
    });
  }

  #runs({ id }: Service): boolean {
    return this.#running.some(({ serviceId }) => serviceId === id);
  }

  /** Returns one endpoint on each node that is on the network, if possible one without a firewall of its own. */
  #endpointsOn(network: Network): readonly Endpoint[] {
    return this.#nodes.flatMap((node): readonly Endpoint[] => {
      if (network.spec?.ingress) {
        const own = node.attachments.find((one) => one.network?.id === network.id)?.addresses[0];
        return own ? [{ node, sandbox: "ingress", address: bareAddress(own) }] : [];
      }
      let filtered: Endpoint | undefined;
      for (const task of this.#running) {
        const attached = task.networks.find((one) => one.network?.id === network.id);
        const address = attached?.addresses.find((one) => !one.includes(":"));
        if (task.nodeId !== node.id || !address) continue;
        const end = { node, sandbox: task.id, address: bareAddress(address), mayFilter: mayFilter(task) };
        if (!end.mayFilter) return [end];
        filtered ??= end;
      }
      return filtered ? [filtered] : [];
    });
  }
}

function isToStop({ desiredState }: Task): boolean {
  return desiredState > TaskState.RUNNING;
}

/** The privileges of an attached container are not known. */
function mayFilter({ spec, serviceId }: Task): boolean {
  const container = containerOf(spec);
  const { privileged, privilegedHook = false } = readHostPrivileges(container?.labels ?? {});
  return !serviceId || mayAdministerNetwork(privileged || privilegedHook, container?.capabilityAdd ?? []);
}

interface Endpoint {
  /** Whether its sandbox may have a firewall of the task's own. */
  readonly mayFilter?: boolean;
  readonly node: Node;
  readonly sandbox: string;
  readonly address: string;
}

/** Pairs each endpoint with its successors on a ring that is ordered by node name. */
export function ringPairs<T extends { readonly node: Node }>(ends: readonly T[]): readonly (readonly [T, T])[] {
  const sorted = [...ends].sort((a, b) => (nodeName(a.node) < nodeName(b.node) ? -1 : 1));
  const steps = Array.from({ length: Math.min(PEERS, sorted.length - 1) }, (_, step) => step + 1);
  return sorted.flatMap((from, at) => steps.map((step) => [from, sorted[(at + step) % sorted.length]!] as const));
}

/** Returns the address at which a host reaches itself. Not every NAT router sends a packet back to where it came from. */
function ownAddress({ node, address }: Endpoint): string {
  return node.description?.engine?.labels[BOUND_ADDRESS_LABEL] ?? address;
}
