/** Node faults and user requests for the cluster simulation. They are plain data, so that a failing plan can be shrunk. */
import { type Action, describeAction, type Fault, ms } from "../simulation/actions.js";

/** An index into the nodes that exist when the action runs. */
export type NodeNumber = number;

export type NodeFault =
  /** The agent is killed and its tasks keep running or, with `power`, the whole host goes down. */
  | { readonly kind: "node-crash"; readonly node: NodeNumber; readonly power: boolean; readonly downMs: number }
  /** Like node-crash, on every node whose letter in `sides` is not b. */
  | { readonly kind: "nodes-crash"; readonly sides: string; readonly power: boolean; readonly downMs: number }
  /** A node's outgoing traffic, incoming traffic or both are dropped. */
  | {
      readonly kind: "node-cut";
      readonly node: NodeNumber;
      readonly direction: "out" | "in" | "both";
      readonly forMs: number;
    }
  /** Managers and nodes with different letters do not reach each other. */
  | { readonly kind: "split"; readonly managers: string; readonly nodes: string; readonly forMs: number }
  | { readonly kind: "node-pause"; readonly node: NodeNumber; readonly forMs: number }
  | { readonly kind: "node-clock"; readonly node: NodeNumber; readonly byMs: number }
  | { readonly kind: "node-clock-rate"; readonly node: NodeNumber; readonly rate: number }
  /** The given number of assignment messages are dropped, and then the connection breaks. */
  | { readonly kind: "lose-assignments"; readonly node: NodeNumber; readonly messages: number }
  /** The connections of every node whose letter in `sides` is not b break repeatedly. */
  | { readonly kind: "storm"; readonly sides: string; readonly times: number; readonly everyMs: number }
  /** A node is shut down permanently and removed, and a new one joins. */
  | { readonly kind: "replace-node"; readonly node: NodeNumber };

export const PEOPLE_ACTS = [
  "create-service",
  "update-service",
  "scale",
  "roll-back",
  "remove-service",
  "create-network",
  "remove-network",
  "create-secret",
  "drain",
  "pause-node",
  "activate",
  "label",
] as const;

/** A user's request to a manager. */
export interface PeopleAction {
  readonly kind: "people";
  readonly act: (typeof PEOPLE_ACTS)[number];
  /** The index of the target among the objects that exist when the action runs. */
  readonly pick: number;
  /** Seeds all other choices of the request. */
  readonly seed: number;
  /** The manager that is asked. */
  readonly host: number;
}

/** What users do in a cluster with volumes, and how often. */
export const VOLUME_ACTS = {
  create: 5,
  update: 5,
  scale: 3,
  bounce: 2,
  "roll-back": 1,
  remove: 1,
  "re-create": 3,
  rename: 3,
  drain: 2,
  activate: 2,
  move: 4,
  "ambushed-move": 6,
  cancel: 1,
  release: 1.5,
  pin: 1,
  "remove-node": 0.5,
} as const;

export interface VolumeAction extends Omit<PeopleAction, "kind" | "act"> {
  readonly kind: "volumes";
  readonly act: keyof typeof VOLUME_ACTS;
}

/** What users do in a cluster with a full network, and how often. */
export const ADDRESS_ACTS = { create: 3, remove: 2, scale: 2, update: 2 } as const;

export interface AddressAction extends Omit<PeopleAction, "kind" | "act"> {
  readonly kind: "addresses";
  readonly act: keyof typeof ADDRESS_ACTS;
}

export type ClusterAction = { readonly at: number } & (Fault | NodeFault | PeopleAction | VolumeAction | AddressAction);

export function describeClusterAction(action: ClusterAction): string {
  switch (action.kind) {
    case "node-crash":
      return `${action.power ? "power fails at" : "the agent is killed on"} node #${action.node}, back after ${ms(action.downMs)}`;
    case "nodes-crash":
      return `${action.power ? "power fails at" : "agents are killed on"} nodes ${action.sides} (a), back after ${ms(action.downMs)} and later`;
    case "node-cut":
      return `nothing ${{ out: "goes out of", in: "comes in at", both: "passes to or from" }[action.direction]} node #${action.node} for ${ms(action.forMs)}`;
    case "split":
      return `split of managers ${action.managers} and nodes ${action.nodes} for ${ms(action.forMs)}`;
    case "node-pause":
      return `node #${action.node} pauses for ${ms(action.forMs)}`;
    case "node-clock":
      return `clock of node #${action.node} jumps by ${ms(action.byMs)}`;
    case "node-clock-rate":
      return `clock of node #${action.node} runs at ${action.rate.toFixed(3)}`;
    case "lose-assignments":
      return `node #${action.node} loses ${action.messages} messages with assignments`;
    case "storm":
      return `connections of nodes ${action.sides} (a) break ${action.times} times, every ${ms(action.everyMs)}`;
    case "replace-node":
      return `node #${action.node} is removed, and another one comes`;
    case "people":
    case "volumes":
    case "addresses":
      return `somebody asks manager #${action.host}: ${action.act} #${action.pick} (${action.seed})`;
    default:
      return describeAction(action as Action);
  }
}
