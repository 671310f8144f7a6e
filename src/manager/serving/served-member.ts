/** A served member is a running member of the log as its servers see it: it decides what is answered here, and what goes to the leader. */

import type { Metadata, ServiceDefinition, UntypedServiceImplementation } from "@grpc/grpc-js";
import type { Log } from "../../log/log.js";
import type { Exposition } from "../../model/metrics/exposition.js";
import type { Member, Raft } from "../../raft/node/raft.js";
import type { ProxyTarget } from "../../rpc/proxy/call-proxy.js";
import type { Store } from "../../store/store.js";
import { VERSION_KEY } from "../control/context.js";
import type { Dispatcher } from "../dispatcher/dispatcher.js";
import { nodeSessionService } from "../dispatcher/node-session-service.js";
import { swarmKitDispatcher } from "../dispatcher/swarmkit-dispatcher.js";
import type { Features, LeaderPart, Rpc } from "../feature.js";
import type { LeaderServices } from "../leadership/core-rpcs.js";
import type { LeaderRoute } from "../leadership/leader-route.js";
import type { LeaderTerm } from "../leadership/leader-term.js";
import { LeaderWait } from "../leadership/leader-wait.js";
import { noLeaderText } from "../leadership/no-leader.js";
import type { Terms } from "../leadership/terms.js";
import { dockerLeader } from "../membership/docker-members.js";
import type { StandIns } from "./docker-leader/stand-ins.js";
import type { LeaderRetryHooks } from "./leader-retry.js";

/** The handlers of both services that agents use. */
export interface DispatcherServices {
  readonly dispatcher: UntypedServiceImplementation;
  readonly nodeSession: UntypedServiceImplementation;
}

/** Creates the handlers of SwarmKit's Dispatcher service and of tswarm's NodeSession service. */
export function dispatcherServices(dispatcher: Dispatcher, log: Log): DispatcherServices {
  return { dispatcher: swarmKitDispatcher(dispatcher, log), nodeSession: nodeSessionService(dispatcher, log) };
}

export interface ServedMemberOptions {
  readonly store: Store;
  readonly raft: Raft<unknown>;
  readonly terms: Terms<LeaderTerm>;
  readonly route: LeaderRoute;
  readonly dispatcher: Dispatcher;
  readonly dispatcherServices: DispatcherServices;
  /** The handlers of the whole Control API. */
  readonly control: UntypedServiceImplementation;
  readonly standIns?: StandIns;
  /** The handlers that every manager has for the services of features. */
  readonly ownHandlers?: ReadonlyMap<Rpc, UntypedServiceImplementation | undefined>;
  readonly features?: Features;
}

/** A call waits for a leader for this many election timeouts: one to notice the loss, and the others for split votes. */
const ELECTIONS = 3;
/** The shortest wait for a leader, because on a busy host an election takes longer than short ticks suggest. */
const MIN_LEADER_WAIT_MS = 3000;
/** How long a response waits for this manager to apply the write. That normally takes one round trip; a follower that lags for seconds answers anyway. */
const CATCH_UP_TIMEOUT_MS = 5000;

export class ServedMember implements LeaderRetryHooks {
  readonly store: Store;
  readonly raft: Raft<unknown>;
  readonly control: UntypedServiceImplementation;
  /** The dispatcher of the agents that are connected to this manager. */
  readonly dispatcher: Dispatcher;
  /** The methods that every manager answers from its own store. */
  readonly reads: UntypedServiceImplementation;
  readonly #options: ServedMemberOptions;
  readonly #dispatcherServices: DispatcherServices;
  readonly #terms: Terms<LeaderTerm>;
  readonly #route: LeaderRoute;
  readonly #wait: LeaderWait;

  constructor(options: ServedMemberOptions) {
    const { store, raft, terms, route, dispatcher, dispatcherServices, control } = options;
    this.store = store;
    this.raft = raft;
    this.control = control;
    this.dispatcher = dispatcher;
    this.#dispatcherServices = dispatcherServices;
    this.reads = Object.fromEntries(Object.entries(control).filter(([name]) => /^(?:get|list)[A-Z]/.test(name)));
    this.#options = options;
    this.#terms = terms;
    this.#route = route;
    const { tickMs, electionTicks } = raft.status();
    const hasLeader = () => terms.current !== undefined || route.target() !== undefined;
    this.#wait = new LeaderWait(hasLeader, Math.max(MIN_LEADER_WAIT_MS, ELECTIONS * electionTicks * tickMs));
  }

  /** The services of the dispatcher; undefined while no node may connect here. */
  get dispatcherServices(): DispatcherServices | undefined {
    return this.dispatcher.isServing ? this.#dispatcherServices : undefined;
  }

  /** The leader's services; undefined while this manager does not lead. */
  get leading(): LeaderServices | undefined {
    return this.#terms.current?.services;
  }

  /** Returns the handlers of a service that this manager has itself. */
  handlersOf(rpc: Rpc): UntypedServiceImplementation {
    return { ...this.#options.ownHandlers?.get(rpc), ...this.#terms.current?.handlersOf(rpc) };
  }

  /** Returns what a feature runs on the leader; undefined while this manager does not lead. */
  partOf(feature: unknown): LeaderPart | undefined {
    return this.#terms.current?.partOf(feature);
  }

  addFeatureMetrics(page: Exposition): void {
    for (const one of this.#options.features?.all ?? []) one.metrics?.(page, this.store, this.partOf(one));
  }

  get target(): ProxyTarget | undefined {
    return this.#route.target();
  }

  /** Returns where the calls of a method are forwarded to. */
  targetOf(path: string): ProxyTarget | undefined {
    return this.#route.target(path);
  }

  /** The leader, while that is one of Docker's managers. */
  get dockerLeader(): Member | undefined {
    return dockerLeader(this.store, this.raft);
  }

  /** Returns the handlers that stand in for methods of the leader; undefined unless that is one of Docker's managers. */
  standIns(definition: ServiceDefinition): UntypedServiceImplementation | undefined {
    return this.dockerLeader && this.#options.standIns?.of(definition);
  }

  get noLeaderText(): string {
    const hostnameOf = (id: string) => this.store.view((read) => read.get("node", id)?.description?.hostname);
    return noLeaderText(this.raft.status(), hostnameOf);
  }

  leader(): Promise<void> | undefined {
    return this.#wait.wait();
  }

  anotherLeader(): Promise<void> | undefined {
    return this.#wait.waitForChange();
  }

  /** Waits until this manager has applied a change that a client made through another manager, so that the client can read it here. */
  seen(trailer: Metadata): Promise<void> | undefined {
    const [reported] = trailer.get(VERSION_KEY);
    // Docker's answers name no version, so Raft is asked for the newest.
    if (reported === undefined && this.dockerLeader) return this.raft.readBarrier().catch(() => undefined);
    const version = Number(reported ?? 0);
    if (!(version > this.store.version)) return undefined;
    return this.raft.whenApplied(version, CATCH_UP_TIMEOUT_MS).catch(() => undefined);
  }

  /** Reacts to another leader, the loss of the leader, or the start of a term. */
  leadershipChanged(): void {
    this.#wait.resync();
  }

  stop(): void {
    this.#wait.stop();
    this.#route.close();
  }
}
