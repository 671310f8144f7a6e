/**
 * A running member is a member of the cluster's log: it consists of the log, the store that the log produces, the terms in which this member leads,
 * and the watchers that keep its keys and settings as the cluster demands.
 */

import type { Client, UntypedServiceImplementation } from "@grpc/grpc-js";
import type { Clock } from "../../async/clock.js";
import { Timeout } from "../../async/timeout.js";
import { stackOf } from "../../log/stack-trace.js";
import { NOBODY } from "../../raft/core/member-id.js";
import type { Raft } from "../../raft/node/raft.js";
import { unavailable } from "../../rpc/status-error.js";
import type { NodeCertificate } from "../../security/node-certificate/node-certificate.js";
import type { HandshakeFailures } from "../../security/tls/rejected-nodes.js";
import type { Proposal } from "../../store/proposer.js";
import type { Store } from "../../store/store.js";
import { type SealedKeys, UnlockKeyWatcher } from "../autolock/unlock-key-watcher.js";
import type { ClusterDefaults } from "../bootstrap.js";
import { ExternalAuthority } from "../ca/external/external-authority.js";
import type { ControlContext } from "../control/context.js";
import { controlService } from "../control/control-service.js";
import { type ClusterPort, clusterPorts } from "../control/validation/endpoint-spec.js";
import type { Dependencies } from "../dependencies.js";
import { Dispatcher } from "../dispatcher/dispatcher.js";
import { LeaderConnector } from "../dispatcher/leader-connector.js";
import { causes } from "../events/authors.js";
import type { Features, MemberContext, MemberPart } from "../feature.js";
import { LeaderRoute } from "../leadership/leader-route.js";
import { LeaderTerm } from "../leadership/leader-term.js";
import { Terms } from "../leadership/terms.js";
import { withComputedStatuses } from "../membership/computed-statuses.js";
import type { NewCluster } from "../new-cluster.js";
import { StandIns } from "../serving/docker-leader/stand-ins.js";
import { dispatcherServices, ServedMember } from "../serving/served-member.js";
import type { PendingRestore } from "../state-restore.js";
import { StoreWatch } from "../watch/watch-service.js";
import { RaftSettingsWatcher } from "./raft-settings-watcher.js";

export interface RunningMemberOptions
  extends Dependencies<"store" | "clock" | "random" | "identity" | "nodeId" | "log"> {
  readonly raft: Raft<Proposal>;
  readonly keys: SealedKeys;
  /** The monotonic clock, for sessions and timeouts. */
  readonly steadyClock: Clock;
  /** Opens a channel to another manager, in the name of this one. */
  readonly channelTo: (address: string, isBulk?: boolean) => Client;
  /** Returns the address at which other nodes reach this manager. */
  readonly address: () => string;
  readonly remotePort: number;
  readonly supportSocket?: string;
  readonly defaults: ClusterDefaults;
  readonly features: Features;
  /** The initial settings of the cluster, where this manager has decided them already. */
  readonly newCluster?: NewCluster | undefined;
  readonly pendingRestore?: PendingRestore | undefined;
  /** Returns the certificate that this manager presents to authorities outside of the cluster. */
  readonly ownCertificate?: (() => NodeCertificate | undefined) | undefined;
  readonly handshakes?: HandshakeFailures | undefined;
  /** Called when another manager leads, or none, so that streams to the leader must end. */
  readonly onLeaderChange: () => void;
}

/**
 * How long a follower may take to apply what it wrote through the leader. That normally takes one round trip; after seconds, the agent is better off
 * elsewhere.
 */
const CATCH_UP_TIMEOUT_MS = 5000;
const LEADERSHIP_LOST = unavailable("this manager is no longer the leader: try again, on this or another manager");

export class RunningMember {
  readonly store: Store;
  readonly raft: Raft<Proposal>;
  readonly served: ServedMember;
  /** The handlers of the Watch service. */
  readonly watch: UntypedServiceImplementation;
  /** The handlers of the Watch service for people who connect from elsewhere. */
  readonly clientWatch: UntypedServiceImplementation;
  readonly #options: RunningMemberOptions;
  readonly #terms: Terms<LeaderTerm>;
  readonly #dispatcher: Dispatcher;
  readonly #connector: LeaderConnector;
  readonly #keys: UnlockKeyWatcher;
  readonly #settings: RaftSettingsWatcher;
  readonly #watch: StoreWatch;
  readonly #parts: readonly (MemberPart | undefined)[];
  readonly #external: ExternalAuthority;
  readonly #endLeadership: () => void;
  readonly #endMembers: () => void;
  #leader = NOBODY;
  /** How many leaders this manager has known since it started, counting itself. */
  #leaderCount = 0;
  #onChange: () => void = () => {};

  constructor(options: RunningMemberOptions) {
    const { store, raft, keys, channelTo, clock, random, identity, nodeId, address, features, log } = options;
    this.#options = options;
    this.store = store;
    this.raft = raft;
    const external = new ExternalAuthority({ clock: options.clock, own: options.ownCertificate ?? (() => undefined) });
    this.#external = external;
    const control = this.#controlContext();
    const context: MemberContext = { ...options, control, causeOf: control.causeOf };
    const parts = features.all.map((feature) => feature.member?.(context));
    this.#parts = parts;
    this.#terms = new Terms(
      () => new LeaderTerm({ ...options, ...context, external, isFirst: this.#leaderCount <= 1 }),
      options.clock,
      (error) =>
        log(
          `this manager is the leader, but cannot schedule tasks yet; it tries again every second; its components failed to start: ${stackOf(error)}`,
          "warning",
        ),
      () => this.#changed(),
    );
    const route = new LeaderRoute(raft, channelTo);
    const manager = { managerNodeId: nodeId, managerAddress: address, members: () => raft.members() };
    const amendments = features.all.flatMap(({ amendment }) => amendment ?? []);
    this.#dispatcher = new Dispatcher({ store, clock: options.steadyClock, random, identity, amendments, ...manager });
    this.#dispatcher.start();
    this.#connector = new LeaderConnector({
      dispatcher: this.#dispatcher,
      clock,
      managerNodeId: nodeId,
      registrar: () => this.#terms.current?.registrar,
      target: () => route.target(),
      whenApplied: (version) => raft.whenApplied(version, CATCH_UP_TIMEOUT_MS),
      log,
    });
    const dispatcher = this.#dispatcher;
    const leader = () => route.target();
    this.served = new ServedMember({
      store,
      raft,
      terms: this.#terms,
      route,
      dispatcher,
      dispatcherServices: dispatcherServices(dispatcher, log),
      control: withComputedStatuses(controlService(control), { store, raft, leader }),
      standIns: new StandIns(context, leader),
      ownHandlers: new Map(
        features.all.flatMap(({ rpcs = [] }, at) => rpcs.map((rpc) => [rpc, rpc.onEveryManager?.(parts[at]!)])),
      ),
      features,
    });
    this.#watch = new StoreWatch(store, log, features);
    this.watch = this.#watch.service().implementation;
    this.clientWatch = this.#watch.service(true).implementation;
    this.#keys = new UnlockKeyWatcher(store, keys, () => raft.readBarrier(), log);
    this.#settings = new RaftSettingsWatcher(store, raft);
    this.#endLeadership = raft.onLeadership(() => this.#handleLeadership());
    this.#endMembers = raft.onMembers(() => dispatcher.refresh());
    this.#handleLeadership();
  }

  /** The term in which this manager leads, once its work has begun. */
  get term(): LeaderTerm | undefined {
    return this.#terms.current;
  }

  /** True when this manager is the only Raft member, and so elects itself. */
  get decidesAlone(): boolean {
    return this.raft.members().every(({ raftId }) => raftId === this.raft.id);
  }

  /** Resolves when this manager does a leader's work, when another one leads, or when the timeout has passed. */
  async settled(timeoutMs: number): Promise<void> {
    const timeout = new Timeout(timeoutMs);
    const settled = new Promise<void>((resolve) => {
      this.#onChange = () => {
        const isOther = this.#leader !== NOBODY && this.#leader !== this.raft.id;
        if (this.term || isOther || !this.decidesAlone) resolve();
      };
      this.#onChange();
    });
    await Promise.race([settled, timeout.expired]);
    timeout.cancel();
    this.#onChange = () => {};
  }

  /** Transfers leadership where that is possible; resolves when everything has stopped. */
  async stop(): Promise<void> {
    this.#endMembers();
    this.#connector.stop();
    this.#dispatcher.stop();
    this.#settings.stop();
    this.#watch.stop();
    await this.#keys.stop();
    await this.raft.stop();
    this.#endLeadership();
    await this.#terms.stop(unavailable("the manager is stopping"));
    this.served.stop();
    for (const part of this.#parts) part?.stop();
    this.#external.stop();
  }

  #controlContext(): ControlContext {
    const { store, raft, clock, random, nodeId, features, log } = this.#options;
    const ports = (): readonly ClusterPort[] => this.#clusterPorts();
    const memberOf = (nodeId: string) => raft.members().find((member) => member.nodeId === nodeId);
    return {
      store,
      clock,
      random,
      raft: {
        isMember: (nodeId) => memberOf(nodeId) !== undefined,
        canRemove: (nodeId) => {
          const member = memberOf(nodeId);
          return member === undefined || raft.canRemove(member.raftId);
        },
        readBarrier: () => raft.readBarrier(),
        leaderlessMs: () => raft.leaderlessMs,
      },
      nodeId,
      causeOf: causes(store, nodeId),
      authorities: this.#external,
      features,
      leaderPart: (feature) => this.term?.partOf(feature),
      get clusterPorts() {
        return ports();
      },
      log,
    };
  }

  #clusterPorts(): readonly ClusterPort[] {
    const { store, remotePort, defaults } = this.#options;
    // The VXLAN port was chosen when the cluster was created, and may differ from this manager's flag.
    const [cluster] = store.view((read) => read.all("cluster"));
    return clusterPorts(remotePort, cluster?.VXLANUDPPort || defaults.dataPathPort);
  }

  #handleLeadership(): void {
    const { leadership } = this.raft;
    this.#terms.see(leadership, LEADERSHIP_LOST);
    if (leadership.leader !== this.#leader) {
      this.#leader = leadership.leader;
      if (leadership.leader !== NOBODY) this.#leaderCount++;
      if (leadership.leader !== NOBODY && leadership.leader !== this.raft.id) this.#forgetRestore();
      this.#options.onLeaderChange();
    }
    this.#changed();
  }

  /** A restored manager that finds a leader has only replaced one member, and the cluster has lost nothing. */
  #forgetRestore(): void {
    const { pendingRestore, log } = this.#options;
    pendingRestore
      ?.forget()
      .catch((error: Error) =>
        log(
          `cannot remove the file that marks this manager as restored from a backup: ${error.message}; delete restore.json in the manager's state directory, or a later start may treat the whole cluster as restored`,
          "warning",
        ),
      );
  }

  #changed(): void {
    this.#connector.resync();
    this.served.leadershipChanged();
    this.#onChange();
  }
}
