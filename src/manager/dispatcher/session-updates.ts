/** Encodes the part of the session message that is the same for all nodes: the cluster's managers, its trusted roots, its network keys, its load balancer and its level. */
import { isDeepStrictEqual } from "node:util";
import { SessionMessage } from "../../api/generated/docker/swarmkit/v1/dispatcher.js";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type EncryptionKey, NodeRole, type WeightedPeer } from "../../api/generated/docker/swarmkit/v1/types.js";
import { NodeOrder } from "../../api/generated/tswarm/v1/dispatcher.js";
import { type DriverChoice, driverChoiceOf } from "../../model/network/load-balancing.js";
import { FIRST_LEVEL } from "../../model/nodes/levels.js";
import type { StoreReader } from "../../store/tables.js";
import { trustedRoots } from "../ca/cluster-root.js";
import { levelOf } from "../cluster-level.js";
import { type MemberAddress, managerPeers, samePeers } from "../manager-list.js";
import type { SharedUpdates } from "./assignment-writer.js";

export class SessionUpdates {
  /** This manager itself, which is the whole list until a manager has written its address. */
  readonly #self: () => WeightedPeer;
  readonly #members: () => readonly MemberAddress[];
  #managers: readonly WeightedPeer[] = [];
  /** All roots that a node must trust, as PEM. */
  #roots = "";
  #keys: readonly EncryptionKey[] = [];
  #loadBalancer: DriverChoice = "auto";
  #level = FIRST_LEVEL;
  #bytes: SharedUpdates = Buffer.alloc(0);

  constructor(self: () => WeightedPeer, members: () => readonly MemberAddress[] = () => []) {
    this.#members = members;
    this.#self = self;
  }

  /** The encoded updates; a change replaces the buffer with another one. */
  get bytes(): SharedUpdates {
    return this.#bytes;
  }

  /** The fields that follow the session message in a tswarm.v1.NodeOrder. {@link bytes} is replaced when they change. */
  get orderFields(): Uint8Array {
    return NodeOrder.encode({ order: undefined, loadBalancer: this.#loadBalancer, level: this.#level }).finish();
  }

  /** Reads the store again. @returns whether something has changed */
  refresh(read: StoreReader): boolean {
    const [cluster] = read.all("cluster");
    const listed = managerPeers(read.find("node", "role", String(NodeRole.MANAGER)), this.#members());
    const managers = listed.length > 0 ? listed : [this.#self()];
    const roots = cluster?.rootCa ? trustedRoots(cluster.rootCa) : "";
    const keys = cluster?.networkBootstrapKeys ?? [];
    const loadBalancer = driverChoiceOf(cluster?.spec);
    const isSameTrust = roots === this.#roots && isDeepStrictEqual(keys, this.#keys);
    const level = levelOf(read);
    const hasSameSettings = loadBalancer === this.#loadBalancer && level === this.#level;
    if (samePeers(managers, this.#managers) && isSameTrust && hasSameSettings) return false;
    this.#level = level;
    this.#loadBalancer = loadBalancer;
    this.#managers = managers;
    this.#roots = roots;
    this.#keys = keys;
    const message = {
      sessionId: "",
      node: undefined,
      managers,
      networkBootstrapKeys: keys,
      RootCA: Buffer.from(roots),
    };
    this.#bytes = Buffer.from(SessionMessage.encode(message).finish());
    return true;
  }
}

/** Returns whether a change of a node must be sent to its agent. Changes of its status need not be. */
export function concernsAgent(node: Node, sent: Node): boolean {
  // Compares by value, because unchanged parts are not the same objects on a follower.
  return (
    !isDeepStrictEqual(node.spec, sent.spec) ||
    node.role !== sent.role ||
    !isDeepStrictEqual(node.attachments, sent.attachments) ||
    !isDeepStrictEqual(node.certificate, sent.certificate) ||
    node.VXLANUDPPort !== sent.VXLANUDPPort
  );
}
