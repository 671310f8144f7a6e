/** Plans the sandbox of a standalone container from its attachments and from what its engine has set up. This module is pure. */
import { sharedSandboxId } from "../../../overlay/names.js";
import type { NetworkAttachment, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { bareAddress, canonicalIp } from "../../model/network/address.js";
import type { EngineDns } from "../../model/network/engine-dns.js";
import type { ResolverConfig } from "../dns/resolv-conf.js";
import type { NameFiles } from "../network/data-plane/data-plane-protocol.js";
import { type LocalTask, readTask } from "../network/local-task.js";
import type { NetworkFacts } from "../network/network-facts.js";
import { hostsFile, resolvConf } from "../network/resolver-files.js";
import { type AttachedContainer, aliasesOn, type RequestedNetwork, taskOfContainer } from "./attached-container.js";

export interface SandboxState {
  readonly container: AttachedContainer;
  /** The container's attachments, which hold an address on each of its networks. */
  readonly attachments: readonly Task[];
  readonly shared: NonNullable<LocalTask["shared"]>;
  /** Whether the engine is about to connect the container to one of its own networks. */
  readonly isEngineConnecting: boolean;
  /** The sandbox as it is in the same namespace. */
  readonly before: LocalTask | undefined;
  readonly hostResolver: ResolverConfig;
  /** The engine's settings, if they apply to the container. */
  readonly engineDns?: EngineDns | undefined;
}

export interface SandboxPlan {
  readonly task: LocalTask;
  readonly networks: readonly NetworkFacts[];
  readonly files: NameFiles;
}

export function sandboxIdOf(containerId: string): string {
  return sharedSandboxId(containerId.slice(0, 32));
}

/** Returns the part of an attachment that gives a container a network as it was requested. */
export function grantOf(task: Task, { target, addresses }: RequestedNetwork): NetworkAttachment | undefined {
  return task.networks.find(
    ({ network, addresses: given }) =>
      (network?.id === target || network?.spec?.annotations?.name.toLowerCase() === target.toLowerCase()) &&
      addresses.every((address) => given.map(canonicalIp).includes(canonicalIp(address))),
  );
}

/** Returns the attachments that a container uses, each with only the network that it is used for, in the order of its networks. */
export function usedAttachments(container: AttachedContainer, attachments: readonly Task[]): readonly Task[] {
  return container.networks.flatMap((requested) => {
    const task = attachments.find((one) => grantOf(one, requested));
    if (!task) return [];
    return { ...task, networks: [{ ...grantOf(task, requested)!, aliases: [...aliasesOn(container, requested)] }] };
  });
}

/** @returns undefined for a container that is on no network of the cluster @throws TaskError */
export function planSandbox(state: SandboxState): SandboxPlan | undefined {
  const { container, before, isEngineConnecting, engineDns } = state;
  const used = usedAttachments(container, state.attachments);
  if (used.length === 0) return undefined;
  const described = taskOfContainer({ ...used[0]!, networks: used.flatMap(({ networks }) => networks) }, container);
  const { task, networks } = readTask(described);
  // An engine fails to connect a container whose interface names, default route or published ports are taken.
  const shared = isEngineConnecting ? { ...state.shared, hasLinks: true, hasGateway: true } : state.shared;
  const numbers = interfaceNumbers(task, before);
  const attachments = task.attachments.map((one, at) => {
    const links = container.networks.find((requested) => grantOf(used[at]!, requested))?.links;
    return { ...one, taskId: used[at]!.id, interfaceNumber: numbers[at]!, ...(links && { links }) };
  });
  const { addressPrefix, addressPrefix6 } = attachments.at(-1)!;
  // The engine puts the container's name into the hosts file for its own networks.
  const addresses = shared.hasLinks ? [] : [addressPrefix, addressPrefix6 ?? []].flat().map(bareAddress);
  const ownsHosts = !(before ? before.shared?.hasLinks : state.shared.hasLinks);
  return {
    task: {
      ...task,
      id: sandboxIdOf(container.id),
      attachments,
      hostPorts: shared.hasGateway ? [] : container.ports,
      shared,
      ...(engineDns && { engineDns }),
      ...(container.administersNetwork && { administersNetwork: true }),
    },
    networks,
    files: {
      path: shared.path,
      folder: shared.folder,
      ...(!isEngineConnecting && { resolvConf: resolvConf(described, state.hostResolver, engineDns) }),
      ...(ownsHosts && { hosts: hostsFile(described, task.hostname, addresses) }),
    },
  };
}

/** A network keeps its interface while others are connected and disconnected; a new one gets the lowest free number. */
function interfaceNumbers({ attachments }: LocalTask, before: LocalTask | undefined): readonly number[] {
  const kept = attachments.map(
    ({ networkId }) => before?.attachments.find((one) => one.networkId === networkId)?.interfaceNumber,
  );
  const free = [...attachments.keys()].filter((number) => !kept.includes(number));
  return kept.map((number) => number ?? free.shift()!);
}
