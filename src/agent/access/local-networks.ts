/** Tells callers on this host about the networks that the node takes part in, because a worker node has no local manager to ask. */

import { isIpv6 } from "../../../overlay/ipv6.js";
import { macFromAddress } from "../../../overlay/mac-address.js";
import type { Network, Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { AttachedContainer, type AttachedNetwork } from "../../api/generated/tswarm/v1/attachment.js";
import { EndpointKind, EndpointState } from "../../api/generated/tswarm/v1/link.js";
import type {
  GatewayInterface,
  NetworkMembersRequest,
  NetworkMembersResponse,
  TaskNetworks,
} from "../../api/generated/tswarm/v1/local_networks.js";
import { taskName } from "../../model/labels/task-label.js";
import { bareAddress, formatIp, rangeAround } from "../../model/network/address.js";
import { ingressAttachment } from "../../model/network/ingress-attachment.js";
import { lanNetworksOf } from "../../model/network/lan-networks.js";
import { networkOfNode, nodeLocalDriver } from "../../model/network/node-local-networks.js";
import { isInterface } from "../../model/ports/host-address.js";
import { publishingOf, restrictionOf } from "../../model/ports/publish-label.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { type ClusterView, lifeState } from "../cluster-view.js";
import { numberedPorts } from "../network/free-ports.js";
import { savedGatewayAddresses } from "../network/gateway-addresses.js";
import { type LocalTask, protocolName } from "../network/local-task.js";
import type { MembersView } from "../probe/members.js";

export interface LocalNetworksOptions {
  readonly nodeId: string;
  readonly stateDir: string;
  readonly tasks: () => readonly Task[];
  /** Returns the tasks that have a sandbox now. */
  readonly sandboxes: () => readonly LocalTask[];
  readonly view: () => ClusterView;
  /** Returns what the node knows of the other nodes. */
  readonly peers?: () => MembersView;
}

export class LocalNetworks {
  readonly #options: LocalNetworksOptions;
  #ingress: Network | undefined;

  constructor(options: LocalNetworksOptions) {
    this.#options = options;
  }

  /** Must be called when the cluster's view of this node changed, which includes the ingress network. */
  onNode(node: Node): void {
    this.#ingress = ingressAttachment(node)?.network;
  }

  peers(): MembersView | undefined {
    return this.#options.peers?.();
  }

  list(): readonly Network[] {
    const { tasks, sandboxes } = this.#options;
    const joined = new Set(sandboxes().flatMap(({ attachments }) => attachments.map(({ networkId }) => networkId)));
    const onLan = new Set(sandboxes().flatMap(({ id, lan }) => (lan ? id : [])));
    for (const task of tasks().filter(({ id }) => onLan.has(id))) {
      for (const { id } of lanNetworksOf(task)) joined.add(id);
    }
    const ofTasks = tasks()
      .flatMap(({ networks }) => networks.flatMap(({ network }) => network ?? []))
      .filter(({ id }) => joined.has(id))
      // The last copy counts. A task that is older than a change to attachable has a copy without it.
      .sort((a, b) => Number(a.spec?.attachable ?? false) - Number(b.spec?.attachable ?? false));
    const all = this.#ingress ? [this.#ingress, ...ofTasks] : ofTasks;
    return [...new Map(all.map((network) => [network.id, network])).values()];
  }

  tasks(idPrefix: string): readonly TaskNetworks[] {
    const { tasks, sandboxes, stateDir } = this.#options;
    const wanted = tasks().filter(({ id, spec }) => id.startsWith(idPrefix) && spec?.runtime?.$case !== "attachment");
    const connected = new Set(sandboxes().map(({ id }) => id));
    const gateways = wanted.some(({ networks }) => networks.length === 0) ? savedGatewayAddresses(stateDir) : {};
    return wanted.map((task) => {
      const hasSandbox = connected.has(task.id);
      const address = hasSandbox && task.networks.length === 0 ? gateways[task.id] : undefined;
      const gateway = address === undefined ? undefined : gatewayInterface(address);
      return { taskId: task.id, container: containerOf(task), hasSandbox, gateway };
    });
  }

  members({ networkId, withServices }: NetworkMembersRequest): NetworkMembersResponse {
    const view = this.#options.view();
    const all = [...view.endpoints.values()].filter((endpoint) => endpoint.networkId === networkId);
    return {
      peers: Object.fromEntries(all.map(({ nodeId, tunnelAddress }) => [nodeId, tunnelAddress])),
      ingress: all.find(
        ({ kind, nodeId }) => kind === EndpointKind.ENDPOINT_INGRESS_GATEWAY && nodeId === this.#options.nodeId,
      ),
      services: withServices ? [...view.services.values()].filter((row) => row.networkId === networkId) : [],
      endpoints: withServices ? all.filter((row) => lifeState(row) === EndpointState.ENDPOINT_ACTIVE) : [],
    };
  }
}

/** Returns the overlays of a task or an attachment, with its addresses on them. */
export function attachedNetworks({ id: attachmentId, networks }: Task): AttachedNetwork[] {
  return networks.flatMap(({ network, addresses, aliases }) => {
    const address = addresses.find((one) => !isIpv6(one));
    if (!network || !address || nodeLocalDriver(network) !== undefined) return [];
    const address6 = addresses.find(isIpv6) ?? "";
    return { network, attachmentId, address, address6, mac: macFromAddress(bareAddress(address)), aliases };
  });
}

function containerOf(task: Task): AttachedContainer {
  // Traefik takes any of a container's networks, and under Compose a published port adds none.
  const hidesIngress = hasComposeMeaning(task.serviceAnnotations?.labels);
  const attached = attachedNetworks(task)
    .filter(({ network }) => !(hidesIngress && network?.spec?.ingress))
    // The aliases of a task's attachments are names of its service.
    .map((one) => ({ ...one, aliases: [] }));
  const mode = networkOfNode(task);
  const { addressesOf } = restrictionOf(publishingOf(task));
  const ports = (mode ? [] : numberedPorts(task, undefined)).flatMap((port) => {
    const { protocol, targetPort, publishedPort } = port;
    // Docker's clients parse the address, so they get no name of an interface, and a prefix without its length.
    const addresses = addressesOf(port)
      ?.filter((address) => !isInterface(address))
      .map(bareAddress) ?? [""];
    return addresses.map((hostAddress) => ({
      protocol: protocolName(protocol),
      targetPort,
      publishedPort,
      hostAddress,
    }));
  });
  return AttachedContainer.fromPartial({
    containerId: task.status?.runtimeStatus?.value.containerId,
    name: taskName(task),
    networkMode: mode,
    networks: attached.map(({ network, address, address6 }) => ({
      target: network?.id,
      addresses: [address, address6].filter((one) => one !== "").map(bareAddress),
    })),
    attached,
    ports,
  });
}

/** The bridge has the first address of its subnet. */
function gatewayInterface(address: string): GatewayInterface {
  const router = formatIp(4, rangeAround(address)!.first + 1n);
  return { address, mac: macFromAddress(bareAddress(address)), router };
}
