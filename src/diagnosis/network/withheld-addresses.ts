/** Explains the addresses of a full network that no running task shows. This module is pure. */
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { freeAddresses } from "../../model/network/address-pressure.js";
import { scarcest } from "../../model/network/address-use.js";
import { addressKey, reservedAddresses } from "../../model/network/slot-addresses.js";
import { isOver } from "../../model/task-states.js";
import { nameList } from "../../operations/name-list.js";
import { addressUseIn } from "../../operations/snapshot/address-use.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { isDown } from "../facts.js";
import { hostOf } from "../wording.js";

/** @returns undefined unless tasks on nodes that are down hold addresses that no replacement has taken over */
export function heldOnDownNodesText(snapshot: ClusterSnapshot, network: Network): string | undefined {
  if (![...snapshot.nodes.values()].some(isDown)) return undefined;
  const held = [...snapshot.tasks.values()]
    .filter((task) => !isOver(task))
    .flatMap((task) => {
      const node = snapshot.nodes.get(task.nodeId);
      return reservedAddresses(task)
        .filter(({ networkId }) => networkId === network.id)
        .map((address) => ({
          key: addressKey(address),
          nodeId: task.nodeId,
          isLost: node !== undefined && isDown(node),
        }));
    });
  const used = new Set(held.flatMap(({ key, isLost }) => (isLost ? [] : key)));
  const lost = held.filter(({ key }) => !used.has(key));
  if (lost.length === 0) return undefined;
  const { size } = new Set(lost.map(({ key }) => key));
  const count = size === 1 ? "an address" : `${size} addresses`;
  const hosts = [...new Set(lost.map(({ nodeId }) => hostOf(snapshot, nodeId)))].sort();
  const which = hosts.length === 1 ? "which is down, until that node is" : "which are down, until those nodes are";
  return `the cluster reserves ${count} for tasks on ${nameList(hosts)}, ${which} back or removed`;
}

/** Whether a network has addresses that nothing holds. If a task still gets none, they are in quarantine. */
export function hasReleasedAddresses(snapshot: ClusterSnapshot, network: Network): boolean {
  const use = scarcest(addressUseIn(snapshot, network));
  return use !== undefined && freeAddresses(use) > 0;
}
