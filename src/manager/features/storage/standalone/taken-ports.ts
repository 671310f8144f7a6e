/** Finds the program or container whose connections a new published port would take, and an address that avoids it. Pure. */
import type { Node, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { HostSocket } from "../../../../api/generated/tswarm/v1/network_report.js";
import type { FindUsersResponse } from "../../../../api/generated/tswarm/v1/volumes.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { networkOfNode, predefinedNetwork } from "../../../../model/network/node-local-networks.js";
import { isPublicAddress } from "../../../../model/network/public-address.js";
import { bracketed } from "../../../../model/ports/host-address.js";
import {
  LOCALHOST,
  type Publication,
  socketText,
  takesSocket,
  UNKNOWN_ADDRESS,
} from "../../../../model/ports/host-listeners.js";
import { hasNativeIpv6 } from "../../../../model/ports/native-ipv6.js";
import { type PublishingSpec, portKey, publishingOf, restrictionOf } from "../../../../model/ports/publish-label.js";
import { reportedAddresses } from "../../../../model/ports/publish-nodes.js";
import { takenSshPorts } from "../../../../model/ports/ssh-port.js";
import { serviceNetworks } from "../../../../model/service-spec.js";
import { isDatabaseServer } from "../../../../model/volumes/database-programs.js";
import { programOf } from "../../../../model/volumes/server-mounts.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { hostnameOf } from "../../../calls/names.js";
import type { SpecChange } from "../../../control/hooks.js";
import { isOnNode, isWanted } from "../../../task-rules/task-life.js";
import { hasDatabaseImage } from "../../images/cluster-images/records.js";

/** Nodes leave this address to the host's programs, unless a port names it. */
const SECOND_LOOPBACK = "127.0.0.2";

export interface Host extends FindUsersResponse {
  readonly node: Node;
}

export interface OpenedPort extends Publication {
  readonly port: PortConfig;
  /** Such as "5432/tcp". */
  readonly key: string;
}

/** What else changes together with a service. */
export interface Replacement {
  readonly changes: readonly SpecChange[];
  readonly removedIds?: readonly string[] | undefined;
  /** Set for a single write, which may be a step of this stack's deployment, whose other steps are not known. */
  readonly stack?: string | undefined;
}

interface Clash {
  readonly opened: OpenedPort;
  readonly node: Node;
  readonly socket: HostSocket;
}

/** Returns the ports with fixed numbers that a change adds, or opens on more addresses or nodes. */
export function newPorts(
  spec: ServiceSpec | undefined,
  before: ServiceSpec | undefined,
  read: StoreReader,
): readonly OpenedPort[] {
  const known = new Map(openedPorts(before).map((one) => [one.key, one]));
  // On the network "host", the program opens its ports itself.
  const isOpenedByProgram = ({ port }: OpenedPort) => !isInMesh(port) && localNetworkOf(spec, read) === "host";
  return openedPorts(spec).filter((one) => !isWithin(one, known.get(one.key)) && !isOpenedByProgram(one));
}

/**
 * Describes the first port that would take connections, with its remedy.
 * @param suitable the hosts on which the service's tasks may run
 */
export function takenPortText(
  spec: ServiceSpec,
  ports: readonly OpenedPort[],
  { hosts, suitable }: Readonly<Record<"hosts" | "suitable", readonly Host[]>>,
  read: StoreReader,
  replacement: Replacement,
): string | undefined {
  const sockets = new Map(hosts.map((host) => [host, Map.groupBy(socketsOf(host, spec), ({ port }) => port)]));
  const clashesOf = (opened: OpenedPort): readonly Clash[] =>
    (isInMesh(opened.port) ? hosts : suitable).flatMap((host) => {
      const taken = sockets
        .get(host)!
        .get(opened.key)
        ?.filter((socket) => takes(opened, socket, host.node));
      return taken?.map((socket) => ({ opened, node: host.node, socket })) ?? [];
    });
  for (const opened of ports) {
    const clash = clashesOf(opened).find((one) => !isExempt(one, spec, read, replacement));
    if (!clash) continue;
    const isFree = (address: string) => clashesOf({ ...opened, addresses: [address] }).length === 0;
    const canRestrict = clash.socket.address !== UNKNOWN_ADDRESS && localNetworkOf(spec, read) === undefined;
    return clashText(clash, canRestrict ? otherAddresses(clash, spec, read).find(isFree) : undefined);
  }
  return undefined;
}

function openedPorts(spec: PublishingSpec | undefined): readonly OpenedPort[] {
  const { addressesOf } = restrictionOf(spec);
  const isNative = hasNativeIpv6(spec);
  const fixed = spec?.endpoint?.ports.filter(({ publishedPort }) => publishedPort > 0) ?? [];
  return fixed.map((port) => ({ port, key: portKey(port), addresses: addressesOf(port), isNative }));
}

function isInMesh({ publishMode }: PortConfig): boolean {
  return publishMode === PublishMode.INGRESS;
}

function isWithin({ port, addresses, isNative }: OpenedPort, known: OpenedPort | undefined): boolean {
  if (!known || (isInMesh(port) && !isInMesh(known.port)) || (isNative && !known.isNative)) return false;
  return !known.addresses || (addresses?.every((address) => known.addresses!.includes(address)) ?? false);
}

function localNetworkOf(spec: ServiceSpec | undefined, read: StoreReader): string | undefined {
  const networks = serviceNetworks(spec).map(
    ({ target }) => read.get("network", target) ?? read.find("network", "name", nameKey(target))[0],
  );
  return networks.map(predefinedNetwork).find(Boolean);
}

/** Containers come first, because the engine's sockets for their ports have no name. */
function socketsOf({ node, containers, sockets, listeners }: Host, spec: ServiceSpec): readonly HostSocket[] {
  const ofContainers = containers.flatMap(({ name, ports }) =>
    ports.map(({ port, address }) => ({ port, address: address || "0.0.0.0", container: name })),
  );
  const ofLabel = (listeners.match(/[^,]+/g) ?? []).map((text) => ({
    port: text.split("/").reverse().join("/"),
    address: UNKNOWN_ADDRESS,
    container: "",
  }));
  const ofSsh = takenSshPorts(spec, node);
  return [...ofContainers, ...(sockets?.all ?? ofLabel)].filter(({ port }) => !ofSsh.includes(port));
}

function takes(opened: OpenedPort, { port, address }: HostSocket, node: Node): boolean {
  return opened.key === port && takesSocket(opened, address, reportedAddresses(node) ?? []);
}

/** Whether the socket has lost its connections already, or may belong to a task that is about to end. */
function isExempt({ node, socket }: Clash, spec: ServiceSpec, read: StoreReader, replacement: Replacement): boolean {
  const tasks = read.find("task", "node", node.id).filter(isOnNode);
  const services = read.all("service");
  // An earlier step of the deployment may have taken the port from another of its services.
  const givers = services.filter(
    (one) =>
      replacement.stack !== undefined &&
      stackOf(one) === replacement.stack &&
      one.spec?.annotations?.name !== spec.annotations?.name,
  );
  const held = [
    ...services.flatMap((one) => openedPorts(one.spec)).filter(({ port }) => isInMesh(port)),
    ...givers.flatMap((one) => openedPorts(one.previousSpec)),
    ...tasks.flatMap((task) => openedPorts(publishingOf(task))).filter(({ port }) => !isInMesh(port)),
  ];
  if (held.some((one) => takes(one, socket, node))) return true;
  return socket.container === "" && tasks.some((task) => leavesHostNetwork(task, read, replacement));
}

/** Nodes do not say which sockets belong to a task on the network "host". */
function leavesHostNetwork(task: Task, read: StoreReader, { changes, removedIds, stack }: Replacement): boolean {
  if (networkOfNode(task) !== "host") return false;
  const service = read.get("service", task.serviceId);
  if (!service || !isWanted(task) || removedIds?.includes(service.id)) return true;
  if (stack !== undefined && stackOf(service) === stack) return true;
  const change = changes.find(({ before }) => before?.annotations?.name === service.spec?.annotations?.name);
  if (!change) return false;
  const mode = change.spec?.mode;
  const isStopped = mode?.$case === "replicated" && mode.value.replicas === 0;
  return isStopped || localNetworkOf(change.spec, read) !== "host";
}

/** Lists the addresses to propose. None opens a port to more clients than it would have had. */
function otherAddresses({ opened, node }: Clash, spec: ServiceSpec, read: StoreReader): readonly string[] {
  const own = reportedAddresses(node)?.find(({ address }) => address === node.status?.addr)?.address;
  // An address replaces the default that keeps a database's port private.
  const opensDatabase =
    own && spec.task && isPublicAddress(own) && isDatabaseServer(programOf(spec.task), hasDatabaseImage(read, spec));
  const isSuitable = own && !own.includes(":") && !opened.addresses && !opensDatabase;
  return [...(isSuitable ? [own] : []), LOCALHOST, SECOND_LOOPBACK];
}

function clashText({ opened: { port, key }, node, socket }: Clash, address: string | undefined): string {
  const owner = socket.container === "" ? "a program" : `container ${socket.container}`;
  const suffix = port.protocol === Protocol.TCP ? "" : `/${key.split("/")[1]}`;
  const remedies = [
    ...(address
      ? [
          `publish the port on one address, as in ${bracketed(address)}:${port.publishedPort}:${port.targetPort}${suffix}`,
        ]
      : []),
    "publish another port",
    ...(isInMesh(port) ? [] : ["keep the service off that node with a constraint"]),
    `stop the ${socket.container === "" ? "program" : "container"} first`,
  ];
  const listens = socket.address === UNKNOWN_ADDRESS ? "was last reported to listen" : "listens";
  return (
    `port ${key} would take the connections of ${owner} on node ${hostnameOf(node)}, which ${listens} on ${socketText(socket)}; ` +
    new Intl.ListFormat("en", { type: "disjunction" }).format(remedies)
  );
}
