/** The rules for what is allocated to nodes, services and tasks. They are pure, except that they take addresses and ports. */

import type {
  Network,
  NetworkAttachment,
  Node,
  Service,
  Task,
} from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Encryption } from "../../model/encryption/network-encryption.js";
import { canEncrypt } from "../../model/encryption/node-encryption.js";
import { httpUse } from "../../model/ingress/http-routes.js";
import { askedTarget } from "../../model/ingress/http-targets.js";
import { largerNetworkAdvice } from "../../model/network/address-pressure.js";
import { withInternalDns } from "../../model/network/internal-dns.js";
import { asAnsweringOnly } from "../../model/network/internal-tasks.js";
import { withEgressDecision } from "../../model/network/ipv6-egress.js";
import { hasLostNetworks, reservedAddresses, withSharedAddress } from "../../model/network/slot-addresses.js";
import { withFreePorts } from "../../model/ports/free-ports.js";
import { reportedListeners } from "../../model/ports/host-listeners.js";
import { withPublishLabel } from "../../model/ports/publish-rows.js";
import { inRehearsal } from "../../model/rehearsal.js";
import type { Refusal } from "../../model/status/refusal.js";
import { plainStep, writeReport } from "../../model/status/task-report.js";
import { type StoreReader, taskSlotKey } from "../../store/tables.js";
import { hasFreePorts } from "../free-ports.js";
import { staysInternal } from "../internal-services.js";
import { rehearsalId } from "../state-restore.js";
import { isAttachment, isOver, isWanted, stateOf, statusAt } from "../task-rules/task-life.js";
import type { AllocationRules, TakeAddresses } from "./address-allocations.js";
import type { Allocation } from "./allocation.js";
import { AllocationError } from "./allocation-error.js";
import { CONTAINERS_SLOT } from "./last-slots.js";
import type { AskingSlot, HeldAddress } from "./network-pools.js";
import { type AttachedNetworks, isNetworkAllocated } from "./network-record.js";
import type { NodeNetworks } from "./node-networks.js";
import type { PublishedPorts } from "./published-ports.js";
import type { RemovedNetworks } from "./removed-networks.js";
import { isSharedInSlot, sharableAddresses } from "./slot-sharing.js";
import { isEndpointComplete, publishesOnIngress, taskNetworkIds, virtualIpNetworkIds } from "./wanted-endpoint.js";

const WAITS_FOR_NODE = writeReport({ step: plainStep("waits for a node") });

/** What the rules must know besides the store. */
export interface AllocationContext {
  /** The id of the ingress network; undefined while there is none. */
  readonly ingressId: () => string | undefined;
  /** What encrypts the ingress network; undefined when nothing does. */
  readonly ingressEncryption: () => Encryption | undefined;
  /** The ids of the networks that are local to the nodes, on which the cluster allocates no addresses. */
  readonly localIds: ReadonlySet<string>;
  readonly attached: AttachedNetworks;
  readonly ports: PublishedPorts;
  readonly nodeNetworks: NodeNetworks;
  readonly removed: RemovedNetworks;
  /** Returns why a service waits. */
  readonly reasonOfService: (serviceId: string) => Refusal | string | undefined;
  readonly now: () => number;
  /** Whether two tasks of a slot may hold one address, which every manager that can come to lead must understand. */
  readonly mayShare?: (read: StoreReader) => boolean;
}

/**
 * The ids of the networks on which a node is to have an address, the ingress network first. A node that cannot encrypt is not on an encrypted ingress
 * network: it could only send in the clear there.
 */
export function wantedNetworkIds(node: Node, context: AllocationContext): readonly string[] {
  const ingress = context.ingressId();
  const others = context.nodeNetworks.of(node.id).filter((id) => id !== ingress);
  const encryption = context.ingressEncryption();
  const canBeOn = !encryption || (node.description !== undefined && canEncrypt(node, [encryption]));
  return ingress === undefined || !canBeOn ? others : [ingress, ...others];
}

/** A node has one address on the ingress network, and one on each other network that its agent waits for. */
export function nodeRules(context: AllocationContext): AllocationRules<"node"> {
  return {
    kind: "node",
    allocationOf: (node) => node.attachments,
    plan: (node, read, take) => {
      const wanted = wantedNetworkIds(node, context);
      const present = new Map(node.attachments.map((attachment) => [attachment.network?.id, attachment]));
      if (present.size === wanted.length && wanted.every((id) => present.has(id))) return undefined;
      let lacking: AllocationError | undefined;
      const attachments = wanted.flatMap((id) => {
        const known = present.get(id);
        if (known) return [known];
        try {
          const network = allocatedNetwork(read, id, context.removed);
          // The engine takes the first address for its load balancer, so the node gets only one, of IPv4.
          return [attachmentOf(context.attached.of(network), take(id, { families: [4] }), NO_ALIASES)];
        } catch (error) {
          if (!(error instanceof AllocationError)) throw error;
          lacking = error;
          return [];
        }
      });
      const isSame =
        attachments.length === present.size && attachments.every(({ network }) => present.has(network?.id));
      if (lacking && isSame) throw lacking;
      return {
        allocation: attachments,
        lacking,
        write: (current) => (current.attachments === node.attachments ? { ...current, attachments } : undefined),
      };
    },
  };
}

/** A service has a virtual IP of each family per network, and its ports. */
export function serviceRules({ ingressId, localIds, ports, removed }: AllocationContext): AllocationRules<"service"> {
  return {
    kind: "service",
    allocationOf: (service) => service.endpoint?.virtualIps ?? NOTHING,
    plan: (service, read, take) => {
      if (isEndpointComplete(service, ingressId(), localIds)) return undefined;
      if (publishesOnIngress(service) && ingressId() === undefined) {
        throw new AllocationError({ kind: "no-ingress", text: "publishes ports" }, INGRESS);
      }
      const present = service.endpoint?.virtualIps ?? [];
      const virtualIps = virtualIpNetworkIds(service, ingressId(), localIds).flatMap((networkId) => {
        allocatedNetwork(read, networkId, removed);
        const known = present.filter((held) => held.networkId === networkId);
        if (known.length > 0) return known;
        const name = service.spec?.annotations?.name;
        return take(networkId, { name }).map(({ address }) => ({ networkId, addr: address }));
      });
      const spec = service.spec?.endpoint;
      // Ports are allocated last, because this takes effect at once.
      const granted = ports.allocate(service.id, spec?.ports ?? [], service.endpoint?.ports ?? [], () =>
        read.all("node").flatMap(reportedListeners),
      );
      return {
        allocation: virtualIps,
        write: (current) =>
          current.spec === service.spec ? { ...current, endpoint: { spec, ports: granted, virtualIps } } : undefined,
      };
    },
  };
}

/** A task has an address of each family per network; then it is ready to be scheduled. */
export function taskRules(context: AllocationContext): AllocationRules<"task"> {
  const { ingressId, localIds, reasonOfService, attached, removed, now } = context;
  return {
    kind: "task",
    allocationOf: taskAllocation,
    shares: (task, address, read) => isSharedInSlot(read, task, address),
    plan: (task, read, takeAny) => {
      if (stateOf(task) !== TaskState.NEW || !isWanted(task)) return undefined;
      const service = read.get("service", task.serviceId);
      if (!service && task.serviceId !== "") return undefined;
      if (service && !isEndpointComplete(service, ingressId(), localIds)) {
        const reason = reasonOfService(service.id) ?? "the service has no endpoint yet";
        throw new AllocationError(reason, { kind: "service", id: service.id });
      }
      const networkIds = service ? networkIdsOf(task, service, context) : ownNetworkIds(task);
      const slot = isAttachment(task) ? OF_CONTAINERS : service && askingSlot(task, read, context);
      let isShared = false;
      const take: TakeAddresses = (networkId, options) => {
        const addresses = takeAny(networkId, { ...options, slot });
        isShared ||= addresses.some((address) => address.isShared);
        return addresses;
      };
      const attachments = networkIds.map((networkId) => {
        const network = attached.of(allocatedNetwork(read, networkId, removed));
        const { addresses: chosen = NO_CHOICE, aliases = NO_ALIASES } = configOn(task, networkId) ?? {};
        if (localIds.has(networkId)) return attachmentOf(network, NO_ADDRESSES, aliases);
        if (networkId === ingressId() && askedTarget(task)) {
          return attachmentOf(network, takeForRoutes(take, networkId), aliases);
        }
        // The tasks of a service are alike, so none of them can have a chosen address.
        return attachmentOf(network, take(networkId, service ? {} : { chosen }), aliases);
      });
      const cluster = read.all("cluster")[0]?.spec;
      const rehearsal = rehearsalId(read);
      const isInternal = service !== undefined && staysInternal(read, service);
      const opensFreePorts = service !== undefined && hasFreePorts(read, service);
      const decided = (given: Task): Task => {
        const one = opensFreePorts ? withFreePorts(given) : given;
        const marked = withEgressDecision(isInternal ? asAnsweringOnly(one) : one, cluster);
        return inRehearsal(withInternalDns(marked, cluster), rehearsal);
      };
      return {
        allocation: attachments,
        write: (current) =>
          stateOf(current) === TaskState.NEW && isWanted(current)
            ? decided(allocated(isShared ? withSharedAddress(current) : current, service, attachments, now()))
            : undefined,
      };
    },
  };
}

const INGRESS = { kind: "ingress", id: "" } as const;
const NOTHING: Allocation = [];
const NO_ALIASES: readonly string[] = [];
const NO_CHOICE: readonly string[] = [];
const NO_ADDRESSES: readonly HeldAddress[] = [];
const OF_CONTAINERS: AskingSlot = { key: CONTAINERS_SLOT, sharable: () => NO_ADDRESSES };

function taskAllocation(task: Task): Allocation {
  if (isOver(task)) return NOTHING;
  if (!hasLostNetworks(task)) return task.networks;
  return reservedAddresses(task).map(({ networkId, address }) => ({ networkId, addr: address }));
}

function askingSlot(task: Task, read: StoreReader, { mayShare }: AllocationContext): AskingSlot {
  const sharable = (): readonly HeldAddress[] => {
    const addresses = sharableAddresses(read, task);
    return addresses.length > 0 && mayShare?.(read) ? addresses : NO_ADDRESSES;
  };
  return { key: taskSlotKey(task), sharable };
}

/** Routes bring a task to the ingress network by its own labels, from which its node reads the port too. @throws AllocationError */
function networkIdsOf(task: Task, service: Service, { ingressId, localIds }: AllocationContext): readonly string[] {
  const ingress = ingressId();
  const ids = taskNetworkIds(service, ingress);
  if (!askedTarget(task) || ids.some((id) => id === ingress || localIds.has(id))) return ids;
  if (ingress !== undefined) return [ingress, ...ids];
  const command = "tsctl network create --ingress ingress";
  const text = `has ${httpUse(task.serviceAnnotations?.labels)}`;
  throw new AllocationError({ kind: "no-ingress", text, command }, INGRESS);
}

/** Nobody has named the ingress network for a routed service, so its exhaustion needs an explanation. @throws AllocationError */
function takeForRoutes(take: TakeAddresses, ingressId: string): readonly HeldAddress[] {
  try {
    return take(ingressId);
  } catch (error) {
    if (!(error instanceof AllocationError) || error.refusal.kind !== "no-address") throw error;
    const { refusal, blocker } = error;
    const remedy =
      `${refusal.remedy ? `${refusal.remedy}; ` : ""}each task with HTTP routes needs an address in this network; ` +
      `run fewer tasks with routes or published ports; ${largerNetworkAdvice(true)}`;
    throw new AllocationError({ ...refusal, remedy }, blocker);
  }
}

function allocated(
  task: Task,
  service: Service | undefined,
  networks: readonly NetworkAttachment[],
  nowMs: number,
): Task {
  return {
    ...task,
    networks,
    endpoint: service ? service.endpoint : task.endpoint,
    serviceAnnotations: withPublishLabel(task, service),
    status: statusAt(task.status, { state: TaskState.PENDING, ...WAITS_FOR_NODE }, nowMs),
  };
}

/**
 * Looks up a network whose subnets have been allocated.
 * @throws AllocationError for a network that is missing or has no subnet yet
 */
function allocatedNetwork(read: StoreReader, id: string, removed: RemovedNetworks): Network {
  const network = read.get("network", id);
  if (!network) throw new AllocationError(`network ${id} not found`, { kind: "subnet", id });
  if (!isNetworkAllocated(network)) {
    const name = network.spec?.annotations?.name ?? id;
    const remedy = removed.obstacleTo(network, read);
    throw new AllocationError({ kind: "no-subnet", network: name, remedy }, { kind: "subnet", id });
  }
  return network;
}

function attachmentOf(network: Network, held: readonly HeldAddress[], aliases: readonly string[]): NetworkAttachment {
  return { network, addresses: held.map(({ address }) => address), aliases, driverAttachmentOpts: {} };
}

/** The ids of the networks of a task that belongs to no service. */
function ownNetworkIds(task: Task): readonly string[] {
  return [...new Set((task.spec?.networks ?? []).map(({ target }) => target))];
}

function configOn(task: Task, networkId: string) {
  return task.spec?.networks.find(({ target }) => target === networkId);
}
