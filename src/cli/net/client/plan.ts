/** Works out which port an outside client calls, and what to ask each node. The module is pure. */

import { isIP } from "node:net";
import type { Node, Service, Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_PublishMode as PublishMode,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import {
  FollowClientRequest_Delivery as Delivery,
  type FollowClientRequest,
} from "../../../api/generated/tswarm/v1/probe.js";
import { callingAddresses, enforcedIn } from "../../../diagnosis/connections/lists.js";
import { BOUND_ADDRESS_LABEL, isTswarmAgent, outerAddress } from "../../../model/labels/node-labels.js";
import { canonicalIp, scopeOf } from "../../../model/network/address.js";
import type { TransportPort } from "../../../model/network/allow-lists.js";
import { networkOfNode } from "../../../model/network/node-local-networks.js";
import { hasNativeIpv6 } from "../../../model/ports/native-ipv6.js";
import { PROTOCOLS, portRange } from "../../../model/ports/ports.js";
import { portKey, restrictionOf } from "../../../model/ports/publish-label.js";
import { openAddresses } from "../../../model/ports/publish-nodes.js";
import { ownerTaskId } from "../../../model/sidecars.js";
import { nameList } from "../../../operations/name-list.js";
import { byName, nodeName, serviceName } from "../../../operations/objects.js";
import type { ClusterSnapshot } from "../../../operations/snapshot/cluster-snapshot.js";
import { CommandError, UsageError } from "../../failure.js";
import { parseDestination } from "../path/destination.js";
import { runningTasks } from "../path/plan.js";

export interface ClientQuestion {
  readonly client: string;
  readonly port: TransportPort;
  /** The name or address of the only node to look at; empty for all. */
  readonly host: string;
  /** Whether the client only stands for those that the port is meant for. */
  readonly isAnyClient?: boolean;
}

/** The port at one node. */
export interface Entrance {
  readonly node: Node;
  readonly service: Service;
  readonly config: PortConfig;
  /** For a port in host mode, the node's task that has it. */
  readonly task: Task | undefined;
  /** The node's address that the question names; or empty. */
  readonly address: string;
}

/** A client at one node. */
export interface Visit {
  readonly question: ClientQuestion;
  readonly entrance: Entrance;
}

/** Whether the arguments are about an outside client, also a mistyped one: only that is followed by a bare port. */
export function isClientQuestion([from = "", to = ""]: readonly string[]): boolean {
  return isIP(from) !== 0 || (/^\d+\.\d+\.|::/.test(from) && /^\d+(?:\/\w+)?$/.test(to));
}

/** Reads the arguments CLIENT and [NODE:]PORT[/PROTOCOL]. @throws UsageError */
export function parseClientQuestion(from: string, to: string): ClientQuestion {
  const client = (isIP(from) === 0 ? "" : canonicalIp(from)).replace(/^::ffff:(?=.*\.)/, "");
  if (scopeOf(client) !== "global")
    throw new UsageError(`${from} is not the address of a client on another machine, such as 203.0.113.7`);
  const [, place = "", protocol = "tcp"] = /^(.*?)(?:\/(\w+))?$/s.exec(to)!;
  if (!Object.hasOwn(PROTOCOLS, protocol)) throw new UsageError(`unknown protocol "${protocol}": use tcp, udp or sctp`);
  const isBare = /^\d+$/.test(place);
  if (isBare ? !portRange(place) : !place.includes(":")) {
    throw new UsageError(`invalid port ${JSON.stringify(to)}: write 8080, 53/udp or NODE:8080`);
  }
  const { host, port } = isBare ? { host: "", port: Number(place) } : parseDestination(place);
  if (canonicalIp(host) !== "" && host.includes(":") !== client.includes(":")) {
    throw new UsageError(`${client} cannot call ${host}, because one address is IPv4 and the other IPv6`);
  }
  return { client, host, port: { protocol: protocol as TransportPort["protocol"], port } };
}

/** Returns an entrance for each node in question, by their names. @throws CommandError */
export function entrancesOf(snapshot: ClusterSnapshot, { host, port: asked }: ClientQuestion): readonly Entrance[] {
  const isAsked = (one: PortConfig) => one.publishedPort === asked.port && one.protocol === PROTOCOLS[asked.protocol];
  // A node chooses the number of a port in host mode that has none, and several services may have one on different nodes.
  const all = [...snapshot.services.values()].flatMap((service) => {
    const config = service.endpoint?.ports.find(isAsked);
    const ofTasks = runningTasks(snapshot, service).flatMap((task) => {
      const own = [...(task.status?.portStatus?.ports ?? []), ...(task.endpoint?.ports ?? [])].find(isAsked);
      return own?.publishMode === PublishMode.HOST ? { service, config: own, task } : [];
    });
    return [...ofTasks, ...(config ? [{ service, config, task: undefined }] : [])];
  });
  if (all.length === 0) {
    const ports = [...snapshot.services.values()].flatMap(({ endpoint }) => endpoint?.ports ?? []);
    const meant = ports.find(
      (one) => one.publishedPort > 0 && [one.publishedPort, one.targetPort].includes(asked.port),
    );
    const advice = meant ? `did you mean ${portKey(meant)}?` : 'to list the published ports, run "tsctl service ls"';
    throw new CommandError(`no service publishes port ${asked.port}/${asked.protocol}; ${advice}`);
  }
  const address = canonicalIp(host);
  const has = (node: Node) => callingAddresses(node, address.includes(":")).includes(address);
  const nodes = [...snapshot.nodes.values()].filter((one) => ["", one.id, nodeName(one)].includes(host) || has(one));
  if (nodes.length === 0) {
    const isService = all.some(({ service }) => serviceName(service) === host);
    const advice = isService
      ? `an outside client connects to a node and not to a service, so write only ${asked.port}`
      : 'to list the nodes, run "tsctl node ls"';
    throw new CommandError(`no node has the name or address ${host}; ${advice}`);
  }
  return nodes
    .sort((a, b) => byName(nodeName(a), nodeName(b)))
    .map((node) => {
      const own = all.find(({ task }) => task?.nodeId === node.id) ?? { ...all.at(-1)!, task: undefined };
      return { ...own, service: enforcedIn(snapshot, own.service), node, address: arrivalAddress(node, address) };
    });
}

/** Says why a node does not have the port, which may be intended. */
export function withoutPort({ node, service, config, task }: Entrance): string | undefined {
  const name = serviceName(service);
  if (config.publishMode === PublishMode.HOST && config.publishedPort === 0)
    return `${name} publishes the port in host mode without a fixed number, and no port number is assigned on this node`;
  if (config.publishMode === PublishMode.HOST && !task)
    return `${name} publishes the port in host mode, and has no task on this node`;
  const { addressesOf, problem } = restrictionOf(service.spec);
  if (problem) return `all ports of ${name} are closed: ${problem}`;
  const only = addressesOf(config);
  const isClosed = only && openAddresses(node, only)?.length === 0;
  return isClosed
    ? `${name} publishes the port only on ${nameList(only)}, and this node has no such address`
    : undefined;
}

/** Behind NAT, a packet for the node's public address arrives with the host's own. */
export function arrivalAddress(node: Node, called: string): string {
  return (called === outerAddress(node) && node.description?.engine?.labels[BOUND_ADDRESS_LABEL]) || called;
}

export function requestOf({ client, port, isAnyClient }: ClientQuestion, entrance: Entrance): FollowClientRequest {
  const { node, service, config, task, address } = entrance;
  const addresses = [...(restrictionOf(service.spec).addressesOf(config) ?? [])];
  const targetPort = task ? config.targetPort : port.port;
  const isNative = hasNativeIpv6(service.spec) && isTswarmAgent(node.description);
  const ofSandbox = client.includes(":") && !isNative ? Delivery.RELAYED : Delivery.FORWARDED;
  return {
    nodeId: node.id,
    client,
    port: { protocol: port.protocol, publishedPort: port.port, targetPort, addresses },
    delivery: task && networkOfNode(task) === "host" ? Delivery.LOCAL : ofSandbox,
    taskId: task ? (ownerTaskId(task) ?? task.id) : "",
    address,
    isAnyClient,
  };
}
