/** What a feature of the manager can declare. The core knows only the smaller interfaces that this one extends. */

import type { Client, UntypedServiceImplementation as Handlers, ServiceDefinition } from "@grpc/grpc-js";
import type { Service, Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import type { StoredImageName } from "../api/generated/tswarm/v1/cluster_images.js";
import type { Author } from "../api/generated/tswarm/v1/history.js";
import type { Exposition } from "../model/metrics/exposition.js";
import type { Raft } from "../raft/node/raft.js";
import type { CallerIdentity } from "../security/identity.js";
import type { NodeCertificate } from "../security/node-certificate/node-certificate.js";
import type { HandshakeFailures } from "../security/tls/rejected-nodes.js";
import type { NewEvent } from "../store/cause.js";
import type { StoreEvent } from "../store/change.js";
import type { Store } from "../store/store.js";
import type { StoreReader } from "../store/tables.js";
import type { Transaction } from "../store/transaction.js";
import type { NodeCaller } from "./access/own-call.js";
import type { StreamingCaller } from "./access/own-stream.js";
import type { ControlContext } from "./control/context.js";
import type { ControlFeature } from "./control/hooks.js";
import type { CheckLinks, HoldLinks, ProxyLinks } from "./link/link-service.js";
import type { Reconciler } from "./loop/control-loop.js";
import type { TaskHooks } from "./orchestrator/task-hooks.js";
import { NO_TASK_HOOKS } from "./orchestrator/task-hooks.js";
import type { NeededPlugin } from "./scheduler/plugins.js";
import type { RestoreHook } from "./state-restore.js";
import type { TaskAmendment } from "./task-rules/task-amendment.js";
import type { WatchRules } from "./watch/watch-stream.js";

export interface FeatureContext extends Pick<ControlContext, "store" | "clock" | "random" | "causeOf" | "log"> {
  readonly raft: Raft<unknown>;
  readonly identity: CallerIdentity;
  /** The id of this manager's node. */
  readonly nodeId: string;
  readonly features: Features;
  readonly control: ControlContext;
  /** Absent where the manager has no TLS. */
  readonly handshakes?: HandshakeFailures | undefined;
}

export interface MemberContext extends FeatureContext {
  /** Opens a channel to another manager. */
  readonly channelTo?: (address: string) => Client;
  /** Returns the certificate that this manager presents. */
  readonly ownCertificate?: (() => NodeCertificate | undefined) | undefined;
  /** The socket of the daemon on this host. */
  readonly supportSocket?: string;
}

export interface LeaderContext extends FeatureContext {
  readonly caller: NodeCaller & StreamingCaller;
  /** Returns this term's handler of a method, by its path, once the term has started. */
  handlerOf(path: string): Handlers[string] | undefined;
}

/** What a feature runs during one term of this manager as the leader. A ControlLoop is such a part. */
export interface LeaderPart {
  /** Brings what other kinds of leaders have stored up to date, before any task is created. */
  adopt?(): Promise<void>;
  start?(): void;
  /** The calls to nodes have been ended before. */
  stop?(): Promise<void>;
  /** Resolves when there is nothing to do until something changes or time passes. */
  idle?(): Promise<void>;
  /** These run in the loop of the orchestrator, before it. */
  readonly reconcilers?: readonly Reconciler[];
  readonly proxies?: ProxyLinks;
  readonly routeChecks?: CheckLinks;
  readonly holds?: HoldLinks;
}

/** What a feature runs on every manager. */
export interface MemberPart {
  stop(): void;
}

/** A gRPC service. Calls are forwarded to the leader, unless this manager has a handler. */
export interface Rpc<Leader = unknown, Member = unknown> {
  readonly definition: ServiceDefinition;
  /** Users call by the control socket or with a client certificate, and nodes as the options in the service's .proto file allow. */
  readonly callers: "users" | "nodes";
  /** The methods that a read-only client certificate may call. */
  readonly reads?: readonly string[];
  /** Whether local programs may send its calls in batches. */
  readonly isBatched?: boolean;
  onLeader(part: Leader, context: FeatureContext): Handlers;
  onEveryManager?(part: Member): Handlers;
  /** What the service does, as the subject of the sentence that refuses it while one of Docker's managers leads. Without it, calls go there. */
  readonly purpose?: string;
  /** Returns the methods that this manager answers itself while one of Docker's leads. */
  underDocker?(context: FeatureContext): Handlers;
}

/** A change of one of the records in `resource-records.ts`, with all changes of its transaction. */
export type RecordChange = StoreEvent & {
  readonly kind: "resource";
  readonly all: readonly StoreEvent[];
  readonly author: Author | undefined;
};

export interface Feature<Leader extends LeaderPart = LeaderPart, Member extends MemberPart = MemberPart>
  extends ControlFeature<Leader>,
    RestoreHook,
    WatchRules {
  readonly tasks?: Partial<Omit<TaskHooks, "neededBy">>;
  /** Returns a plugin that the node of a task must list. */
  plugin?(task: Task): NeededPlugin | false;
  /** Changes tasks on their way to nodes, on every manager. */
  readonly amendment?: TaskAmendment;
  readonly rpcs?: readonly Rpc<Leader, Member>[];
  leader?(context: LeaderContext): Leader;
  member?(context: MemberContext): Member;
  /** Returns tasks such as the feature is about to run on a node, which may fetch their images beforehand. */
  expectedTasks?(read: StoreReader, nodeId: string, leader?: Leader): readonly Task[];
  /** Returns the names of the images that the feature keeps. */
  imageNames?(read: StoreReader): readonly StoredImageName[];
  /** Returns the specifications to which the feature can return a service. */
  earlierSpecs?(read: StoreReader, service: Service): readonly (ServiceSpec | undefined)[];
  /** Returns the history's events for a change of the feature's records. */
  events?(change: RecordChange, tx: Transaction): NewEvent | readonly NewEvent[] | undefined;
  /** Returns a warning event for each widening of access. It runs for every transaction that changes more than tasks. */
  openings?(changes: readonly StoreEvent[], tx: Transaction): readonly NewEvent[];
  /** Writes the records that follow from a transaction's changes, in that transaction. It runs when `openings` does. */
  record?(changes: readonly StoreEvent[], tx: Transaction, author: Author | undefined): void;
  /** Adds the feature's series to a manager's metrics. */
  metrics?(page: Exposition, store: Store, leader: Leader | undefined): void;
}

export interface Features extends TaskHooks {
  readonly all: readonly Feature[];
}

/** @param all in the order in which their admission steps run @throws Error when two features answer the same question about tasks */
export function combineFeatures(all: readonly Feature[]): Features {
  const hooks = all.flatMap(({ tasks = {} }) => Object.entries(tasks)).filter(([name]) => name !== "ownsTasks");
  const answered = Object.fromEntries(hooks);
  if (Object.keys(answered).length < hooks.length) throw new Error("two features declare the same task hook");
  const needs = all.flatMap(({ plugin }) => plugin ?? []);
  const neededBy = (task: Task) => needs.map((need) => need(task)).filter((plugin) => plugin !== false);
  const owners = all.flatMap(({ tasks }) => tasks?.ownsTasks ?? []);
  const ownsTasks = (read: StoreReader, serviceId: string) => owners.some((owns) => owns(read, serviceId));
  return { ...NO_TASK_HOOKS, ...answered, neededBy, ownsTasks, all };
}
