import type { Cluster, Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { NodeInfoResponse } from "../../../api/generated/tswarm/v1/node.js";
import type { LocalSockets } from "../../../model/nodes/local-sockets.js";
import type { LocalProcess } from "./processes.js";

/** The facts that probes may use. */
export interface SecurityProbeContext {
  readonly nowMs: number;
  readonly sockets: LocalSockets;
  /** The daemon's answer; undefined when it does not answer. */
  readonly info: NodeInfoResponse | undefined;
  /** The process that listens at the daemon's sockets; undefined when that cannot be determined. */
  readonly agent: LocalProcess | undefined;
  readonly manager: LocalProcess | undefined;
  /** The state of the swarm from this node's manager; undefined on a worker, or when the manager does not answer. */
  readonly swarm: { readonly cluster: Cluster; readonly nodes: readonly Node[] } | undefined;
  /** The reason why that state is missing although this node has a manager; otherwise empty. */
  readonly swarmError: string;
  /** Asks another manager, or this node's own, for the root certificate or for the nodes. */
  readonly ask: AskManager;
}

/** The result of a call to a manager's remote port. */
export interface ManagerReply {
  /** Whether the call was "answered", or how it failed: "refused" by a server that was reached, "unreachable" otherwise. */
  readonly outcome: "answered" | "refused" | "unreachable";
  readonly reason: string;
  /** The manager's clock minus this host's, to about a second; undefined when the manager does not report its time. */
  readonly skewMs: number | undefined;
}

/** Calls a manager. @param as with "agent", the agent's certificate is presented and the manager's is verified; with "nobody", neither is done */
export type AskManager = (address: string, what: "root" | "nodes", as: "agent" | "nobody") => Promise<ManagerReply>;
