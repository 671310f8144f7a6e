/** The shared environment of a simulated cluster of managers and nodes. */

import { Cluster } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { durationOf } from "../../src/api/time.js";
import { FEATURES } from "../../src/manager/features.js";
import { type NewCluster, newCluster } from "../../src/manager/new-cluster.js";
import type { Store } from "../../src/store/store.js";
import type { ManagerContext } from "../simulation/manager.js";
import { NO_BUGS } from "../simulation/planted.js";
import type { ProcessHost } from "../simulation/process-host.js";
import { SeededRandom } from "../simulation/random.js";
import type { Manager } from "../simulation/simulated-host.js";
import { RaftWorld } from "../simulation/world.js";
import { AddressRules } from "./addresses/address-rules.js";
import type { ClusterPlan } from "./cluster-plan.js";
import { SimulatedConnections } from "./connections.js";
import { Ledger } from "./ledger.js";
import { NodeRules } from "./node-rules.js";
import type { PlantedInCluster } from "./planted.js";
import { Exchange } from "./simulated-grpc.js";
import { SimulatedManager } from "./simulated-manager.js";
import { TurnHost, TurnTime } from "./virtual-timers.js";
import { VolumeRules } from "./volumes/volume-rules.js";

/** The initial time of every host's clock; see ProcessHost. */
export const EPOCH_MS = 1_700_000_000_000;
/** A placeholder root certificate. Simulated certificates are plain text and unsigned. */
const ROOT = Buffer.from("the root of a simulated cluster\n");

export class ClusterWorld extends RaftWorld {
  override readonly segmentBytes = 256 << 10;
  readonly lines: SimulatedConnections;
  readonly exchange: Exchange;
  readonly ledger: Ledger;
  readonly nodeRules: NodeRules;
  /** Undefined when the nodes have no volumes. */
  readonly volumes: VolumeRules | undefined;
  /** Undefined when the nodes exchange no rows. */
  readonly addresses: AddressRules | undefined;
  readonly heartbeatMs: number;
  /** The kernels of the nodes, which answer probes, by node id. */
  readonly kernels = new Map<string, { readonly name: string; readonly hasPower: boolean }>();
  readonly newCluster: NewCluster;
  readonly flaws: PlantedInCluster;
  readonly #managers = new WeakMap<Manager, SimulatedManager>();

  constructor(plan: ClusterPlan, flaws: PlantedInCluster) {
    const time = new TurnTime();
    super(plan, NO_BUGS, time);
    this.flaws = flaws;
    this.heartbeatMs = plan.heartbeatMs;
    this.lines = new SimulatedConnections(time, this.network, new SeededRandom(plan.seed, "lines"));
    this.exchange = new Exchange(this.lines);
    this.ledger = new Ledger((rule, text) => this.rules.broken(rule, text));
    this.nodeRules = new NodeRules(this.ledger, (rule, text) => this.rules.broken(rule, text));
    this.ledger.onForgotten = (task) => this.nodeRules.forgotten(task);
    this.volumes = plan.hasVolumes ? new VolumeRules(this) : undefined;
    this.addresses = plan.hasAddresses ? new AddressRules(this) : undefined;
    this.newCluster = clusterOf(plan);
  }

  get clusterId(): string {
    return this.newCluster.cluster.id;
  }

  get turns(): TurnTime {
    return this.time as TurnTime;
  }

  override makeMachine(name: string, onSent: (type: number) => void): ProcessHost {
    return new TurnHost(name, this.turns, onSent, (process) => this.lines.died(process));
  }

  override made(store: Store): void {
    this.ledger.watch(store);
    this.volumes?.watch(store);
    this.addresses?.watch(store);
  }

  override begun(manager: Manager, context: ManagerContext): void {
    this.#managers.set(manager, new SimulatedManager(this, manager, context));
  }

  override end(manager: Manager): Promise<void> {
    return this.#managers.get(manager)!.member.stop();
  }

  partsOf(manager: Manager): SimulatedManager {
    return this.#managers.get(manager)!;
  }
}

function clusterOf({ seed, heartbeatMs, settings, subnetBits }: ClusterPlan): NewCluster {
  const random = new SeededRandom(seed, "cluster");
  const {
    electionTicks = 10,
    heartbeatTicks = 1,
    snapshotEntries = 500,
    keepEntries = 50,
    keepSnapshots = 0,
  } = settings;
  const made = newCluster({
    features: FEATURES,
    defaults: { heartbeatPeriodMs: heartbeatMs, dataPathPort: 4789 },
    random: random.bytes,
    nowMs: EPOCH_MS,
    request: {
      defaultAddrPoolMaskLength: subnetBits,
      spec: Cluster.fromPartial({
        spec: {
          orchestration: { taskHistoryRetentionLimit: random.int(6) },
          dispatcher: { heartbeatPeriod: durationOf(heartbeatMs) },
          raft: {
            snapshotInterval: snapshotEntries,
            keepOldSnapshots: keepSnapshots,
            logEntriesForSlowFollowers: keepEntries,
            heartbeatTick: heartbeatTicks,
            electionTick: electionTicks,
          },
        },
      }).spec!,
    },
  });
  const { rootCa } = made.cluster;
  const joinTokens = { worker: "SWMTKN-1-worker", manager: "SWMTKN-1-manager" };
  return { ...made, cluster: { ...made.cluster, rootCa: { ...rootCa!, caCert: ROOT, caKey: ROOT, joinTokens } } };
}
