/**
 * The ingress proxy of a node: it brings HAProxy to the leader's newest config and to the rows of the ingress network, and reports to the leader.
 * On a node without a proxy it has no timer and reads no row.
 */

import { isDeepStrictEqual } from "node:util";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type ProxyReport, ProxyUpdate, type RequestCounts } from "../../api/generated/tswarm/v1/ingress.js";
import { type BackoffRange, exponentialBackoffMs } from "../../async/exponential-backoff.js";
import { Timeout } from "../../async/timeout.js";
import type { Log } from "../../log/log.js";
import { logLine } from "../../log/log-line.js";
import { PROXY_PORTS } from "../../model/ingress/proxy-ports.js";
import { ingressAttachment } from "../../model/network/ingress-attachment.js";
import type { Endpoint, EndpointDirectory } from "../cluster-view.js";
import { WriteCoalescer } from "../concurrency.js";
import type { NetworkFacts } from "../network/network-facts.js";
import { serviceKey } from "../network/rows/row-table.js";
import type { RowContext } from "../network/wanted/usable-rows.js";
import type { DeadHosts } from "./dead-hosts.js";
import { keepingRoutes } from "./kept-routes.js";
import { ProxyFeed, type ReceivedConfig } from "./proxy-feed.js";
import type { ProxyRunner } from "./proxy-runner.js";
import { proxyServers, servicesBetweenTasks } from "./proxy-servers.js";
import type { ProxySettings, ProxyTasks, ProxyWanted } from "./wanted.js";

export interface NodeProxyOptions {
  readonly node: Omit<RowContext, "network">;
  readonly runner: Pick<ProxyRunner, keyof ProxyRunner>;
  readonly directory: Pick<EndpointDirectory, "view" | "onChange">;
  /** Returns the ingress network; undefined while the node is on none. */
  readonly ingress: () => NetworkFacts | undefined;
  /** Resolves when the kernel has all rows of the view. */
  readonly flushed: () => Promise<void>;
  /** Returns the TCP ports that services and containers publish on this node. */
  readonly publishedPorts: () => readonly number[];
  readonly deadHosts?: Pick<DeadHosts, "look"> | undefined;
  readonly report: (report: ProxyReport) => void;
  readonly log: Log;
  /** How long an acknowledgement waits for HAProxy. */
  readonly stallMs?: number | undefined;
}

export interface ProxyState {
  /** Whether HAProxy has the ports. */
  readonly isRunning: boolean;
  /** Whether it also answers. */
  readonly isUp: boolean;
  /** Whether it serves the newest config that the node has got. */
  readonly isCurrent: boolean;
  /** What is wrong, with what to do about it; empty when nothing is. */
  readonly problem: string;
  /** The port that another program has, if that is the problem, and otherwise 0. */
  readonly busyPort?: number;
  readonly version: string;
}

export interface ProxyMetrics extends ProxyState {
  /** The counts by service name. They are up to five seconds old. */
  readonly services: ReadonlyMap<string, RequestCounts & { readonly unanswered?: number }>;
}

/** How often the proxy is looked at. It bounds the time until a crash is noticed, and a look reads a few files of /proc and /run. */
const LOOK_MS = 250;
const RETRY: BackoffRange = { firstMs: 100, maxMs: 4000 };
/** After this long without a failure, the backoff begins anew. */
const HEALTHY_MS = 30_000;
/**
 * After this long HAProxy counts as stalled, and rows are acknowledged without it. A proxy that is merely slow, on a busy host or in a reload, must
 * not confirm a drain that it has not applied, so this is well above the 5 s that a drain waits for all nodes.
 */
const STALL_MS = 15_000;
/** How long an agent that stops waits for the round that is under way. */
const STOP_LIMIT_MS = 3000;
const NO_INGRESS =
  'the node is on no ingress network; to create the network, run "tsctl network create --driver overlay --ingress ingress"';

export class NodeProxy {
  readonly #options: NodeProxyOptions;
  readonly #rounds = new WriteCoalescer(() => this.#round());
  #feed = new ProxyFeed();
  /** The newest config as the leader has sent it, and the ids of the services whose routes stay as they are. */
  #sent: ReceivedConfig | undefined;
  #kept: ReadonlySet<string> = new Set();
  /** The newest config of the present link, and the newest one that is served. */
  #received: ReceivedConfig | undefined;
  #served: ReceivedConfig | undefined;
  /** What the proxy is to serve: "adopt" until it is read from an earlier agent's files, and "unknown" where they do not say. */
  #settings: ProxySettings | "off" | "adopt" | "unknown" = "off";
  #tasks: ProxyTasks = { servers: new Map(), betweenTasks: new Set() };
  /** The rows of routed tasks that this node cannot reach. */
  #unreachable: readonly Endpoint[] = [];
  #hasNewRows = true;
  /** What the last round has tried to apply. */
  #tried: { readonly settings: ProxySettings; readonly tasks: ProxyTasks; readonly wanted: ProxyWanted } | undefined;
  /** The tasks that no acknowledgement has to wait for. */
  #settled: ProxyTasks | undefined;
  /** Whether HAProxy has missed the limit of an acknowledgement, and has not caught up since. */
  #isStalled = false;
  #lacksIngress = false;
  /** Undefined until a manager has described the node. */
  #isDrained: boolean | undefined;
  #problem = "";
  #busyPort = 0;
  #failures = { count: 0, lastMs: 0, retryMs: 0 };
  #lastReport: ProxyReport | undefined;
  #lastSuspects: readonly string[] | undefined;
  #stopWatching: (() => void) | undefined;
  #isStopped = false;

  constructor(options: NodeProxyOptions) {
    this.#options = options;
  }

  /** Undefined on a node that is not chosen to run the proxy. */
  get state(): ProxyState | undefined {
    if (this.#settings === "off") return undefined;
    const { isRunning, isAnswering, version } = this.#options.runner;
    const isUp = isRunning && isAnswering;
    const isCurrent = isUp && this.#problem === "" && this.#tried?.settings === this.#settings;
    return { isRunning, isUp, isCurrent, problem: this.#problem, busyPort: this.#busyPort, version };
  }

  get metrics(): ProxyMetrics | undefined {
    const { state } = this;
    if (!state) return undefined;
    const { runner, directory, ingress } = this.#options;
    const named = [...runner.counts].flatMap(([serviceId, counts]) => {
      const row = directory.view().services.get(serviceKey({ serviceId, networkId: ingress()?.id ?? "" }));
      const unanswered = runner.outcomes.get(serviceId)?.unanswered ?? 0;
      return row ? [[row.name, { ...counts, unanswered }] as const] : [];
    });
    return { ...state, services: new Map(named) };
  }

  /** Adopts the proxy of an earlier agent. The rows of that agent must have been restored. */
  start(): void {
    if (!this.#options.runner.hasFiles) return;
    this.#settings = this.#options.runner.isEnding ? "off" : "adopt";
    this.#watch();
  }

  /** HAProxy runs on. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#unwatch();
    this.#options.runner.close();
    await isLate(this.#rounds.request(), STOP_LIMIT_MS);
  }

  onNode(node: Node): void {
    this.#isDrained = node.spec?.availability === NodeSpec_Availability.DRAIN;
    this.#lacksIngress = !ingressAttachment(node);
  }

  /** Must be called when a link begins, since revisions and certificates belong to one link. */
  linkUp(): void {
    this.#feed = new ProxyFeed();
    this.#sent = undefined;
    this.#received = undefined;
    this.#served = undefined;
    this.#lastReport = undefined;
  }

  received(update: ProxyUpdate): void {
    const config = this.#feed.take(update);
    if (!config || this.#isStopped) return;
    this.#sent = config;
    this.#take(config);
  }

  /** Keeps the routes of services that are held after a recovery. */
  keep(serviceIds: ReadonlySet<string>): void {
    this.#kept = serviceIds;
    if (this.#sent && !this.#isStopped) this.#take(this.#sent);
  }

  #take(sent: ReceivedConfig): void {
    const served = this.#settings;
    const keeps = this.#kept.size > 0 && sent.settings && typeof served !== "string";
    const config = keeps ? { ...sent, settings: keepingRoutes(sent.settings!, served, this.#kept) } : sent;
    this.#received = config;
    this.#settings = config.settings ?? "off";
    this.#failures.retryMs = 0;
    this.#watch();
  }

  /** Ends the proxy of a node that the cluster has removed, to which no leader sends anything any more. */
  dismiss(): void {
    if (this.#settings !== "off") this.received(ProxyUpdate.fromPartial({ config: { isEnabled: false } }));
  }

  /** Resolves when HAProxy sends new requests only to the tasks that are active in the view, when it cannot be made to, or at a time limit. */
  async caughtUp(): Promise<void> {
    if (this.#settings === "off" || this.#currentTasks() === this.#settled) return;
    const round = this.#rounds.request();
    // Several acknowledgements may reach the limit, of which the first says so.
    if (this.#isStalled || !(await isLate(round, this.#options.stallMs ?? STALL_MS)) || this.#isStalled) return;
    this.#isStalled = true;
    this.#options.log(
      "the HTTPS proxy is slow to apply changes; the proxy may still send requests to a task that is stopping, and these requests may fail",
      "warning",
    );
  }

  #watch(): void {
    void this.#rounds.request();
    if (this.#stopWatching) return;
    this.#hasNewRows = true;
    const timer = setInterval(() => void this.#rounds.request(), LOOK_MS);
    const unsubscribe = this.#options.directory.onChange(() => {
      this.#hasNewRows = true;
    });
    this.#stopWatching = () => {
      clearInterval(timer);
      unsubscribe();
    };
  }

  #unwatch(): void {
    this.#stopWatching?.();
    this.#stopWatching = undefined;
  }

  /** Returns the same object for as long as the tasks are the same. */
  #currentTasks(): ProxyTasks {
    if (!this.#hasNewRows) return this.#tasks;
    const { directory, ingress, node } = this.#options;
    const rows = [...directory.view().endpoints.values()];
    const network = ingress();
    const servers = proxyServers(rows, network, node, directory.view().services);
    const tasks = { servers, betweenTasks: servicesBetweenTasks(directory.view().services.values()) };
    this.#unreachable = rows.filter((row) => row.isUnreachable && row.http && row.networkId === network?.id);
    if (!isDeepStrictEqual(tasks, this.#tasks)) this.#tasks = tasks;
    this.#hasNewRows = false;
    return this.#tasks;
  }

  /** Never throws. */
  async #round(): Promise<void> {
    if (this.#isStopped) return;
    const tasks = this.#settings === "off" ? this.#tasks : this.#currentTasks();
    const feed = this.#feed;
    const received = this.#received;
    try {
      if (this.#isDue(tasks)) {
        await this.#converge(tasks);
        if (feed === this.#feed) this.#served = received;
        this.#setProblem(this.#options.runner.refusals[0] ?? "");
      }
    } catch (error) {
      if (this.#isStopped) return;
      this.#failed(error as Error);
    }
    this.#settled = tasks;
    // After the round, so that HAProxy does not try those tasks again.
    if (this.#settings !== "off") this.#options.deadHosts?.look(this.#unreachable);
    this.#report();
  }

  /** A running HAProxy has to follow the rows even during a backoff. */
  #isDue(tasks: ProxyTasks): boolean {
    return performance.now() >= this.#failures.retryMs || (tasks !== this.#settled && this.#options.runner.isRunning);
  }

  async #converge(tasks: ProxyTasks): Promise<void> {
    const { runner, flushed } = this.#options;
    if (this.#settings === "adopt") await this.#adopt();
    const settings = this.#settings;
    if (settings === "off") return this.#end();
    if (typeof settings === "string") return;
    const isDrained = this.#isDrained ?? this.#tried?.wanted.isDrained ?? settings.isDrained;
    const { isStopping } = runner;
    if (
      this.#tried?.settings !== settings ||
      this.#tried.tasks !== tasks ||
      this.#tried.wanted.isDrained !== isDrained ||
      this.#tried.wanted.isStopping !== isStopping
    ) {
      // HAProxy must not be given a server that the kernel cannot reach yet.
      if (this.#tried?.tasks !== tasks) await flushed();
      this.#tried = { settings, tasks, wanted: { ...settings, ...tasks, isDrained, isStopping } };
    }
    const obstacle = this.#obstacle();
    if (obstacle === undefined || runner.isRunning) await runner.serve(this.#tried.wanted);
    this.#isStalled = false;
    if (obstacle !== undefined) throw new Error(obstacle);
  }

  async #adopt(): Promise<void> {
    const last = await this.#options.runner.lastSettings();
    // The leader may have been faster.
    if (this.#settings === "adopt") this.#settings = last ?? "unknown";
  }

  async #end(): Promise<void> {
    this.#tried = undefined;
    await this.#options.runner.remove();
    if (this.#settings === "off") this.#unwatch();
  }

  /** Returns why requests would not get from a client to a task. */
  #obstacle(): string | undefined {
    const { ingress, publishedPorts } = this.#options;
    if (this.#lacksIngress || !ingress()) return NO_INGRESS;
    const published = publishedPorts();
    const port = PROXY_PORTS.find((one) => published.includes(one));
    return (
      port &&
      `port ${port} is published by a service or a container; the HTTPS proxy needs this port, so stop publishing it, or publish another port instead`
    );
  }

  #failed({ message, busyPort }: Error & { busyPort?: number }): void {
    const nowMs = performance.now();
    const count = nowMs - this.#failures.lastMs > HEALTHY_MS ? 0 : this.#failures.count;
    this.#failures = { count: count + 1, lastMs: nowMs, retryMs: nowMs + exponentialBackoffMs(RETRY, count) };
    if (!this.#options.runner.isRunning) this.#served = undefined;
    this.#setProblem(message, busyPort);
  }

  #setProblem(text: string, busyPort = 0): void {
    const problem = logLine(text);
    if (problem !== "" && problem !== this.#problem) this.#options.log(`HTTPS proxy: ${problem}`, "warning");
    this.#problem = problem;
    this.#busyPort = busyPort;
  }

  #report(): void {
    if (!this.#received) return;
    const { version, counts, outcomes, records, suspects } = this.#options.runner;
    const services = [...counts].map(([serviceId, one]) => ({
      serviceId,
      counts: one,
      outcomes: outcomes.get(serviceId),
    }));
    const report = { revision: this.#served?.revision ?? 0, problem: this.#problem, version, services, records };
    const hasSuspects = suspects?.length && suspects !== this.#lastSuspects;
    if (!hasSuspects && isDeepStrictEqual(report, this.#lastReport)) return;
    this.#lastReport = report;
    this.#lastSuspects = suspects;
    this.#options.report(hasSuspects ? { ...report, suspects: { taskIds: suspects } } : report);
  }
}

/** Waits for a round. @returns whether the time limit came first */
async function isLate(round: Promise<void>, limitMs: number): Promise<boolean> {
  const limit = new Timeout(limitMs);
  return Promise.race([round.then(() => false), limit.expired.then(() => true)]).finally(() => limit.cancel());
}
