/**
 * A leader term runs everything that only the leader does, for one term: it is created when this manager begins to lead, stopped when it ceases to,
 * and never used again. It reads its whole state from the store; nothing is kept from one term to the next.
 */

import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import type { IngressStatus } from "../../api/generated/tswarm/v1/ingress.js";
import type { CheckChangesRequest, CompareSecretRequest } from "../../api/generated/tswarm/v1/planner.js";
import type { Log } from "../../log/log.js";
import type { Raft } from "../../raft/node/raft.js";
import { unary } from "../../rpc/server-call.js";
import type { CallerIdentity } from "../../security/identity.js";
import type { Clock } from "../../store/clock.js";
import type { RandomBytes } from "../../store/object-id.js";
import type { Store } from "../../store/store.js";
import { NodeCalls } from "../access/node-calls.js";
import { Allocator } from "../allocator/allocator.js";
import { LeaderBackups } from "../backups/leader-backups.js";
import { LeaderRestores } from "../backups/restore-service.js";
import { addNodeLocalNetworks, bootstrapCluster, type ClusterDefaults, subnetSources } from "../bootstrap.js";
import type { ExternalSigner } from "../ca/cluster-signer.js";
import { LeaderAuthority } from "../ca/leader-authority.js";
import { type NewCluster, newCluster } from "../ca/new-cluster.js";
import { checkChanges } from "../control/dry-run.js";
import { compareSecret } from "../control/payloads.js";
import type { ClusterPort } from "../control/validation/endpoint-spec.js";
import { Registrar } from "../dispatcher/registrar.js";
import { RelayService } from "../dispatcher/relay-service.js";
import { DockerForms } from "../docker-forms.js";
import type { CauseOf } from "../events/authors.js";
import { driftRepair, leaderElection } from "../events/node-events.js";
import { recordEvent } from "../events/record-event.js";
import { Compactor } from "../history/compactor.js";
import { imageNeedsService } from "../images/image-needs.js";
import { ImageResolver } from "../images/image-resolver.js";
import { LeaderIngress } from "../ingress/leader-ingress.js";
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
import { ServiceOrchestrator } from "../orchestrator/service-orchestrator.js";
import { StepRunner } from "../pre-start/step-runner.js";
import { ResourceAllocator } from "../resource-allocator/resource-allocator.js";
import { ConstraintEnforcer } from "../scheduler/constraint-enforcer.js";
import { Planner, type Planning } from "../scheduler/planner-service.js";
import { Rebalancer } from "../scheduler/rebalancer.js";
import { Scheduler } from "../scheduler/scheduler.js";
import { scheduleLoop } from "../schedules/schedule-runner.js";
import { schedulesService } from "../schedules/schedules-service.js";
import { markDockerServices } from "../sockets/docker-sockets.js";
import { adoptCluster } from "../volumes/adoption.js";
import { LeaderVolumes } from "../volumes/leader-volumes.js";
import type { ServiceChecks } from "../volumes/service-checks.js";
import type { Term } from "./terms.js";

export interface LeaderTermOptions {
  readonly store: Store;
  readonly raft: Raft<unknown>;
  /** The clock of this host, which decides the validity of certificates and the times of schedules; everything else uses the store's clock. */
  readonly clock: Clock;
  readonly random: RandomBytes;
  readonly identity: CallerIdentity;
  /** The id of this manager's node. */
  readonly nodeId: string;
  readonly defaults: ClusterDefaults;
  /** The initial settings of the cluster, where this manager has decided them already; otherwise they are decided when they are written. */
  readonly newCluster?: NewCluster | undefined;
  /** Signs certificates when the cluster does not have the key of its root. */
  readonly external: ExternalSigner;
  /** Returns the ports that no service may publish. */
  readonly clusterPorts?: () => readonly ClusterPort[];
  readonly causeOf?: CauseOf;
  readonly log: Log;
}

/** The handlers of the services that only a leader serves. */
export interface LeaderServices {
  /** The handlers of tswarm.v1.SessionRelay. */
  readonly relay: UntypedServiceImplementation;
  readonly links: UntypedServiceImplementation;
  readonly inspector: UntypedServiceImplementation;
  /** The handlers of each service whose calls go to nodes, and of tswarm.v1.NodeCalls, by which nodes take these calls. */
  readonly nodeCalls: NodeCalls;
  /** The handlers of tswarm.v1.Planner. */
  readonly planner: UntypedServiceImplementation;
  /** The handlers of tswarm.v1.VolumePins. */
  readonly volumePins: UntypedServiceImplementation;
  /** The handlers of tswarm.v1.Restores. */
  readonly restores: UntypedServiceImplementation;
  /** The handlers of tswarm.v1.VolumeNeeds. */
  readonly volumeNeeds: UntypedServiceImplementation;
  /** The handlers of tswarm.v1.ImageNeeds. */
  readonly imageNeeds: UntypedServiceImplementation;
  /** The handlers of tswarm.v1.NetworkKeys. */
  readonly networkKeys: UntypedServiceImplementation;
  /** The handlers of tswarm.v1.Backups. */
  readonly backups: UntypedServiceImplementation;
  /** The handlers of tswarm.v1.Ingress. */
  readonly ingress: UntypedServiceImplementation;
  /** The handlers of tswarm.v1.Schedules. */
  readonly schedules: UntypedServiceImplementation;
  readonly membership: UntypedServiceImplementation;
  /** The handlers of tswarm.v1.NodeIdentity. */
  readonly nodeIdentity: UntypedServiceImplementation;
  /** The handlers of docker.swarmkit.v1.NodeCA. */
  readonly nodeCa: UntypedServiceImplementation;
  /** The handlers of tswarm.v1.ClientCertificates. */
  readonly clientCertificates: UntypedServiceImplementation;
  /** The handlers of docker.swarmkit.v1.ResourceAllocator. */
  readonly resourceAllocator: UntypedServiceImplementation;
  /** The handlers of tswarm.v1.ContainerNetworks. */
  readonly containerNetworks: UntypedServiceImplementation;
  /** The handlers of docker.swarmkit.v1.Logs. */
  readonly logs: UntypedServiceImplementation;
  /** The handlers of docker.swarmkit.v1.LogBroker. */
  readonly logBroker: UntypedServiceImplementation;
}

export class LeaderTerm implements Term {
  readonly services: LeaderServices;
  /** The registrar writes what nodes report. */
  readonly registrar: Registrar;
  /** The checks of a service's specification that need the nodes' answers. */
  readonly volumeChecks: ServiceChecks;
  readonly images: ImageResolver;
  readonly #volumes: LeaderVolumes;
  readonly #backups: LeaderBackups;
  readonly #restores: LeaderRestores;
  readonly #ingress: LeaderIngress;
  readonly #relay: RelayService;
  readonly #links: LinkService;
  readonly #paths: PathWatch;
  readonly #authority: LeaderAuthority;
  readonly #logs: LogBroker;
  readonly #options: LeaderTermOptions;
  #planning: Planning | undefined;
  #loops: readonly ControlLoop[] = [];
  #ended = false;

  constructor(options: LeaderTermOptions) {
    const { store, raft, random, identity, nodeId, causeOf, log } = options;
    const { clock } = store;
    this.#options = options;
    this.registrar = new Registrar({ store, clock, managerNodeId: nodeId, log });
    this.#relay = new RelayService({ registrar: this.registrar, store, clock, identity, log });
    const ping = (id: string) => this.#links.ping(id);
    this.#paths = new PathWatch({ store, clock, registrar: this.registrar, ping, log });
    const onDrift = (id: string, what: string) => void recordEvent(store, (read) => driftRepair(id, what, read), log);
    this.#ingress = new LeaderIngress({ store, clock: options.clock, nodeId, causeOf, log });
    const proxies = this.#ingress.feed;
    this.#links = new LinkService({ store, clock, identity, paths: this.#paths, proxies, onDrift, log });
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
    const nodeCalls = new NodeCalls({ store, clock, random, identity, links: this.#links, log });
    this.#volumes = new LeaderVolumes({ store, random, identity, nodeId, caller: nodeCalls, causeOf, log });
    this.#backups = new LeaderBackups({ store, random, nodeId, caller: nodeCalls, causeOf, log });
    this.#restores = new LeaderRestores({ store, random, nodeId, caller: nodeCalls, causeOf, log });
    this.volumeChecks = this.#volumes.checks;
    this.images = new ImageResolver(store, nodeCalls, nodeId);
    this.services = {
      relay: this.#relay.service(),
      links: this.#links.handlers(),
      inspector: new Inspector(store, this.#links, log).service(),
      nodeCalls,
      volumePins: this.#volumes.pins.service(),
      restores: this.#restores.service(),
      volumeNeeds: this.#volumes.pins.needs(),
      imageNeeds: imageNeedsService(store, log),
      planner: {
        ...new Planner({ store, clock, planning: () => this.#planning, causeOf, log }).service(),
        compareSecret: unary(
          (request: CompareSecretRequest) => store.view((read) => compareSecret(request, read)),
          log,
        ),
        checkChanges: unary(
          (request: CheckChangesRequest) =>
            store.view((read) => checkChanges(request, read, { clusterPorts: options.clusterPorts?.() ?? [], nodeId })),
          log,
        ),
      },
      networkKeys: networkKeysService({ store, clock, random, causeOf, log }),
      backups: this.#backups.service(),
      ingress: this.#ingress.service(),
      schedules: schedulesService(options),
      membership: new MembershipService({ store, raft, identity, log }).service(),
      nodeIdentity: this.#authority.nodeIdentity,
      nodeCa: this.#authority.nodeCa,
      clientCertificates: this.#authority.clientCertificates,
      resourceAllocator: resources.service(),
      containerNetworks: resources.containerNetworks(),
      logs: this.#logs.logs(),
      logBroker: this.#logs.broker(),
    };
  }

  /** Resolves when everything runs, or at once when the term has ended meanwhile. @throws RaftError when leadership is lost during the start */
  async start(): Promise<void> {
    const { store, raft, random, nodeId, log } = this.#options;
    const { clock } = store;
    await bootstrapCluster(store, random, nodeId, () => this.#newCluster());
    // The term does not wait for this write, which would delay every failover.
    void recordEvent(store, (read) => leaderElection(nodeId, raft.leadership.term, read), log);
    await addNodeLocalNetworks(store, random, log);
    await adoptCluster(store);
    await markDockerServices(store);
    if (this.#ended) return;
    this.registrar.start();
    this.#relay.start();
    this.#ingress.start();
    this.#links.start();
    this.#paths.start();
    const loop = (...reconcilers: ConstructorParameters<typeof ControlLoop>[2]) =>
      new ControlLoop(store, clock, reconcilers, log);
    const scheduler = new Scheduler(store, clock, { awaitsSurveys: true });
    const rebalancer = new Rebalancer({ store, clock, random, scheduler });
    this.#planning = { scheduler, rebalancer };
    const work = loop(
      // The constraint enforcer comes first, so that the reason is written on a task before the task is replaced.
      new ConstraintEnforcer(store),
      new DockerForms(store),
      new StepRunner(store, random),
      new ServiceOrchestrator({ store, clock, random }),
      new Allocator({ store, clock, subnetSources: subnetSources(store), log }),
      scheduler,
      rebalancer,
    );
    // Roles and statuses have loops of their own, because they wait for other managers.
    const roles = loop(new RoleManager({ store, clock, raft, selfNodeId: nodeId, log }));
    const statuses = loop(new ManagerStatusReconciler(store, clock, raft));
    // Certificates have loops of their own, because they wait for authorities outside of the cluster, and for nodes.
    const certificates = this.#authority.reconcilers.map((one) => loop(one));
    const keys = loop(new KeyManager(store, clock, random));
    const history = loop(new Compactor(store));
    const schedules = scheduleLoop(this.#options);
    this.#loops = [schedules, work, roles, statuses, keys, history, this.#volumes.loop, ...certificates];
    for (const one of this.#loops) one.start();
    this.#volumes.mover.start();
    this.#backups.start();
    this.#restores.start();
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
    await Promise.all([
      ...this.#loops.map((loop) => loop.stop()),
      this.#volumes.mover.stop(),
      this.#backups.stop(),
      this.#restores.stop(),
      this.#ingress.stop(),
    ]);
  }

  ingressStatus(): IngressStatus {
    return this.#ingress.status();
  }

  #newCluster(): NewCluster {
    const { raft, clock, random, defaults } = this.#options;
    const { electionTicks, heartbeatTicks } = raft.status();
    const own = { ...defaults, electionTicks, heartbeatTicks };
    return this.#options.newCluster ?? newCluster({ defaults: own, random, nowMs: clock.now() });
  }

  /** Resolves when the reconcilers have nothing to do until something changes or time passes. */
  async idle(): Promise<void> {
    for (const loop of this.#loops) await loop.idle();
  }
}
