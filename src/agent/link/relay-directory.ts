/** Implements EndpointDirectory with the manager's relay: a shell around {@link AgentRelayMachine}. */
import type { ProxyReport, ProxyUpdate } from "../../api/generated/tswarm/v1/ingress.js";
import type {
  AgentMessage,
  DockerNodes_Node,
  Drift,
  ManagerMessage,
  ObserveRequest,
  ObserveResult,
  PathReport,
  RowUpdate,
  TrafficQuery,
  TrafficReport,
} from "../../api/generated/tswarm/v1/link.js";
import type { ClusterView, Endpoint, EndpointDirectory } from "../cluster-view.js";
import { AgentRelayMachine, type AgentRelayOutput, type RelayIdentity } from "./agent-relay-machine.js";

/** An open link to a manager, as the directory uses it. */
export interface RelayLink {
  send(message: AgentMessage): void;
}

/** The node's ingress proxy, as the link uses it. */
export interface LinkedProxy {
  linkUp(): void;
  received(update: ProxyUpdate): void;
}

type TrafficSource = (query: TrafficQuery) => Omit<TrafficReport, "broken">;

interface Publication {
  readonly revision: number;
  readonly done: (outcome: "applied" | "deadline") => void;
}

export class RelayDirectory implements EndpointDirectory {
  readonly #machine: AgentRelayMachine;
  readonly #observe: (request: ObserveRequest) => Promise<ObserveResult>;
  readonly #listeners = new Set<(update: RowUpdate) => void>();
  /** The publications that wait until every node has applied them, by endpoint id. */
  readonly #publications = new Map<string, Set<Publication>>();
  readonly #standingListeners: (() => void)[] = [];
  #link: RelayLink | undefined;
  #appliedRevision = 0;
  #pathReport: (() => PathReport) | undefined;
  #trafficReport: TrafficSource | undefined;
  #proxy: LinkedProxy | undefined;
  #onSuspect: (taskId: string) => void = () => {};
  /** The last repair that no leader could be told of. */
  #unsentDrift: Drift | undefined;

  constructor(identity: RelayIdentity, observe: (request: ObserveRequest) => Promise<ObserveResult>) {
    this.#machine = new AgentRelayMachine(identity);
    this.#observe = observe;
  }

  get linked(): boolean {
    return this.#machine.linked;
  }

  /** Whether the present link has delivered all rows. */
  get isComplete(): boolean {
    return this.#machine.isComplete;
  }

  /** Docker's nodes as a leader has named them last; undefined when there are some, and no leader has named them since. */
  get dockerNodes(): readonly DockerNodes_Node[] | undefined {
    return this.#machine.dockerNodes;
  }

  /** Records that the cluster has nodes of Docker, which was not learned from a leader. */
  metDocker(): void {
    this.#machine.metDocker();
    this.#notifyStanding();
  }

  /** Calls `listener` when {@link isComplete} or {@link dockerNodes} may have changed without an update of rows. */
  onStanding(listener: () => void): void {
    this.#standingListeners.push(listener);
  }

  restore(snapshot: RowUpdate): void {
    this.#notify(this.#machine.restore(snapshot));
  }

  /** Returns the known rows, to be kept over a restart. The node's own are left out when they are restored. */
  snapshot(): RowUpdate {
    return this.#machine.rows.snapshot();
  }

  linkUp(link: RelayLink): void {
    this.#link = link;
    this.#appliedRevision = 0;
    this.#proxy?.linkUp();
    this.#perform(this.#machine.linkUp());
    this.reportPaths();
  }

  linkDown(): void {
    this.#link = undefined;
    this.#machine.linkDown();
    this.#notifyStanding();
  }

  received(message: ManagerMessage): void {
    this.#perform(this.#machine.received(message));
    if (message.message?.$case === "dockerNodes") this.#notifyStanding();
    if (message.message?.$case === "traffic") this.#reportTraffic(message.message.value);
    if (message.message?.$case === "proxy") this.#proxy?.received(message.message.value);
    if (message.message?.$case === "suspects") message.message.value.taskIds.forEach(this.#onSuspect);
    if (this.#unsentDrift) this.reportDrift(this.#unsentDrift);
  }

  subscribe(networkIds: ReadonlySet<string>): void {
    this.#perform(this.#machine.subscribe(networkIds));
  }

  /** Keeps the rows of services that are held after a recovery. */
  keep(serviceIds: ReadonlySet<string>): void {
    this.#perform(this.#machine.keep(serviceIds));
  }

  publish(endpoint: Endpoint, deadlineMs: number): Promise<"applied" | "deadline"> {
    const { id, revision } = endpoint;
    return new Promise((resolve) => {
      const waiting = this.#publications.get(id) ?? new Set();
      const done = (outcome: "applied" | "deadline") => {
        clearTimeout(timer);
        waiting.delete(publication);
        if (waiting.size === 0 && this.#publications.get(id) === waiting) this.#publications.delete(id);
        resolve(outcome);
      };
      const publication: Publication = { revision, done };
      const timer = setTimeout(done, deadlineMs, "deadline");
      this.#publications.set(id, waiting.add(publication));
      this.#perform(this.#machine.publish(endpoint));
    });
  }

  withdraw(endpointId: string): void {
    this.#endWaits(this.#publications.get(endpointId));
    this.#perform(this.#machine.withdraw([endpointId]));
  }

  view(): ClusterView {
    return this.#machine.rows;
  }

  onChange(listener: (update: RowUpdate) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  applied(revision: number): void {
    // A higher revision is a late one of the link before, and would keep those of this link from being reported.
    if (revision <= this.#appliedRevision || revision > this.#machine.rows.revision) return;
    this.#appliedRevision = revision;
    this.#perform(this.#machine.applied(revision));
  }

  /** Sets the source of the reports on this node's tunnels, one of which begins every link. */
  followPaths(report: () => PathReport): void {
    this.#pathReport = report;
  }

  /** Tells the leader which tunnels are broken, if there is a link. */
  reportPaths(): void {
    if (this.#pathReport) this.#link?.send({ message: { $case: "paths", value: this.#pathReport() } });
  }

  /** Sets the source of the answers to the leader's questions about traffic. */
  followTraffic(report: TrafficSource): void {
    this.#trafficReport = report;
  }

  /** Sets the receiver of the leader's routes and certificates. */
  followProxy(proxy: LinkedProxy): void {
    this.#proxy = proxy;
  }

  /** Sets who is told of this node's tasks whose visitors' requests fail. */
  followSuspects(onSuspect: (taskId: string) => void): void {
    this.#onSuspect = onSuspect;
  }

  /** Tells the leader what the proxy serves, if there is a link. */
  reportProxy(report: ProxyReport): void {
    this.#link?.send({ message: { $case: "proxy", value: report } });
  }

  /** Tells the leader of a repair, now or once there is a leader. */
  reportDrift(drift: Drift): void {
    this.#unsentDrift = this.isComplete ? undefined : drift;
    if (this.isComplete) this.#link?.send({ message: { $case: "drift", value: drift } });
  }

  /** Ends every wait for acknowledgements. */
  close(): void {
    for (const waiting of [...this.#publications.values()]) this.#endWaits(waiting);
    this.#listeners.clear();
    this.#link = undefined;
  }

  #perform(output: AgentRelayOutput): void {
    for (const message of output.send) this.#link?.send(message);
    for (const update of output.updates) this.#notify(update);
    for (const row of output.acknowledged) {
      for (const { revision, done } of [...(this.#publications.get(row.id) ?? [])]) {
        if (row.revision >= revision) done("applied");
      }
    }
    if (output.observe) this.#answer(output.observe);
  }

  #endWaits(publications: Iterable<Publication> = []): void {
    for (const { done } of [...publications]) done("deadline");
  }

  #notify(update: RowUpdate): void {
    for (const listener of this.#listeners) listener(update);
  }

  #notifyStanding(): void {
    for (const listener of this.#standingListeners) listener();
  }

  #reportTraffic(query: TrafficQuery): void {
    if (!this.#trafficReport) return;
    const broken = this.#pathReport?.().broken.slice(0, query.limit) ?? [];
    this.#link?.send({ message: { $case: "traffic", value: { ...this.#trafficReport(query), broken } } });
  }

  #answer(request: ObserveRequest): void {
    const link = this.#link;
    this.#observe(request)
      .catch((error: unknown) => ({
        requestId: request.requestId,
        error: error instanceof Error ? error.message : String(error),
        loadBalancer: "",
        packetFilter: "",
        items: [],
        paths: [],
      }))
      .then((result) => {
        if (link && link === this.#link) link.send({ message: { $case: "observed", value: result } });
      });
  }
}
