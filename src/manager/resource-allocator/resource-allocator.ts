/**
 * The resource allocator attaches containers that no service owns to networks (`docker run --network NAME` on a node). Each attachment is a task of
 * its node without a service: the allocator gives it an address, its node reports on it, and it is removed when the node detaches it. This runs only
 * on the leader.
 */

import { type Network, Task as TaskMessage } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type DetachNetworkRequest,
  type DetachNetworkResponse,
  ResourceAllocatorService,
} from "../../api/generated/docker/swarmkit/v1/resource.js";
import { type NetworkAttachmentConfig, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ContainerNetworksService } from "../../api/generated/tswarm/v1/attachment.js";
import { contains, parseAddress, parseRange } from "../../model/network/address.js";
import { isLanNetwork } from "../../model/network/lan-networks.js";
import type { CallContext } from "../../rpc/server-call.js";
import {
  failedPrecondition,
  invalidArgument,
  notFound,
  permissionDenied,
  resourceExhausted,
} from "../../rpc/status-error.js";
import { newObjectId } from "../../store/object-id.js";
import { nameKey, type StoreReader } from "../../store/tables.js";
import { unaryService } from "../calls/unary-service.js";
import type { Dependencies } from "../dependencies.js";
import { isAttachment, stateOf, statusAt } from "../task-rules/task-life.js";
import { type AddressConflict, findAddressConflict } from "./address-conflict.js";

export type ResourceAllocatorOptions = Dependencies<"store" | "clock" | "random" | "identity" | "log">;

/** Attachments are limited so that a compromised node cannot fill the store. */
export const MAX_ATTACHMENTS_PER_NODE = 1000;
/** An attachment has at most one address of each family. */
const MAX_ADDRESSES = 2;
/** Aliases are stored with the attachment, so their number is limited, far above what a container needs. */
const MAX_ALIASES = 64;
/** Docker has no limit; a task with more interfaces than this is a mistake. */
const MAX_NETWORKS = 64;
/** The longest name, id or alias. No DNS name is longer (RFC 1035). */
const MAX_TEXT = 255;
/** How long a request waits for its address, which a container that has just stopped keeps for a moment. Nodes wait 15 s for the answer. */
const ADDRESS_WAIT_MS = 10_000;

export class ResourceAllocator {
  readonly #options: ResourceAllocatorOptions;

  constructor(options: ResourceAllocatorOptions) {
    this.#options = options;
  }

  /** Creates the handlers of docker.swarmkit.v1.ResourceAllocator. */
  service() {
    return unaryService(ResourceAllocatorService, this.#options, {
      attachNetwork: ({ config, containerId }, _, call) => this.#attach(config ? [config] : [], containerId, call),
      detachNetwork: (request, _, call) => this.#detach(request, call),
    });
  }

  /** Creates the handlers of tswarm.v1.ContainerNetworks. */
  containerNetworks() {
    return unaryService(ContainerNetworksService, this.#options, {
      attachAll: ({ networks, containerId }, _, call) => this.#attach(networks, containerId, call),
    });
  }

  async #attach(
    configs: readonly NetworkAttachmentConfig[],
    containerId: string,
    context: CallContext,
  ): Promise<{ readonly attachmentId: string }> {
    const { store, clock, random, identity } = this.#options;
    const { nodeId } = identity.identify(context);
    if (configs.length === 0 || configs.some(({ target }) => target === "")) {
      throw invalidArgument("invalid argument: no network specified");
    }
    if (configs.length > MAX_NETWORKS) {
      throw invalidArgument(
        `invalid argument: a container can join at most ${MAX_NETWORKS} networks, not ${configs.length}`,
      );
    }
    if ([containerId, ...configs.map(({ target }) => target)].some((text) => text.length > MAX_TEXT)) {
      throw invalidArgument(`invalid argument: a name or ID is longer than ${MAX_TEXT} characters`);
    }
    const id = newObjectId(random);
    await store.update((tx) => {
      if (!tx.get("node", nodeId)) throw permissionDenied(`node ${nodeId} is not part of the cluster`);
      const networks = configs.map((config) => {
        const network = attachableNetwork(tx, config.target);
        checkConfig(config, network);
        const lasting = conflictsOf(tx, config, network).find(({ mayEnd }) => !mayEnd);
        if (lasting) throw failedPrecondition(lasting.text);
        return { target: network.id, addresses: config.addresses, aliases: config.aliases };
      });
      const count = tx.find("task", "node", nodeId).filter(isAttachment).length;
      if (count >= MAX_ATTACHMENTS_PER_NODE) {
        throw resourceExhausted(
          `node ${nodeId} has reached the limit of ${count} attachments of standalone containers to the cluster's networks`,
        );
      }
      const created = { state: TaskState.NEW, message: "created" };
      const task = TaskMessage.fromPartial({
        id,
        nodeId,
        spec: { runtime: { $case: "attachment", value: { containerId } }, networks },
        desiredState: TaskState.RUNNING,
      });
      tx.create("task", { ...task, status: statusAt(undefined, created, clock.now()) });
    });
    await this.#untilAllocated(id);
    return { attachmentId: id };
  }

  /**
   * A node is not told of a task that has no address, so the answer to its request has to say why.
   * @throws StatusError (FAILED_PRECONDITION) after it has removed the attachment
   */
  async #untilAllocated(id: string): Promise<void> {
    const { store, clock } = this.#options;
    const allocated = new AbortController();
    const check = (): void => {
      if (!store.view((read) => waitingTask(read, id))) allocated.abort();
    };
    const endWatch = store.watch([{ kind: "task", id }], check);
    check();
    await clock.pause(ADDRESS_WAIT_MS, allocated.signal);
    endWatch();
    if (allocated.signal.aborted) return;
    const reason = await store.update((tx) => {
      const task = waitingTask(tx, id);
      // Without a reason, the allocator is only busy.
      if (!task?.status?.err) return undefined;
      tx.remove("task", id);
      const [conflict] = (task.spec?.networks ?? []).flatMap((config) =>
        conflictsOf(tx, config, tx.get("network", config.target)),
      );
      return conflict?.text ?? task.status.err;
    });
    if (reason !== undefined) throw failedPrecondition(reason);
  }

  async #detach({ attachmentId }: DetachNetworkRequest, context: CallContext): Promise<DetachNetworkResponse> {
    const { store, identity } = this.#options;
    const { nodeId } = identity.identify(context);
    if (attachmentId === "") throw invalidArgument("invalid argument: attachment ID is missing");
    await store.update((tx) => {
      const task = tx.get("task", attachmentId);
      if (!task) throw notFound(`attachment ${attachmentId} not found`);
      if (task.nodeId !== nodeId || !isAttachment(task)) {
        throw permissionDenied(`attachment ${attachmentId} doesn't belong to this node`);
      }
      tx.remove("task", attachmentId);
    });
    return {};
  }
}

function waitingTask(read: StoreReader, id: string): TaskMessage | undefined {
  const task = read.get("task", id);
  return task && stateOf(task) === TaskState.NEW ? task : undefined;
}

function conflictsOf(
  read: StoreReader,
  { addresses }: NetworkAttachmentConfig,
  network: Network | undefined,
): readonly AddressConflict[] {
  return addresses.flatMap((address) => (network && findAddressConflict(read, network, address)) ?? []);
}

/**
 * Looks up an attachable network by id or name.
 * @throws StatusError NOT_FOUND; PERMISSION_DENIED for a network that only services may use
 */
function attachableNetwork(read: StoreReader, target: string): Network {
  const network = read.get("network", target) ?? read.find("network", "name", nameKey(target))[0];
  if (!network) throw notFound(`network ${target} not found`);
  if (!network.spec?.attachable) throw permissionDenied(`network ${target} not manually attachable`);
  if (isLanNetwork(network.spec))
    throw permissionDenied(
      `a standalone container cannot join the ${network.spec.driverConfig?.name} network ${target}, because only services can use that kind of network; run the container as a service, or choose another network`,
    );
  return network;
}

/**
 * Validates the addresses and aliases that an attachment requests.
 * @throws StatusError (INVALID_ARGUMENT)
 */
function checkConfig({ addresses, aliases }: NetworkAttachmentConfig, { spec, ipam }: Network): void {
  const name = spec?.annotations?.name;
  if (addresses.length > MAX_ADDRESSES) {
    throw invalidArgument(
      `invalid argument: ${addresses.length} addresses requested on network ${name}, but at most ${MAX_ADDRESSES} are allowed`,
    );
  }
  if (aliases.length > MAX_ALIASES || aliases.some((alias) => alias.length > MAX_TEXT)) {
    throw invalidArgument(
      `invalid argument: a container can have at most ${MAX_ALIASES} aliases of ${MAX_TEXT} characters on a network`,
    );
  }
  const subnets = (ipam?.configs ?? []).flatMap(({ subnet }) => parseRange(subnet) ?? []);
  for (const text of addresses) {
    const address = parseAddress(text);
    if (!address) throw invalidArgument(`invalid argument: "${text}" is not a valid IP address`);
    // Before the network has its subnets, addresses cannot be checked.
    if (subnets.length > 0 && !subnets.some((subnet) => contains(subnet, address))) {
      throw invalidArgument(`invalid argument: ${text} is not an address of network ${name}`);
    }
  }
}
