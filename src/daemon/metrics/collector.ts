/** Collects one scrape. All sources are asked at once, and one that does not answer in time is left out and named. */
import { statfs } from "node:fs/promises";
import { hostname } from "node:os";
import { collectDefaultMetrics, Registry } from "prom-client";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { NodeInfoResponse } from "../../api/generated/tswarm/v1/node.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { Timeout } from "../../async/timeout.js";
import { Exposition } from "../../model/metrics/exposition.js";
import { addDataPlane, addDns, addProxy, addRecords } from "./agent-series.js";
import { EngineProbe } from "./engine-probe.js";
import { addCertificates, addDisk, addOtherDisks, addTrackedConnections } from "./host-series.js";
import { LoopDelay, WITHOUT_TIMER } from "./loop-delay.js";
import { addCounts, addStatus, askStore } from "./manager-series.js";
import type { MetricsSources } from "./sources.js";

/** How long a scrape waits for its sources, so that it is answered within 2 s. */
const DEADLINE_MS = 1500;

type Source = "daemon" | "manager" | "store" | "engine" | "state_disk" | "engine_disk";

/** Asks a source, and notes on the page whether it has answered. @returns undefined when it has failed or is late */
type Ask = <Answer>(source: Source, question: () => Promise<Answer | undefined>) => Promise<Answer | undefined>;

export class MetricsCollector {
  /** The metrics of the daemon's own process. */
  readonly #process = new Registry();
  readonly #loopDelay: LoopDelay;
  readonly #sources: MetricsSources;
  /** The questions that are not answered yet. Later scrapes wait for the same answer, so that nothing piles up before a frozen source. */
  readonly #open = new Map<Source, Promise<unknown>>();
  #engine: EngineProbe | undefined;
  /** The collection in progress, which concurrent requests share. */
  #pending: Promise<string> | undefined;

  constructor(sources: MetricsSources) {
    this.#sources = sources;
    collectDefaultMetrics({ register: this.#process, ...WITHOUT_TIMER });
    this.#loopDelay = new LoopDelay(this.#process);
  }

  get contentType(): string {
    return this.#process.contentType;
  }

  text(): Promise<string> {
    this.#pending ??= this.#collect().finally(() => {
      this.#pending = undefined;
    });
    return this.#pending;
  }

  close(): void {
    this.#loopDelay.stop();
    this.#engine?.close();
  }

  async #collect(): Promise<string> {
    const page = new Exposition();
    const deadline = new Timeout(DEADLINE_MS);
    const late = deadline.expired.then(() => undefined);
    const ask: Ask = async (source, question) => {
      const answer = await Promise.race([this.#answer(source, question), late]);
      page.add("tswarm_scrape_source_up", answer !== undefined, { source });
      return answer;
    };
    try {
      const info = await ask("daemon", () => this.#sources.info());
      this.#loopDelay.publish();
      const [ofManager = "", ofProcess] = await Promise.all([
        info && this.#addManager(page, info, ask),
        this.#process.metrics(),
        info && this.#addHost(page, info, ask),
        this.#addAgent(page),
      ]);
      return page.text + ofManager + ofProcess;
    } finally {
      deadline.cancel();
    }
  }

  #answer<Answer>(source: Source, question: () => Promise<Answer | undefined>): Promise<Answer | undefined> {
    const answer = getOrAdd(this.#open, source, () =>
      question()
        // The daemon's log already says why a manager, an engine or a disk fails.
        .catch(() => undefined)
        .finally(() => this.#open.delete(source)),
    );
    return answer as Promise<Answer | undefined>;
  }

  /** @returns the metrics that the manager has written itself */
  async #addManager(page: Exposition, { role, nodeId }: NodeInfoResponse, ask: Ask): Promise<string> {
    const isManager = role === NodeRole.MANAGER && nodeId !== "";
    page.add("swarm_node_manager", isManager);
    if (!isManager) {
      page.add("swarm_manager_leader", false);
      return "";
    }
    const { manager } = this.#sources;
    const status = await ask("manager", () => manager.status());
    addStatus(page, status);
    const report = status && (await ask("store", () => askStore(manager)));
    addCounts(page, report?.counts ?? []);
    return report?.text ?? "";
  }

  async #addHost(page: Exposition, info: NodeInfoResponse, ask: Ask): Promise<void> {
    const { nodeId, clusterId, version, stateDir, engineSocket } = info;
    if (nodeId !== "") page.add("swarm_node_info", 1, { swarm_id: clusterId, node_id: nodeId });
    page.add("tswarm_daemon_info", 1, { node: info.hostname || hostname(), node_id: nodeId, version });
    const certificates = this.#sources.certificates?.();
    if (certificates) addCertificates(page, certificates);
    addTrackedConnections(page);
    if (engineSocket && engineSocket !== "off") this.#engine ??= new EngineProbe(engineSocket);
    const engine = this.#engine;
    const disk = async (directory: "state" | "engine", path: string | undefined) => {
      const stats = path && (await ask(`${directory}_disk`, () => statfs(path)));
      if (stats) addDisk(page, directory, stats);
    };
    // The engine's disk does not wait for the engine, which may hang because that disk is full.
    await Promise.all([
      engine && ask("engine", () => engine.ask()),
      disk("state", stateDir),
      disk("engine", engine?.dataRoot),
    ]);
  }

  async #addAgent(page: Exposition): Promise<void> {
    const agent = this.#sources.agent?.();
    if (!agent) return;
    addOtherDisks(page, agent.host?.disks.fileSystems ?? []);
    addDns(page, agent.dnsStats);
    const proxy = agent.proxy?.metrics;
    if (proxy) addProxy(page, proxy);
    if (proxy && agent.proxy?.recorder) addRecords(page, agent.proxy.recorder.totals);
    // The agent limits its own wait for the data plane's thread, and then gives the last counts.
    const counters = await agent.traffic.counters();
    page.add("tswarm_scrape_source_up", counters.isCurrent, { source: "data_plane" });
    addDataPlane(page, counters);
  }
}
