/**
 * A leader term runs everything that only the leader does, for one term: it is created when this manager begins to lead, stopped when it ceases to,
 * and never used again. It reads its whole state from the store; nothing is kept from one term to the next.
 */

import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { StoreReader } from "../../store/tables.js";
import { NodeCalls } from "../access/node-calls.js";
import { AddressHandover } from "../allocator/address-handover.js";
import { addressShortages } from "../allocator/address-shortage.js";
import { Allocator } from "../allocator/allocator.js";
import { addNodeLocalNetworks, bootstrapCluster, type ClusterDefaults, subnetSources } from "../bootstrap.js";
import type { ExternalSigner } from "../ca/cluster-signer.js";
import { LeaderAuthority } from "../ca/leader-authority.js";
import { controlService } from "../control/control-service.js";
import { checkMethods } from "../control/dry-run.js";
import { Registrar } from "../dispatcher/registrar.js";
import { RelayService } from "../dispatcher/relay-service.js";
import { DockerForms } from "../docker-guards/docker-forms.js";
import { allManagersRunTswarm } from "../docker-guards/docker-managers.js";
import { driftRepair, leaderElection } from "../events/node-events.js";
import { recordEvent } from "../events/record-event.js";
import type { FeatureContext, LeaderPart, Rpc } from "../feature.js";
import { KeyManager } from "../keymanager/key-manager.js";
import { networkKeysService } from "../keymanager/network-keys-service.js";
import { Inspector } from "../link/inspector.js";
import { LinkService } from "../link/link-service.js";
import { PathWatch } from "../link/path-watch.js";
import { LogBroker } from "../logbroker/log-broker.js";
import { ControlLoop } from "../loop/control-loop.js";
import { ManagerStatusReconciler } from "../membership/manager-status-reconciler.js";
import { MembershipService } from "../membership/membership-service.js";
import { RoleManager } from "../membership/role-manager.js";
import { type NewCluster, newCluster } from "../new-cluster.js";
import { ServiceOrchestrator } from "../orchestrator/service-orchestrator.js";
import { ResourceAllocator } from "../resource-allocator/resource-allocator.js";
import { ConstraintEnforcer } from "../scheduler/constraint-enforcer.js";
import { Planner, type Planning } from "../scheduler/planner-service.js";
import { Rebalancer } from "../scheduler/rebalancer.js";
import { Scheduler } from "../scheduler/scheduler.js";
import { type PendingRestore, recordRestore } from "../state-restore.js";
import type { LeaderServices } from "./core-rpcs.js";
import { CORE_RPCS } from "./core-rpcs.js";
import type { Term } from "./terms.js";

export interface LeaderTermOptions extends FeatureContext {
  readonly defaults: ClusterDefaults;
  /** The initial settings of the cluster, where this manager has decided them already; otherwise they are decided when they are written. */
  readonly newCluster?: NewCluster | undefined;
  /** Signs certificates when the cluster does not have the key of its root. */
  readonly external: ExternalSigner;
  /** Whether this manager has known no leader since it started, as after all hosts were off. */
  readonly isFirst?: boolean;
  readonly pendingRestore?: PendingRestore | undefined;
}

export class LeaderTerm implements Term {
  readonly services: LeaderServices;
  /** The registrar writes what nodes report. */
  readonly registrar: Registrar;
  readonly #parts: ReadonlyMap<unknown, LeaderPart>;
  readonly #handlers: ReadonlyMap<Rpc, UntypedServiceImplementation>;
  readonly #relay: RelayService;
  readonly #links: LinkService;
  readonly #paths: PathWatch;
  readonly #authority: LeaderAuthority;
  readonly #logs: LogBroker;
  readonly #forms: DockerForms;
  readonly #options: LeaderTermOptions;
  #byPath: ReadonlyMap<string, UntypedServiceImplementation[string] | undefined> | undefined;
  #planning: Planning | undefined;
  #loops: readonly ControlLoop[] = [];
  #ended = false;

  constructor(options: LeaderTermOptions) {
    const { store, raft, random, identity, nodeId, features, causeOf, log } = options;
    const { clock } = store;
    this.#options = options;
    const isSilent = (id: string) => this.#paths.isSilent(id);
    this.registrar = new Registrar({ store, clock, managerNodeId: nodeId, features, isSilent, log });
    this.#relay = new RelayService({ registrar: this.registrar, store, clock, identity, log });
    const ping = (id: string) => this.#links.ping(id);
    const onSilent = (id: string) => {
      this.registrar.hostSilent(id);
      this.#links.hostSilent(id);
    };
    this.#paths = new PathWatch({ store, clock, registrar: this.registrar, ping, onSilent, log });
    const onDrift = (id: string, what: string) => void recordEvent(store, (read) => driftRepair(id, what, read), log);
    const links: Pick<LinkService, "call"> = { call: (...args) => this.#links.call(...args) };
    const nodeCalls = new NodeCalls({ store, clock, random, identity, links, causeOf, log });
    const context = { ...options, caller: nodeCalls, handlerOf: (path: string) => this.#handlerOf(path) };
    this.#parts = new Map(features.all.map((one) => [one, one.leader?.(context) ?? {}]));
    const { proxies, routeChecks } = [...this.#parts.values()].find((part) => part.proxies) ?? {};
    const holds = [...this.#parts.values()].find((part) => part.holds)?.holds;
    this.#links = new LinkService({
      store,
      clock,
      identity,
      paths: this.#paths,
      proxies,
      routeChecks,
      holds,
      onDrift,
      onSilent,
      log,
    });
    this.#authority = new LeaderAuthority({
      store,
      clock: options.clock,
      random,
      identity,
      external: options.external,
      causeOf,
      log,
    });
    this.#logs = new LogBroker({ store, clock, random, identity, log });
    const resources = new ResourceAllocator({ store, clock, random, identity, log });
    this.#forms = new DockerForms(store, features);
    const rewriteTasks = () => this.#forms.rewriteAll();
    this.services = {
      relay: this.#relay.service(),
      links: this.#links.handlers(),
      inspector: new Inspector(store, this.#links, log).service(),
      nodeCalls,
      planner: {
        ...new Planner({
          store,
          clock,
          planning: () => this.#planning,
          addressShortage: (read, service) => addressShortages(read, [service])[0],
          features,
          causeOf,
          log,
        }).service(),
        ...checkMethods(options.control),
      },
      networkKeys: networkKeysService({ store, clock, random, causeOf, log }),
      membership: new MembershipService({ store, raft, identity, features, rewriteTasks, log }).service(),
      nodeIdentity: this.#authority.nodeIdentity,
      nodeCa: this.#authority.nodeCa,
      clientCertificates: this.#authority.clientCertificates,
      resourceAllocator: resources.service(),
      containerNetworks: resources.containerNetworks(),
      logs: this.#logs.logs(),
      logBroker: this.#logs.broker(),
    };
    const handlers = (rpcs: readonly Rpc[] | undefined, part: unknown) =>
      (rpcs ?? []).map((rpc) => [rpc, rpc.onLeader(part, options)] as const);
    this.#handlers = new Map([
      ...handlers(CORE_RPCS, this.services),
      ...features.all.flatMap((one) => handlers(one.rpcs, this.partOf(one))),
    ]);
  }

  /** Resolves when everything runs, or at once when the term has ended meanwhile. @throws RaftError when leadership is lost during the start */
  async start(): Promise<void> {
    const { store, raft, random, nodeId, features, log } = this.#options;
    const { clock } = store;
    await bootstrapCluster(store, random, nodeId, () => this.#newCluster());
    await recordRestore(store, this.#options.pendingRestore, features.all);
    // The term does not wait for this write, which would delay every failover.
    void recordEvent(store, (read) => leaderElection(nodeId, raft.leadership.term, read), log);
    await addNodeLocalNetworks(store, random, log);
    const parts = [...this.#parts.values()];
    for (const part of parts) await part.adopt?.();
    if (this.#ended) return;
    this.registrar.start();
    this.#relay.start();
    for (const part of parts) part.start?.();
    this.#links.start();
    this.#paths.start();
    const loop = (...reconcilers: ConstructorParameters<typeof ControlLoop>[2]) =>
      new ControlLoop(store, clock, reconcilers, log);
    const backSince = this.#options.isFirst ? (id: string) => this.registrar.backSince(id) : undefined;
    const scheduler = new Scheduler(store, clock, { features, awaitsSurveys: true, backSince });
    const rebalancer = new Rebalancer({ store, clock, random, scheduler, features });
    this.#planning = { scheduler, rebalancer };
    const mayShare = (read: StoreReader) => allManagersRunTswarm(read, nodeId);
    const work = loop(
      // The constraint enforcer comes first, so that the reason is written on a task before the task is replaced.
      new ConstraintEnforcer(store),
      this.#forms,
      ...parts.flatMap(({ reconcilers = [] }) => reconcilers),
      new ServiceOrchestrator({ store, clock, random, features }),
      new Allocator({ store, clock, subnetSources: subnetSources(store), mayShare, log }),
      new AddressHandover(store),
      scheduler,
      rebalancer,
    );
    // Roles and statuses have loops of their own, because they wait for other managers.
    const roles = loop(new RoleManager({ store, clock, raft, selfNodeId: nodeId, log }));
    const statuses = loop(new ManagerStatusReconciler(store, clock, raft));
    // Certificates have loops of their own, because they wait for authorities outside of the cluster, and for nodes.
    const certificates = this.#authority.reconcilers.map((one) => loop(one));
    const keys = loop(new KeyManager(store, clock, random));
    this.#loops = [work, roles, statuses, keys, ...certificates];
    for (const one of this.#loops) one.start();
  }

  /** Accepts nothing from now on; resolves when all parts have stopped. */
  async stop(reason: Error): Promise<void> {
    this.#ended = true;
    this.registrar.stop();
    this.#relay.stop(reason);
    this.#links.stop(reason);
    this.#paths.stop();
    this.services.nodeCalls.stop(reason);
    this.#logs.stop(reason);
    this.#authority.stop();
    await Promise.all([...this.#loops, ...this.#parts.values()].map((part) => part.stop?.()));
  }

  partOf(feature: unknown): LeaderPart | undefined {
    return this.#parts.get(feature);
  }

  handlersOf(rpc: Rpc): UntypedServiceImplementation | undefined {
    return this.#handlers.get(rpc);
  }

  #handlerOf(path: string): UntypedServiceImplementation[string] | undefined {
    this.#byPath ??= new Map(
      [[{ definition: ControlService }, controlService(this.#options.control)] as const, ...this.#handlers].flatMap(
        ([{ definition }, handlers]) =>
          Object.entries<{ readonly path: string }>(definition).map(
            ([name, method]) => [method.path, handlers[name]] as const,
          ),
      ),
    );
    return this.#byPath.get(path);
  }

  #newCluster(): NewCluster {
    const { raft, clock, random, defaults, features } = this.#options;
    const { electionTicks, heartbeatTicks } = raft.status();
    const own = { ...defaults, electionTicks, heartbeatTicks };
    return this.#options.newCluster ?? newCluster({ defaults: own, random, nowMs: clock.now(), features });
  }

  /** Resolves when the reconcilers have nothing to do until something changes or time passes. */
  async idle(): Promise<void> {
    for (const part of [...this.#parts.values(), ...this.#loops, ...this.#parts.values()]) await part.idle?.();
  }
}
