/** The main thread's client of the data plane: it sends changes, and each promise resolves when the kernel has them. */

import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type {
  ObservedItem,
  ObserveRequest,
  ObserveResult,
  RefusalHistory,
} from "../../../api/generated/tswarm/v1/link.js";
import type { JudgedPorts, RelayedPort } from "../../../firewall/relay-closures.js";
import { bundlePath } from "../../../host/installation.js";
import type { Log } from "../../../log/log.js";
import { stackOf } from "../../../log/stack-trace.js";
import type { NamedAddresses, RefusedName } from "../../dns/listed-names.js";
import type {
  CountedTraffic,
  DataPlaneChange,
  DataPlaneFacts,
  DataPlaneOptions,
  DataPlaneProblem,
  DriverTrial,
  Forwarding,
  FromDataPlane,
  LoadBalancerSetting,
  MeshPort,
  PortBackend,
  RecentRefusal,
  ResyncOutcome,
  ToDataPlane,
} from "./data-plane-protocol.js";

interface Waiter<T> {
  readonly resolve: (value: T) => void;
  readonly reject: (error: Error) => void;
}

/** How long a thread that is told to stop may go on with its pass. */
const STOP_TIMEOUT_MS = 1000;

const NOTHING_COUNTED: CountedTraffic = { backends: [], problem: "" };

/** Tries a load balancer in a temporary namespace, as a data plane would. @returns why it does not work on this host; undefined when it does */
export async function tryLoadBalancer(driver: DriverTrial["driver"]): Promise<string | undefined> {
  const workerData: DriverTrial = { driver };
  const worker = new Worker(bundlePath("data-plane"), { workerData, trackUnmanagedFds: false });
  const [message] = (await once(worker, "message").finally(() => worker.terminate())) as [FromDataPlane];
  if (message.kind === "failed") throw new Error(message.error);
  return message.kind === "tried" ? message.refusal : undefined;
}

export class DataPlaneClient {
  readonly #worker: Worker;
  readonly #exit: Promise<unknown>;
  readonly #changes = new Map<number, Waiter<readonly DataPlaneProblem[]>>();
  readonly #observations = new Map<number, Waiter<ObserveResult>>();
  readonly #observedItems = new Map<number, (readonly ObservedItem[])[]>();
  readonly #readings = new Map<number, Waiter<readonly RecentRefusal[]>>();
  readonly #histories = new Map<number, Waiter<RefusalHistory>>();
  readonly #allowances = new Map<number, Waiter<readonly DataPlaneProblem[]>>();
  readonly #backends = new Map<number, Waiter<readonly PortBackend[]>>();
  readonly #relayed = new Map<number, Waiter<void>>();
  #onClosures: ((judged: JudgedPorts) => void) | undefined;
  /** Those that wait for a choice of a load balancer to take effect, the oldest first. */
  readonly #switches: ((facts: DataPlaneFacts | undefined) => void)[] = [];
  readonly #counts: ((traffic: CountedTraffic) => void)[] = [];
  readonly #log: Log;
  #sequence = 0;
  #done = 0;
  #ready: Waiter<DataPlaneFacts> | undefined;
  #networkKey = 0;
  #onNetworkKey: (lamportTime: number) => void = () => {};
  #onResync: (outcome: ResyncOutcome) => void = () => {};
  #forwarding: Forwarding = {};
  #closed: Error | undefined;

  private constructor(options: DataPlaneOptions, log: Log) {
    this.#log = log;
    this.#worker = new Worker(bundlePath("data-plane"), {
      workerData: { ...options, isDebug: log.debug !== undefined } satisfies DataPlaneOptions,
      // Sockets are opened through libc and closed by Node.js, which must not track them.
      trackUnmanagedFds: false,
      // V8 uses short calls to its built-in functions only where the limit is 2 GiB or more, and code that is not
      // optimized runs a fifth faster with them.
      resourceLimits: { maxOldGenerationSizeMb: 2048 },
    });
    this.#exit = new Promise((resolve) => this.#worker.once("exit", resolve));
    this.#worker.on("message", (message: FromDataPlane) => this.#received(message));
    this.#worker.on("error", (error: Error) => {
      log(`the data plane thread failed: ${stackOf(error)}`, "err");
      this.#fail(error);
    });
    this.#worker.on("exit", (code) => this.#fail(new Error(`the data plane exited with status ${code}`)));
  }

  /** Starts the data plane's Worker. @throws Error with one clear line when the kernel lacks what a node needs */
  static async start(
    options: DataPlaneOptions,
    log: Log,
    onFailure: (error: Error) => void,
  ): Promise<{ readonly client: DataPlaneClient; readonly facts: DataPlaneFacts }> {
    const client = new DataPlaneClient(options, log);
    const facts = await new Promise<DataPlaneFacts>((resolve, reject) => {
      client.#ready = { resolve, reject };
    });
    client.#ready = { resolve: () => {}, reject: onFailure };
    return { client, facts };
  }

  /** Sends a change to the data plane. @returns what the kernel refused, once all changes up to this one are applied */
  change(change: DataPlaneChange): Promise<readonly DataPlaneProblem[]> {
    const sequence = ++this.#sequence;
    return this.#ask(this.#changes, sequence, { kind: "change", sequence, change });
  }

  /** Resolves once all changes that were sent until now are applied. */
  async flushed(): Promise<void> {
    await this.change({ kind: "networks", networks: [] });
  }

  /**
   * Calls `listener` with the newest key of encrypted networks with which the kernel receives, now and whenever there is another one.
   */
  followNetworkKey(listener: (lamportTime: number) => void): void {
    this.#onNetworkKey = listener;
    if (this.#networkKey !== 0) listener(this.#networkKey);
  }

  /** Moves all sandboxes to the driver that the cluster has chosen. @returns the facts afterwards; undefined when the data plane has ended */
  followLoadBalancer(choice: LoadBalancerSetting): Promise<DataPlaneFacts | undefined> {
    if (this.#closed) return Promise.resolve(undefined);
    this.#worker.postMessage({ kind: "load-balancer", choice } satisfies ToDataPlane);
    return new Promise((resolve) => this.#switches.push(resolve));
  }

  /** Returns the traffic since the last call; none when the data plane has ended. */
  count(): Promise<CountedTraffic> {
    if (this.#closed) return Promise.resolve(NOTHING_COUNTED);
    this.#worker.postMessage({ kind: "count" } satisfies ToDataPlane);
    return new Promise((resolve) => this.#counts.push(resolve));
  }

  /** Calls `listener` when a resync has repaired something or was refused, and after the first that is not refused any more. */
  followResyncs(listener: (outcome: ResyncOutcome) => void): void {
    this.#onResync = listener;
  }

  get forwarding(): Forwarding {
    return this.#forwarding;
  }

  async observe(request: ObserveRequest): Promise<ObserveResult> {
    const sequence = ++this.#sequence;
    const found: (readonly ObservedItem[])[] = [];
    this.#observedItems.set(sequence, found);
    try {
      const result = await this.#ask(this.#observations, sequence, { kind: "observe", sequence, request });
      return { ...result, items: found.flat() };
    } finally {
      this.#observedItems.delete(sequence);
    }
  }

  /** Returns what the allow lists of a service have refused in the last seconds. */
  recentRefusals(serviceId: string): Promise<readonly RecentRefusal[]> {
    const sequence = ++this.#sequence;
    return this.#ask(this.#readings, sequence, { kind: "refusals", sequence, serviceId });
  }

  /** Returns the destinations that the allow lists of some services have refused in the last hour. */
  refusedDestinations(serviceIds: readonly string[]): Promise<RefusalHistory> {
    const sequence = ++this.#sequence;
    return this.#ask(this.#histories, sequence, { kind: "refused-destinations", sequence, serviceIds });
  }

  /** Resolves once the addresses are allowed. @returns what has failed, one line each */
  async allowAddresses(named: NamedAddresses): Promise<readonly string[]> {
    const sequence = ++this.#sequence;
    const problems = await this.#ask(this.#allowances, sequence, { kind: "allow", sequence, named });
    return problems.map(({ place, text }) => `${place}: ${text}`);
  }

  noteRefusedNames(refused: readonly RefusedName[]): void {
    if (!this.#closed) this.#worker.postMessage({ kind: "refused-names", refused } satisfies ToDataPlane);
  }

  backendsOf(port: MeshPort): Promise<readonly PortBackend[]> {
    const sequence = ++this.#sequence;
    return this.#ask(this.#backends, sequence, { kind: "backends", sequence, port });
  }

  /** Tells `listener` which of the ports the host's rules close: before this resolves, and after each change. */
  watchRelayed(ports: readonly RelayedPort[], listener: (judged: JudgedPorts) => void): Promise<void> {
    const sequence = ++this.#sequence;
    this.#onClosures = listener;
    return this.#ask(this.#relayed, sequence, { kind: "relayed", sequence, ports });
  }

  /** Removes every kernel object of this node. Later changes have no effect: only {@link stop} may be called after this. */
  async teardown(): Promise<void> {
    const sequence = ++this.#sequence;
    await this.#ask(this.#changes, sequence, { kind: "teardown", sequence });
  }

  /** Ends the Worker; the kernel state stays as it is. */
  async stop(): Promise<void> {
    this.#closed ??= new Error("tswarmd is shutting down its networking");
    // What the thread keeps open would stay open if it were terminated.
    this.#worker.postMessage({ kind: "stop" } satisfies ToDataPlane);
    const timer = setTimeout(() => void this.#worker.terminate(), STOP_TIMEOUT_MS);
    await this.#exit;
    clearTimeout(timer);
  }

  #ask<T>(waiters: Map<number, Waiter<T>>, sequence: number, message: ToDataPlane): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#closed) {
        reject(this.#closed);
        return;
      }
      waiters.set(sequence, { resolve, reject });
      this.#worker.postMessage(message);
    });
  }

  #received(message: FromDataPlane): void {
    switch (message.kind) {
      case "ready":
        this.#ready?.resolve(message.facts);
        return;
      case "switched":
        this.#switches.shift()?.(message.facts);
        return;
      case "failed":
        this.#fail(new Error(message.error));
        return;
      case "log":
        this.#log(message.line, "warning");
        return;
      case "debug":
        this.#log.debug?.(`data plane: ${message.line}`);
        return;
      case "network-key":
        this.#networkKey = message.lamportTime;
        this.#onNetworkKey(message.lamportTime);
        return;
      case "counted":
        this.#counts.shift()?.(message.traffic);
        return;
      case "forwarding":
        this.#forwarding = message.forwarding;
        return;
      case "resynced":
        this.#onResync(message.outcome);
        return;
      case "observed-items":
        this.#observedItems.get(message.sequence)?.push(message.items);
        return;
      case "observed":
        this.#observations.get(message.sequence)?.resolve(message.result);
        this.#observations.delete(message.sequence);
        return;
      case "refused":
        this.#readings.get(message.sequence)?.resolve(message.refusals);
        this.#readings.delete(message.sequence);
        return;
      case "remembered":
        this.#histories.get(message.sequence)?.resolve(message.history);
        this.#histories.delete(message.sequence);
        return;
      case "allowed":
        this.#allowances.get(message.sequence)?.resolve(message.problems);
        this.#allowances.delete(message.sequence);
        return;
      case "balanced":
        this.#backends.get(message.sequence)?.resolve(message.backends);
        this.#backends.delete(message.sequence);
        return;
      case "relay-closures":
        this.#onClosures?.(message.judged);
        this.#relayed.get(message.sequence)?.resolve();
        this.#relayed.delete(message.sequence);
        return;
      case "done":
        for (let sequence = this.#done + 1; sequence <= message.sequence; sequence++) {
          this.#changes.get(sequence)?.resolve(message.problems);
          this.#changes.delete(sequence);
        }
        this.#done = message.sequence;
    }
  }

  #fail(error: Error): void {
    for (const resolve of this.#switches.splice(0)) resolve(undefined);
    for (const resolve of this.#counts.splice(0)) resolve(NOTHING_COUNTED);
    if (this.#closed) return;
    this.#closed = error;
    const all = [
      this.#changes,
      this.#observations,
      this.#readings,
      this.#histories,
      this.#allowances,
      this.#backends,
      this.#relayed,
    ];
    for (const waiters of all) {
      for (const waiter of waiters.values()) waiter.reject(error);
      waiters.clear();
    }
    this.#ready?.reject(error);
  }
}
