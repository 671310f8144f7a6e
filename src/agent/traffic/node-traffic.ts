/**
 * A node's traffic and drift, for its metrics and for the leader. The counters are read at every step whether or not anybody asks, so that
 * the last minutes are there when somebody does; a question of the leader reads no kernel.
 */
import type { TrafficQuery, TrafficReport } from "../../api/generated/tswarm/v1/link.js";
import { within } from "../../async/timeout.js";
import type { Log } from "../../log/log.js";
import { TRAFFIC_STEP_MS } from "../../model/network/traffic.js";
import type { ClusterView } from "../cluster-view.js";
import type { RelayDirectory } from "../link/relay-directory.js";
import type { DataPlaneClient } from "../network/data-plane/data-plane-client.js";
import type { DriftKind, RefusalTotal, ResyncOutcome } from "../network/data-plane/data-plane-protocol.js";
import type { LocalTask } from "../network/local-task.js";
import { INGRESS_SANDBOX } from "../network/wanted/node-wanted.js";
import type { PathView } from "../probe/members.js";
import { DriftRecord } from "./drift-record.js";
import { type ServiceCounters, TrafficLedger } from "./traffic-ledger.js";

/** What a node has counted since its agent started. */
export interface NodeCounters {
  /** False when the data plane has not answered in time, or cannot count. */
  readonly isCurrent: boolean;
  readonly services: readonly ServiceCounters[];
  readonly refusals?: readonly RefusalTotal[];
  readonly driftRepairs: Readonly<Record<DriftKind, number>>;
  /** The number of nodes to which this one has a tunnel, and of those to which it does not use one. */
  readonly peers: number;
  readonly unreachablePeers: number;
  /** The tunnels themselves. */
  readonly paths: readonly PathView[];
}

export interface NodeTrafficOptions {
  readonly dataPlane: Pick<DataPlaneClient, "count" | "followResyncs">;
  readonly relay: Pick<RelayDirectory, "followTraffic" | "reportDrift">;
  readonly view: () => ClusterView;
  readonly tasks: () => readonly Pick<LocalTask, "id" | "name">[];
  readonly paths: () => readonly PathView[];
  readonly loadBalancer: () => string;
  readonly log: Log;
}

/** How long a scrape waits for a busy data plane, before it takes the counts of the last step. */
const SCRAPE_WAIT_MS = 500;

export class NodeTraffic {
  readonly #options: NodeTrafficOptions;
  readonly #ledger = new TrafficLedger(performance.now());
  readonly #drift = new DriftRecord();
  #refusals: readonly RefusalTotal[] = [];
  #reading: Promise<void> | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;
  /** Why the last reading failed, and whether the one before failed too; a sandbox that is just being removed fails once. */
  #failure = { problem: "", hasLasted: false };

  constructor(options: NodeTrafficOptions) {
    this.#options = options;
    options.dataPlane.followResyncs((outcome) => this.#resynced(outcome));
    options.relay.followTraffic((query) => this.#report(query));
  }

  start(): void {
    // Steps end at multiples of the wall clock, so that those of all nodes line up.
    const untilEndMs = TRAFFIC_STEP_MS - (Date.now() % TRAFFIC_STEP_MS);
    const delayMs = untilEndMs < TRAFFIC_STEP_MS / 4 ? untilEndMs + TRAFFIC_STEP_MS : untilEndMs;
    this.#timer = setTimeout(async () => {
      await this.#read();
      this.#ledger.endStep(performance.now(), this.#options.view());
      if (!this.#isStopped) this.start();
    }, delayMs);
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  /** Reads the counters. It answers within half a second, and never fails. */
  async counters(): Promise<NodeCounters> {
    const read = this.#read().then(() => true);
    const wasRead = await within(SCRAPE_WAIT_MS, read);
    const paths = this.#options.paths();
    const nodes = (some: readonly PathView[]) => new Set(some.map(({ nodeId }) => nodeId)).size;
    return {
      isCurrent: wasRead === true && !this.#failure.hasLasted,
      services: this.#ledger.counters(this.#options.view()),
      refusals: this.#refusals,
      driftRepairs: { ...this.#drift.repairs },
      peers: nodes(paths),
      unreachablePeers: nodes(paths.filter(({ state }) => state === "unreachable" || state === "recovering")),
      paths,
    };
  }

  #read(): Promise<void> {
    const { dataPlane, view, log } = this.#options;
    this.#reading ??= dataPlane.count().then(({ backends, problem, refusals }) => {
      this.#reading = undefined;
      this.#refusals = refusals ?? this.#refusals;
      this.#ledger.add(backends, view());
      const hasLasted = problem !== "" && this.#failure.problem !== "";
      if (hasLasted && !this.#failure.hasLasted) {
        const effect = "this affects only the statistics of traffic, and tswarmd keeps trying";
        log(`cannot read the traffic counters of this node: ${problem}; ${effect}`, "warning");
      }
      this.#failure = { problem, hasLasted };
    });
    return this.#reading;
  }

  #resynced({ repairs, problems }: ResyncOutcome): void {
    const { tasks, relay, log } = this.#options;
    const names = new Map(tasks().map(({ id, name }) => [id, name]));
    const nowMs = performance.now();
    this.#drift.refused(problems, (place) => place === INGRESS_SANDBOX || names.has(place), nowMs);
    if (repairs.length === 0) return;
    const text = this.#drift.repaired(repairs, (id) => names.get(id) ?? id, nowMs);
    log(`restored network settings that were missing or changed in the kernel: ${text}`, "warning");
    relay.reportDrift({ text, isRepaired: true, ageMs: 0, sandboxId: "" });
  }

  #report({ requestId, request, limit }: TrafficQuery): Omit<TrafficReport, "broken"> {
    const { view, loadBalancer } = this.#options;
    return {
      ...this.#ledger.report(request ?? { serviceIds: [], history: false, flows: false }, limit, view()),
      requestId,
      loadBalancer: loadBalancer(),
      drift: this.#drift.recent(performance.now()).slice(0, limit),
      problem: this.#failure.hasLasted ? this.#failure.problem : "",
    };
  }
}
