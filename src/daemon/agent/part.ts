/** What a part of the agent can declare, and what the parts offer each other. */
import type { LocalTasks } from "../../agent/access/local-tasks.js";
import type { ContainerAttachments } from "../../agent/attachments/container-attachments.js";
import type { CallHandler } from "../../agent/calls/call-handler.js";
import type { NameServer } from "../../agent/dns/name-server.js";
import type { HostWatch } from "../../agent/host/host-watch.js";
import type { ClusterImages } from "../../agent/images/cluster-images.js";
import type { Ipv6Clients } from "../../agent/ipv6-clients/ipv6-clients.js";
import type { LinkClient } from "../../agent/link/link-client.js";
import type { RelayDirectory } from "../../agent/link/relay-directory.js";
import type { FailureLogs } from "../../agent/logs/failure-logs.js";
import type { AgentNetwork } from "../../agent/network/agent-network.js";
import type { DataPlaneClient } from "../../agent/network/data-plane/data-plane-client.js";
import type { DataPlaneFacts } from "../../agent/network/data-plane/data-plane-protocol.js";
import type { DockerExecutor } from "../../agent/runtime/docker/docker-executor.js";
import type { ProcessExecutor } from "../../agent/runtime/process/process-executor.js";
import type { DispatcherSession } from "../../agent/session/dispatcher-session.js";
import type { Managers } from "../../agent/session/managers.js";
import type { ServerGuard } from "../../agent/takeover/server-guard.js";
import type { TaskFreezes } from "../../agent/task-freezes.js";
import type { NodeTraffic } from "../../agent/traffic/node-traffic.js";
import type { AnonymousData } from "../../agent/volumes/anonymous-data.js";
import type { NodeVolumes } from "../../agent/volumes/node-volumes.js";
import type { Worker } from "../../agent/worker/worker.js";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { HealthReport } from "../../api/generated/tswarm/v1/node_reports.js";
import type { PortsInUse } from "../addresses/ports-in-use.js";
import type { AgentGossip } from "./agent-gossip.js";
import type { AgentOptions } from "./agent-options.js";
import type { AgentProxy } from "./agent-proxy.js";

export interface Part<Offer = unknown> {
  /** What other parts and the daemon may use; see {@link Offers}. */
  readonly offers?: Offer;
  /** Answers calls from the managers. */
  readonly handlers?: readonly CallHandler[];
  /** All parts exist by now, and those before it in the list have started. */
  start?(): void | Promise<void>;
  /** Releases what the part holds. After a failed start of the agent, it may not have been started. */
  stop?(): void | Promise<void>;
  /** Returns its share of the node's report, without waiting for anything. */
  report?(): Partial<HealthReport>;
  /** Called with the node's object as the managers see it. */
  onNode?(node: Node): void;
  /** Called when the node's registration with a dispatcher begins. */
  onRegistered?(): void;
  /** Called when the status of one of the node's tasks has changed. */
  onTaskStatus?(): void;
}

/** Has the names of the parts in the list. A part that nothing else uses has no row. */
export interface Offers {
  readonly managers: Managers;
  readonly relay: RelayDirectory;
  readonly volumes: NodeVolumes;
  readonly freezes: TaskFreezes;
  readonly network: AgentNetwork;
  readonly names: NameServer;
  readonly ports: PortsInUse;
  readonly proxy: AgentProxy;
  readonly traffic: NodeTraffic;
  readonly clusterImages: ClusterImages;
  readonly processes: ProcessExecutor;
  /** Undefined for a node without an engine, as `attachments` is. */
  readonly containers: DockerExecutor | undefined;
  readonly failures: FailureLogs;
  readonly worker: Worker;
  readonly localTasks: LocalTasks;
  readonly gossip: AgentGossip;
  readonly anonymousData: AnonymousData;
  readonly serverGuard: ServerGuard | undefined;
  readonly host: HostWatch;
  readonly ipv6Clients: Ipv6Clients;
  readonly link: LinkClient;
  readonly session: DispatcherSession;
  readonly attachments: ContainerAttachments | undefined;
}

export interface PartContext {
  readonly options: AgentOptions;
  /** It runs before the first part is made, and until the last has stopped. */
  readonly dataPlane: DataPlaneClient;
  /** What the data plane has found in the kernel. It changes with the load balancer. */
  facts(): DataPlaneFacts;
  /** Whether the node leaves its cluster. */
  isLeaving(): boolean;
  /** A part is made when it is first read. So of two that need each other, one must read the other only in callbacks. */
  readonly parts: Offers;
  /** All parts in the order of the list, once they are made. */
  all(): readonly Part[];
}

export type PartMaker<Offer = unknown> = (context: PartContext) => Part<Offer>;

/** The parts by their names, in the order in which they start. */
export type PartList = { readonly [Name in keyof Offers]: PartMaker<Offers[Name]> } & Readonly<
  Record<string, PartMaker>
>;
