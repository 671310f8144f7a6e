/**
 * Reads and writes the labels of tasks that have passed an address within their slot, because their network was full.
 * The module is pure; docs/design/node-failures.md has the reasons.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { FORMER_ADDRESSES_LABEL, SHARES_ADDRESS_LABEL } from "../labels/task-label.js";

export interface TaskAddress {
  readonly networkId: string;
  /** The address with its prefix length. */
  readonly address: string;
}

type AddressedTask = Pick<Task, "annotations" | "networks">;

export function hasLostNetworks(task: Pick<Task, "annotations">): boolean {
  return task.annotations?.labels[FORMER_ADDRESSES_LABEL] !== undefined;
}

export function sharesAddress(task: Pick<Task, "annotations">): boolean {
  return task.annotations?.labels[SHARES_ADDRESS_LABEL] !== undefined;
}

/** Returns the addresses of a task's attachments. */
export function attachedAddresses({ networks }: AddressedTask): readonly TaskAddress[] {
  return networks.flatMap(({ network, addresses }) =>
    addresses.map((address) => ({ networkId: network?.id ?? "", address })),
  );
}

/** Returns the addresses that a task keeps from other slots until it has ended. */
export function reservedAddresses(task: AddressedTask): readonly TaskAddress[] {
  const former = task.annotations?.labels[FORMER_ADDRESSES_LABEL];
  if (former === undefined) return attachedAddresses(task);
  return former.split(",").flatMap((entry) => {
    const [networkId, address] = entry.split("=");
    return networkId && address ? [{ networkId, address }] : [];
  });
}

export function addressKey({ networkId, address }: TaskAddress): string {
  return `${networkId}=${address}`;
}

/** Returns whether the attachments of two tasks have an address in common. */
export function haveSameAddress(task: AddressedTask, other: AddressedTask): boolean {
  const keys = new Set(attachedAddresses(task).map(addressKey));
  return attachedAddresses(other).some((address) => keys.has(addressKey(address)));
}

export function withSharedAddress(task: Task): Task {
  return withLabel(task, SHARES_ADDRESS_LABEL, "true");
}

export function withoutNetworks(task: Task): Task {
  const former = reservedAddresses(task).map(addressKey).join(",");
  return { ...withLabel(task, FORMER_ADDRESSES_LABEL, former), networks: [] };
}

function withLabel(task: Task, label: string, value: string): Task {
  const { name = "", labels = {}, indices = [] } = task.annotations ?? {};
  return { ...task, annotations: { name, indices, labels: { ...labels, [label]: value } } };
}
