import type {
  CreateNetworkRequest,
  CreateNetworkResponse,
  GetNetworkRequest,
  GetNetworkResponse,
  ListNetworksRequest,
  ListNetworksResponse,
  RemoveNetworkRequest,
  RemoveNetworkResponse,
} from "../../api/generated/docker/swarmkit/v1/control.js";
import { Network, type Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NetworkAddressUse } from "../../api/generated/tswarm/v1/address_use.js";
import { encryptionDefaultOf, withDefaultEncryption } from "../../model/encryption/default-encryption.js";
import { leavesEncryptionOpen } from "../../model/encryption/network-encryption.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { ADDRESS_USE_TYPE } from "../../model/network/address-use.js";
import { withDnsMark } from "../../model/network/internal-dns.js";
import { withEgressMark } from "../../model/network/ipv6-egress.js";
import { isLanNetwork } from "../../model/network/lan-networks.js";
import { predefinedNetwork } from "../../model/network/node-local-networks.js";
import { FOLLOWED_NETWORKS } from "../../model/network/replaced-networks.js";
import { failedPrecondition, invalidArgument, notFound } from "../../rpc/status-error.js";
import { newObjectId } from "../../store/object-id.js";
import { nameKey, type StoreReader } from "../../store/tables.js";
import { subnetUse } from "../allocator/address-use.js";
import { publishesOnIngress } from "../allocator/wanted-endpoint.js";
import { mayBeginAccessDefault } from "../derived-defaults.js";
import { checkNetworkUnderDocker } from "../docker-guards/docker-managers.js";
import { addExtension } from "../resource-records.js";
import { isOver, isWanted } from "../task-rules/task-life.js";
import { type ControlContext, controlMethods, type Methods } from "./context.js";
import { fitsFilters, namedBySpec } from "./filter.js";
import { checkNetworkConflicts, checkNetworkSpec } from "./validation/network-spec.js";
import { checkWireguardPortIsFree } from "./validation/wireguard-port.js";

export function networkMethods(context: ControlContext): Methods {
  return controlMethods(context, { getNetwork, listNetworks }, { createNetwork, removeNetwork });
}

function getNetwork({ store }: ControlContext, request: GetNetworkRequest): GetNetworkResponse {
  return store.view((read) => {
    const network = findNetwork(read, request);
    if (request.appdata?.typeUrl !== ADDRESS_USE_TYPE) return { network };
    const value = Buffer.from(NetworkAddressUse.encode(subnetUse(read, network)).finish());
    return { network: { ...network, extra: { typeUrl: ADDRESS_USE_TYPE, value } } };
  });
}

function listNetworks({ store }: ControlContext, { filters }: ListNetworksRequest): ListNetworksResponse {
  const networks = store.view((read) => read.all("network"));
  return { networks: networks.filter((one) => fitsFilters(filters, namedBySpec(one))) };
}

async function createNetwork(
  { store, random, cause }: ControlContext,
  { spec }: CreateNetworkRequest,
): Promise<CreateNetworkResponse> {
  if (!spec) throw invalidArgument("invalid argument: network spec is missing");
  const id = newObjectId(random);
  await store.update((tx) => {
    if (stackOf({ spec }) !== undefined && mayBeginAccessDefault(tx)) addExtension(tx, FOLLOWED_NETWORKS);
    tx.create("network", Network.fromPartial({ id, spec: admitNetwork(spec, tx) }));
  }, cause);
  return { network: store.view((read) => read.get("network", id)) };
}

/** Validates a new network. @returns it with the cluster's defaults @throws StatusError */
export function admitNetwork(asked: NetworkSpec, read: StoreReader): NetworkSpec {
  if (isLanNetwork(asked)) {
    checkNewNetwork(asked, read);
    return withDnsMark(asked);
  }
  const cluster = read.all("cluster")[0]?.spec;
  const setting = encryptionDefaultOf(cluster);
  if (setting === "pending" && leavesEncryptionOpen(asked.driverConfig?.options)) {
    throw failedPrecondition(
      'cannot create the network, because "tsctl setup" has not finished; ' +
        'the setup has yet to decide whether new networks are encrypted; repeat your "tsctl setup" command',
    );
  }
  const spec = withEgressMark(withDefaultEncryption(asked, setting), cluster);
  checkNewNetwork(spec, read);
  return withDnsMark(spec);
}

/** Validates a new network, whoever leads. @throws StatusError */
export function checkNewNetwork(spec: NetworkSpec, read: StoreReader): void {
  checkNetworkSpec(spec);
  checkNetworkUnderDocker(read, spec);
  checkNetworkConflicts(spec, read.all("network"));
  checkWireguardPortIsFree(spec, read);
}

async function removeNetwork(
  { store, features, cause }: ControlContext,
  request: RemoveNetworkRequest,
): Promise<RemoveNetworkResponse> {
  await store.update((tx) => {
    const network = findNetwork(tx, request);
    const name = network.spec?.annotations?.name;
    if (predefinedNetwork(network)) {
      throw failedPrecondition(`network ${network.id} (${name}) is a swarm predefined network and cannot be removed`);
    }
    const publishing = network.spec?.ingress ? tx.all("service").find(publishesOnIngress) : undefined;
    if (publishing) {
      throw failedPrecondition(
        `ingress network ${name} cannot be removed: service ${publishing.spec?.annotations?.name} publishes ports on it`,
      );
    }
    for (const feature of features.all) feature.checkNetworkRemoval?.(tx, network);
    const [service] = tx.find("service", "network", network.id);
    if (service)
      throw failedPrecondition(`network ${name} is in use by service ${service.spec?.annotations?.name}`, {
        kind: "in-use",
      });
    // A task that is stopping is no obstacle. The allocator keeps the subnet and the VXLAN id until it has ended.
    const task = tx.find("task", "network", network.id).find((one) => keepsRunning(one, tx));
    if (task) {
      throw failedPrecondition(`network ${name} is in use by task ${task.id}${remedyFor(task, tx)}`, {
        kind: "in-use",
      });
    }
    tx.remove("network", network.id);
  }, cause);
  return {};
}

/** The task of a removed service stops, even if the orchestrator has not told it yet. */
function keepsRunning(task: Task, read: StoreReader): boolean {
  const isAbandoned = task.serviceId !== "" && !read.get("service", task.serviceId);
  return isWanted(task) && !isOver(task) && !isAbandoned;
}

/** A task keeps a network that its service has left until it is replaced, and the removal of a route replaces none. */
function remedyFor(task: Task, read: StoreReader): string {
  const name = read.get("service", task.serviceId)?.spec?.annotations?.name;
  if (name === undefined) return "";
  return (
    ` of service ${name}; wait until the task is replaced; ` +
    `to replace the task now, run "tsctl service update --force ${name}"`
  );
}

/**
 * Looks up a network by id, or else by name.
 * @throws StatusError (INVALID_ARGUMENT, NOT_FOUND)
 */
function findNetwork(read: StoreReader, request: { readonly name: string; readonly networkId: string }): Network {
  const { name, networkId } = request;
  if (name === "" && networkId === "") throw invalidArgument("invalid argument: network ID or name is missing");
  const network = networkId ? read.get("network", networkId) : read.find("network", "name", nameKey(name))[0];
  if (!network) throw notFound(`network ${networkId || name} not found`);
  return network;
}
