/** The addresses that the cluster knows a node to have. The module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { BOUND_ADDRESS_LABEL, dataPathAddress } from "../labels/node-labels.js";
import { reportedAddresses } from "../ports/publish-nodes.js";
import { canonicalIp, scopeOf } from "./address.js";

const ofNodes = new WeakMap<Node, readonly string[]>();

export function addressesOf(node: Node): readonly string[] {
  return getOrAdd(ofNodes, node, () =>
    [
      node.status?.addr ?? "",
      node.managerStatus?.addr.replace(/^\[|\]?:\d+$/g, "") ?? "",
      dataPathAddress(node),
      node.description?.engine?.labels[BOUND_ADDRESS_LABEL] ?? "",
      ...(reportedAddresses(node) ?? []).map(({ address }) => address),
    ]
      .filter((address) => scopeOf(address) === "global")
      .map(canonicalIp),
  );
}
