/** Generates the plan for a seed: the cluster's size and a schedule of faults and requests. */
import type { RaftSettings } from "../../src/raft/node/settings.js";
import type { Fault } from "../simulation/actions.js";
import { planOf } from "../simulation/plan.js";
import { SeededRandom } from "../simulation/random.js";
import { type ClusterAction, type NodeFault, PEOPLE_ACTS, type PeopleAction } from "./cluster-actions.js";

export interface ClusterPlan {
  readonly seed: number;
  readonly managers: number;
  /** The number of agents, not counting those on manager nodes. */
  readonly agents: number;
  readonly settings: Partial<RaftSettings>;
  readonly hasTies: boolean;
  readonly heartbeatMs: number;
  /** Length of the networks' prefixes: small ones, so that addresses run out. */
  readonly subnetBits: number;
  /** The fraction of agents that use SwarmKit's dispatcher RPCs. */
  readonly swarmkit: number;
  /** Whether the nodes have volumes; see volumes/volume-plan.ts. */
  readonly hasVolumes?: boolean;
  /** Whether the nodes exchange the rows of a full network; see addresses/address-plan.ts. */
  readonly hasAddresses?: boolean;
  /** The actions, sorted by time. */
  readonly actions: readonly ClusterAction[];
  /** When fault injection ends, in ms. */
  readonly endsAt: number;
  /** The time allowed for convergence after the faults end. It covers detecting lost nodes, restart delays and update delays. */
  readonly patienceMs: number;
}

export interface ClusterPlanOptions {
  /** The number of managers, 3 to 7. The seed chooses it when undefined. */
  readonly members?: number | undefined;
  /** The number of worker nodes. The seed chooses it when undefined. */
  readonly agents?: number | undefined;
  /** The number of faults injected into managers and nodes. */
  readonly faults: number;
  /** The number of user requests. */
  readonly requests: number;
  /** See {@link ClusterPlan}. */
  readonly patienceMs?: number;
}

export const DEFAULT_CLUSTER: ClusterPlanOptions = { faults: 30, requests: 48 };

/** Mean time between faults. */
const FAULT_INTERVAL_MS = 2000;
const QUIET_START_MS = 4000;
const PATIENCE_MS = 600_000;
/** The Raft simulation's mean time between faults. Manager faults are planned on that time scale. */
const RAFT_FAULT_INTERVAL_MS = 180;
const RAFT_QUIET_MS = 800;
const FULL = { managers: 7, agents: 50 };

const OF_MANAGERS: readonly Fault["kind"][] = [
  "crash",
  "crash-in-write",
  "crash-on-message",
  "contest",
  "blackout",
  "partition",
  "cut",
  "deafen",
  "weather",
  "slow-disk",
  "pause",
  "clock-jump",
  "clock-rate",
  "join",
  "remove",
  "replace",
  "transfer",
  "snapshot",
  "stop",
  "rotate-key",
];

interface Maker {
  readonly kind: NodeFault["kind"];
  readonly weight: number;
  readonly make: (random: SeededRandom) => NodeFault;
}

const node = (random: SeededRandom) => random.int(1000);
/** Draws a fault's duration, from very brief to long enough for a node to be declared down. */
const span = (random: SeededRandom) => (random.chance(0.6) ? random.between(50, 3000) : random.between(3000, 40_000));

const MAKERS: readonly Maker[] = [
  {
    kind: "node-crash",
    weight: 6,
    make: (r) => ({ kind: "node-crash", node: node(r), power: r.chance(0.5), downMs: span(r) }),
  },
  {
    kind: "nodes-crash",
    weight: 2,
    make: (r) => ({ kind: "nodes-crash", sides: sides(r, 50, 0.3), power: r.chance(0.5), downMs: span(r) }),
  },
  {
    kind: "node-cut",
    weight: 5,
    make: (r) => ({
      kind: "node-cut",
      node: node(r),
      direction: r.pick(["in", "out", "both"] as const),
      forMs: span(r),
    }),
  },
  {
    kind: "split",
    weight: 4,
    make: (r) => ({ kind: "split", managers: sides(r, 7, 0.5), nodes: sides(r, 50, r.next()), forMs: span(r) }),
  },
  { kind: "node-pause", weight: 3, make: (r) => ({ kind: "node-pause", node: node(r), forMs: span(r) }) },
  {
    kind: "node-clock",
    weight: 2,
    make: (r) => ({ kind: "node-clock", node: node(r), byMs: (r.chance(0.5) ? -1 : 1) * 10 ** r.between(2, 7) }),
  },
  {
    kind: "node-clock-rate",
    weight: 1,
    make: (r) => ({ kind: "node-clock-rate", node: node(r), rate: r.between(0.9, 1.1) }),
  },
  {
    kind: "lose-assignments",
    weight: 4,
    make: (r) => ({ kind: "lose-assignments", node: node(r), messages: 1 + r.int(3) }),
  },
  {
    kind: "storm",
    weight: 3,
    make: (r) => ({ kind: "storm", sides: sides(r, 50, 0.8), times: 1 + r.int(5), everyMs: r.between(10, 3000) }),
  },
  { kind: "replace-node", weight: 2, make: (r) => ({ kind: "replace-node", node: node(r) }) },
];

const ACTS: readonly (readonly [weight: number, act: PeopleAction["act"]])[] = PEOPLE_ACTS.map((act) => [
  { "create-service": 8, "update-service": 6, scale: 5, "remove-service": 2, "create-network": 3, activate: 4 }[
    act as string
  ] ?? 1,
  act,
]);

export function clusterPlanOf(seed: number, options: ClusterPlanOptions = DEFAULT_CLUSTER): ClusterPlan {
  const random = new SeededRandom(seed, "cluster plan");
  // Every third seed uses the largest cluster.
  const isFull = seed % 3 === 0;
  const managers = options.members ?? (isFull ? FULL.managers : 3 + random.int(5));
  const agents = options.agents ?? (isFull ? FULL.agents : random.pick([5, 10, 20, 35]));
  const spanMs = options.faults * FAULT_INTERVAL_MS;
  const moment = () => QUIET_START_MS + random.next() * spanMs;
  // Each seed omits some kinds of fault, so that otherwise rare combinations of the rest occur often.
  const ofManagers = OF_MANAGERS.filter(() => random.chance(0.6));
  const makers = MAKERS.filter(() => random.chance(0.6));
  const ofNodes = makers.length > 0 ? makers : MAKERS;
  const toManagers = Math.round(options.faults * random.between(0.2, 0.7));
  const raft = planOf(seed, { members: managers, faults: toManagers, requests: 0, kinds: ofManagers });
  const stretch = spanMs / Math.max(1, toManagers * RAFT_FAULT_INTERVAL_MS);
  const actions: ClusterAction[] = raft.actions.map(
    (action) =>
      ({
        ...slowly(action as ClusterAction),
        at: QUIET_START_MS + (action.at - RAFT_QUIET_MS) * stretch,
      }) as ClusterAction,
  );
  const choices = ofNodes.map((maker) => [maker.weight, maker] as const);
  for (let n = toManagers; n < options.faults; n++) {
    actions.push({ at: moment(), ...random.weighted(choices).make(random) });
  }
  for (let n = 0; n < options.requests; n++) {
    // Some requests come before the first fault, so that there is a workload to disturb.
    const isEarly = n < options.requests / 6;
    actions.push({
      at: isEarly ? random.next() * QUIET_START_MS : moment(),
      kind: "people",
      act: isEarly
        ? random.pick(["create-service", "create-service", "create-network", "create-secret"] as const)
        : random.weighted(ACTS),
      pick: random.int(1000),
      seed: random.int(1e9),
      host: random.int(100),
    });
  }
  actions.sort((a, b) => a.at - b.at);
  return {
    seed,
    managers,
    agents,
    settings: settingsOf(raft.settings, random),
    hasTies: raft.hasTies,
    heartbeatMs: random.pick([1000, 2000, 5000]),
    subnetBits: random.pick([24, 25]),
    swarmkit: random.pick([0, 0.2, 1]),
    actions,
    endsAt: QUIET_START_MS + spanMs,
    patienceMs: options.patienceMs ?? PATIENCE_MS,
  };
}

/** Stretches a fault's duration, because elections, sessions and updates take seconds in this simulation. */
function slowly(action: ClusterAction): ClusterAction {
  const longer = Object.fromEntries(
    Object.entries(action).map(([name, value]) => [name, name === "forMs" || name === "downMs" ? value * 6 : value]),
  );
  return longer as unknown as ClusterAction;
}

function settingsOf(raft: Partial<RaftSettings>, random: SeededRandom): Partial<RaftSettings> {
  return {
    ...raft,
    tickMs: 200,
    electionTicks: random.pick([4, 8]),
    maxMessageBytes: random.pick([4096, 1 << 20]),
    maxInflightBytes: 1 << 20,
    maxUncommittedBytes: random.pick([1 << 18, 1 << 26]),
    maxCommittedBytesPerReady: random.pick([4096, 1 << 20]),
    snapshotEntries: random.pick([50, 200, 1000]),
    keepEntries: random.pick([0, 20, 100]),
    keepEntriesForFollowers: random.pick([0, 100, 1000]),
  };
}

function sides(random: SeededRandom, count: number, ofA: number): string {
  return Array.from({ length: count }, () => (random.chance(ofA) ? "a" : "b")).join("");
}
