/**
 * This module defines which services a manager offers on its control socket and on its port for nodes, and who answers each call: this manager, the
 * leader, or nobody yet.
 */

import type { Server, ServiceDefinition, UntypedServiceImplementation } from "@grpc/grpc-js";
import { NODE_CALLS } from "../../api/access-services.js";
import { CAService } from "../../api/generated/docker/swarmkit/v1/ca.js";
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { DispatcherService } from "../../api/generated/docker/swarmkit/v1/dispatcher.js";
import { HealthService } from "../../api/generated/docker/swarmkit/v1/health.js";
import { RaftMembershipService } from "../../api/generated/docker/swarmkit/v1/raft.js";
import { WatchService } from "../../api/generated/docker/swarmkit/v1/watch.js";
import { CallBatchesService } from "../../api/generated/tswarm/v1/calls.js";
import { ClientCertificatesService } from "../../api/generated/tswarm/v1/client.js";
import { NodeSessionService, SessionRelayService } from "../../api/generated/tswarm/v1/dispatcher.js";
import { LocalManagerService } from "../../api/generated/tswarm/v1/manager.js";
import { LOG_SERVICES } from "../../api/log-codec.js";
import { Timeout } from "../../async/timeout.js";
import type { Log } from "../../log/log.js";
import { CallProxy } from "../../rpc/proxy/call-proxy.js";
import { type ForwardedCaller, wasForwarded } from "../../rpc/proxy/forwarded-metadata.js";
import type { RawService } from "../../rpc/proxy/raw-service.js";
import { switchable } from "../../rpc/proxy/switchable.js";
import type { CallContext } from "../../rpc/server-call.js";
import { permissionDenied, unavailable } from "../../rpc/status-error.js";
import type { CallerIdentity } from "../../security/identity.js";
import { ORGANIZATIONAL_UNIT } from "../../security/pki/distinguished-name.js";
import { caService } from "../ca/ca-service.js";
import { authorToForward } from "../events/authors.js";
import type { Features, Rpc } from "../feature.js";
import { healthService } from "../health.js";
import { allRpcs } from "../leadership/core-rpcs.js";
import { LINK_SERVICE } from "../link/link-service.js";
import { callBatches } from "./call-batches.js";
import { hidingHost } from "./hiding-host.js";
import { type LeaderRetryHooks, withLeaderRetry } from "./leader-retry.js";
import { limitedHost } from "./limited/limited-host.js";
import { type LocalManagerHost, localManagerService } from "./local-manager-service.js";
import { type Phase, refusalOf, refusing } from "./phase.js";
import { readerCalls, readerControl, refusedToReaders } from "./reader-services.js";
import type { ServedMember } from "./served-member.js";
import { withSwarmctlCalls } from "./swarmctl-calls.js";

export interface ServingManager extends LocalManagerHost {
  readonly phase: Phase;
  /** Resolves when the start has succeeded or failed; at once while the manager is not starting. */
  started(): Promise<void>;
  readonly member: ServedMember | undefined;
  readonly identity: CallerIdentity;
  readonly features: Features;
  /** The handlers of the Watch service for the running member's store. */
  readonly watch: UntypedServiceImplementation | undefined;
  readonly clientWatch: UntypedServiceImplementation | undefined;
  readonly log: Log;
}

/** How long a call waits for a manager that is starting. Users call as soon as the host is up, but after this long they should get the reason instead. */
const START_TIMEOUT_MS = 10_000;

const MADE_ON_MANAGERS = permissionDenied("client certificates can be managed only on a manager's own host");

/** A service host is a server to which services are added. */
export type ServiceHost = Pick<Server, "addService">;

/** Picks the handlers of a service for a call; the call goes to the leader when it returns undefined. */
type HandlerPicker = (member: ServedMember) => UntypedServiceImplementation | undefined;

export class Services {
  readonly #manager: ServingManager;
  /** The proxy for calls that count as this manager's own, because anybody who may open the control socket may control the cluster. */
  readonly #own: CallProxy;
  /** The proxy for calls of nodes, which are forwarded in their name. */
  readonly #nodes: CallProxy;
  /** The proxy for control calls with a manager's certificate, such as those of `tsctl migrate`. */
  readonly #managers: CallProxy;

  constructor(manager: ServingManager) {
    const { identity, log } = manager;
    this.#manager = manager;
    const target = (path: string) => manager.member?.targetOf(path);
    const noTarget = () => manager.member?.noLeaderText ?? "the manager is stopping";
    this.#own = new CallProxy({ target, noTarget, caller: () => "self", author: authorToForward, log });
    const caller = (context: CallContext) => forwardedCaller(identity, context);
    this.#nodes = new CallProxy({ target, noTarget, caller, log });
    const firstCaller = (context: CallContext) => {
      // The manager that took this one for the leader tries again when it knows the next.
      if (wasForwarded(context)) throw unavailable(noTarget());
      return caller(context);
    };
    this.#managers = new CallProxy({ target, noTarget, caller: firstCaller, log });
  }

  /** Adds the services for people and programs on this host. */
  addToControlSocket(server: ServiceHost): void {
    const manager = this.#manager;
    const serve = (service: RawService): RawService =>
      add(
        server,
        this.#waiting(service, () => this.#start()),
      );
    this.#addNodeServices(server);
    const control = this.#service(ControlService, controlHere, this.#own);
    const batched = [serve(withSwarmctlCalls(control, () => manager.member?.store, manager.log))];
    for (const rpc of this.#rpcs("users")) {
      const service = serve(this.#service(rpc.definition, (member) => member.handlersOf(rpc), this.#own));
      if (rpc.isBatched) batched.push(service);
    }
    server.addService(CallBatchesService, callBatches(batched, manager.log));
    serve(this.#service(ClientCertificatesService, ({ leading }) => leading?.clientCertificates, this.#own));
    this.#addStreams(server, () => manager.watch);
    server.addService(LocalManagerService, localManagerService(manager, manager.log));
  }

  /**
   * Adds the services for people elsewhere with a client certificate, whose calls count as this manager's own.
   * @param isReader true when they may only read
   */
  addForClients(host: ServiceHost, isReader: boolean): void {
    const manager = this.#manager;
    const server = isReader ? hidingHost(host, () => manager.member?.store) : host;
    const serve = (definition: ServiceDefinition, pick: HandlerPicker): RawService =>
      add(server, this.#waiting(this.#service(definition, pick, this.#own)));
    serve(ControlService, (member) => (isReader ? readerControl(member.reads) : controlHere(member)));
    for (const rpc of this.#rpcs("users")) {
      const { definition, reads = [] } = rpc;
      serve(definition, (member) =>
        isReader ? readerCalls(definition, member.handlersOf(rpc), reads) : member.handlersOf(rpc),
      );
    }
    this.#addStreams(server, () => manager.clientWatch);
    serve(CAService, ({ store }) => (isReader ? refusedToReaders(CAService) : caService(store, manager.log)));
    serve(ClientCertificatesService, () => refusing(ClientCertificatesService, MADE_ON_MANAGERS));
  }

  /** Adds the services for certificates that may only deploy images. */
  addForLimitedClients(server: ServiceHost): void {
    const manager = this.#manager;
    const store = () => manager.member?.store;
    this.addForClients(limitedHost(hidingHost(server, store), store, manager.features, manager.log), false);
  }

  /** Adds the services for nodes and other managers. The server has checked each caller's rights before a call gets here. */
  addToRemotePort(server: ServiceHost): void {
    this.#addNodeServices(server);
    add(server, this.#waiting(this.#service(RaftMembershipService, ({ leading }) => leading?.membership, this.#nodes)));
    const atLeader = (definition: ServiceDefinition, pick: HandlerPicker): RawService =>
      add(server, this.#waiting(this.#service(definition, (member) => member.leading && pick(member), this.#managers)));
    atLeader(ControlService, ({ control }) => control);
    atLeader(ClientCertificatesService, ({ leading }) => leading?.clientCertificates);
    for (const rpc of this.#rpcs("users")) atLeader(rpc.definition, (member) => member.handlersOf(rpc));
    // These calls come only from other managers that forward them to the leader; they are not forwarded again.
    const leaderOnly = (definition: ServiceDefinition, name: "logs" | "relay"): void => {
      const pick: HandlerPicker = (member) =>
        member.leading?.[name] ?? refusing(definition, unavailable(member.noLeaderText));
      add(server, this.#service(definition, pick, this.#own));
    };
    leaderOnly(LOG_SERVICES.reader, "logs");
    leaderOnly(SessionRelayService, "relay");
  }

  /** Ends the streams that go through this manager, so that their clients find the new leader. */
  leaderChanged(): void {
    this.#own.reset();
    this.#nodes.reset();
    this.#managers.reset();
  }

  #rpcs(callers: Rpc["callers"]): readonly Rpc[] {
    return allRpcs(this.#manager.features).filter((rpc) => rpc.callers === callers);
  }

  /** Adds the logs and the watch. */
  #addStreams(server: ServiceHost, watch: HandlerPicker): void {
    const logs: HandlerPicker = ({ leading }) => leading?.logs;
    add(server, this.#service(LOG_SERVICES.reader, logs, this.#own));
    add(server, this.#service(WatchService, watch, this.#own));
  }

  #addNodeServices(server: ServiceHost): void {
    const manager = this.#manager;
    for (const rpc of this.#rpcs("nodes")) {
      add(server, this.#waiting(this.#service(rpc.definition, (member) => member.handlersOf(rpc), this.#nodes)));
    }
    const serve = (definition: ServiceDefinition, pick: HandlerPicker): RawService =>
      add(server, this.#service(definition, pick, this.#nodes));
    // This is answered from this manager's own store, because a client that asks for the root may have found no other manager.
    serve(CAService, ({ store }) => caService(store, manager.log));
    serve(DispatcherService, ({ dispatcherServices }) => dispatcherServices?.dispatcher);
    serve(NodeSessionService, ({ dispatcherServices }) => dispatcherServices?.nodeSession);
    serve(LINK_SERVICE, ({ leading }) => leading?.links);
    serve(NODE_CALLS, ({ leading }) => leading?.nodeCalls.answers());
    serve(LOG_SERVICES.broker, ({ leading }) => leading?.logBroker);
    const health = () => ({
      isServing: manager.phase === "running",
      isReachable: manager.phase === "running" || manager.phase === "starting",
    });
    server.addService(HealthService, healthService(health, manager.log));
  }

  /** Creates a service that refuses calls while the manager does not run. */
  #service(definition: ServiceDefinition, pick: HandlerPicker, proxy: CallProxy): RawService {
    const manager = this.#manager;
    const here = () => {
      const { phase, member } = manager;
      const refusal = refusalOf(phase);
      if (refusal) return refusing(definition, refusal);
      if (!member) return refusing(definition, refusalOf("starting")!);
      const standIns = member.standIns(definition);
      return standIns ? { ...standIns, ...pick(member) } : pick(member);
    };
    return switchable(definition, here, proxy);
  }

  /** Returns undefined when the manager is not starting; otherwise resolves when it has started, or when the time is up. */
  #start(): Promise<void> | undefined {
    const manager = this.#manager;
    if (manager.phase !== "starting") return undefined;
    const timeout = new Timeout(START_TIMEOUT_MS);
    return Promise.race([manager.started(), timeout.expired]).finally(() => timeout.cancel());
  }

  /** Makes the calls of a service wait for a leader. @param start returns undefined when there is nothing to wait for before that */
  #waiting(service: RawService, start: () => Promise<void> | undefined = () => undefined): RawService {
    const manager = this.#manager;
    const waits: LeaderRetryHooks = {
      leader: () => start()?.then(() => manager.member?.leader()) ?? manager.member?.leader(),
      anotherLeader: () => manager.member?.anotherLeader(),
      seen: (trailer) => manager.member?.seen(trailer),
    };
    return withLeaderRetry(service, waits);
  }
}

/** Returns the methods that are answered here: the leader answers changes and reads, every other manager only reads. */
function controlHere({ leading, control, reads }: ServedMember): UntypedServiceImplementation {
  return leading ? control : reads;
}

function add(server: ServiceHost, service: RawService): RawService {
  server.addService(service.definition, service.implementation);
  return service;
}

/**
 * Returns on whose behalf a call is forwarded to the leader.
 * @returns "self" for a call over this host's socket, because anybody who may open it speaks for this manager
 * @throws StatusError for a caller that may not call
 */
export function forwardedCaller(callers: CallerIdentity, context: CallContext): ForwardedCaller | "self" | undefined {
  if (context.isLocal) return "self";
  const { caller } = callers.origin(context);
  if (!caller) return undefined;
  const { nodeId, role, organization = "" } = caller;
  return { nodeId, organizationalUnit: ORGANIZATIONAL_UNIT[role] ?? "", clusterId: organization };
}
