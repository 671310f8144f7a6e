/** Says that nodes have no known public address, in words that are true in a LAN and on rented hosts. It is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { setAddressCommand } from "../../model/network/visitor-address.js";
import { nodeNameOrId } from "../../model/nodes/node-name.js";
import { nameList } from "../../operations/name-list.js";

/** @param unknown at least one node @param nodes all nodes of the cluster */
export function unknownAddressNote(unknown: readonly Node[], nodes: readonly Node[]): string {
  return [
    `no public address is known for ${nameList(unknown.map(nodeNameOrId))}`,
    "a private address works only for visitors in the same network, such as a LAN",
    `to set the address that visitors use, run "${setAddressCommand(unknown[0]!, nodes)}"`,
  ].join("; ");
}
