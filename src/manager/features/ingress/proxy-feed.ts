/** Feeds the proxies over the agents' links: it wraps the feed machine, and owns the watch on the store and the pace of sending. */

import type { Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ProxyRecords } from "../../../api/generated/tswarm/v1/access_log.js";
import type { ProxyReport, ProxyStatus } from "../../../api/generated/tswarm/v1/ingress.js";
import type { ManagerMessage } from "../../../api/generated/tswarm/v1/link.js";
import { LastResult } from "../../../async/last-result.js";
import type { Log } from "../../../log/log.js";
import { checkResults } from "../../../model/ingress/check-results.js";
import { isTswarmAgent } from "../../../model/labels/node-labels.js";
import { isTooOld } from "../../../model/nodes/levels.js";
import { isDown } from "../../../model/nodes/node-state.js";
import type { ResponseStream } from "../../../rpc/server-call.js";
import type { StoreEvent } from "../../../store/change.js";
import type { Store } from "../../../store/store.js";
import { Coalescer } from "../../link/coalescer.js";
import { changesRecovery, RECOVERIES } from "../../recovery-holds.js";
import { accessDigests } from "./access-digests.js";
import { accessLogConfig } from "./access-log.js";
import type { Certificates, Proxies } from "./contract.js";
import { FeedMachine, type Requests } from "./feed-machine.js";
import { POLICIES } from "./policy-records.js";
import { isProxyNode } from "./proxy-nodes.js";
import { proxyStatuses, stoppingStatus } from "./proxy-status.js";
import { changesRoutes, type RouteTable, routeTable } from "./route-table.js";
import { ingressSettings, SETTINGS } from "./settings.js";
import { storedStreaks, storeStreaks } from "./streak-record.js";
import { withSuffixGuards } from "./suffix-guards.js";

/** How long changes are collected, so that the services of a stack or a batch of certificates lead to few configs. */
const FLUSH_DELAY_MS = 30;
/** The store gets the failed requests of routes at most this often. */
const RECORD_DELAY_MS = 1000;
/** How long a challenge waits for a proxy. Agents are back at a new leader well within this time. */
export const CHALLENGE_TIMEOUT_MS = 5000;

export type FeedStream = Pick<ResponseStream<ManagerMessage>, "send" | "blocked">;
type CertificateFeed = Pick<Certificates, "served" | "challenges" | "onChange">;

export class ProxyFeed implements Proxies {
  readonly #store: Store;
  readonly #log: Log;
  readonly #onRoutes: () => void;
  readonly #machine = new FeedMachine();
  readonly #streams = new Map<string, FeedStream>();
  readonly #flush = new Coalescer(FLUSH_DELAY_MS, () => this.#feedAll());
  readonly #record = new Coalescer(RECORD_DELAY_MS, () => void this.#storeStreaks());
  /** The nodes that are chosen and can run a proxy. */
  readonly #running = new Set<string>();
  /** The nodes that were among those, and have not confirmed that their proxy has stopped. */
  readonly #stopping = new Set<string>();
  /** Each checks whether its challenge is answered. */
  readonly #waiters = new Set<() => void>();
  /** Undefined unless the feed runs. */
  #certificates: CertificateFeed | undefined;
  /** Undefined while it must be read again. */
  #table: Omit<RouteTable, "sources"> | undefined;
  readonly #digests = new LastResult<ReadonlyMap<string, string>>();
  #onAccess: () => void = () => {};
  #isStale = true;
  #endWatch: () => void = () => {};

  /** @param onRoutes called when {@link table} may have changed */
  constructor(store: Store, log: Log = () => {}, onRoutes: () => void = () => {}) {
    this.#onRoutes = onRoutes;
    this.#store = store;
    this.#log = log;
  }

  /** @param certificates must have read the store, because a config without a certificate makes the proxies drop it */
  start(certificates: CertificateFeed): void {
    this.#certificates = certificates;
    this.#machine.streaks.restore(this.#store.view(storedStreaks));
    certificates.onChange(() => this.#contentChanged());
    this.#endWatch = this.#store.watch(
      [
        { kind: "service" },
        { kind: "task" },
        { kind: "node" },
        { kind: "secret" },
        SETTINGS.selector,
        POLICIES.selector,
        RECOVERIES.selector,
      ],
      (events) => {
        const ofTasks = new Set<string>();
        for (const event of events) {
          if (event.kind === "task") ofTasks.add(event.object.serviceId);
          else this.#handleEvent(event);
        }
        for (const serviceId of ofTasks) this.#followChecks(serviceId);
        this.#followStreaks();
      },
    );
    this.#chooseAll();
    this.#feedAll();
    this.#followStreaks();
  }

  /** Sends nothing from now on. The proxies keep what they have. */
  stop(): void {
    this.#certificates = undefined;
    this.#endWatch();
    this.#flush.stop();
    this.#record.stop();
    this.#running.clear();
    this.#checkWaiters();
  }

  /** Begins to feed a link whose agent can run a proxy. */
  linked(nodeId: string, stream: FeedStream): void {
    if (this.#streams.get(nodeId) === stream) return;
    this.#streams.set(nodeId, stream);
    this.#machine.linkUp(nodeId);
    this.#feed(nodeId);
  }

  drained(nodeId: string): void {
    this.#feed(nodeId);
  }

  reported(nodeId: string, report: ProxyReport): void {
    this.#machine.reported(nodeId, report, this.#store.clock.now());
    if (report.suspects && this.#running.has(nodeId)) this.#passOnSuspects(report.suspects.taskIds);
    if (this.#machine.progress(nodeId, false)?.isCurrent) this.#stopping.delete(nodeId);
    this.#checkWaiters();
    for (const { serviceId } of report.services) this.#followChecks(serviceId);
    this.#followStreaks();
  }

  unlinked(nodeId: string): void {
    this.#streams.delete(nodeId);
    this.#machine.linkDown(nodeId);
  }

  untilAnswered(token: string, signal: AbortSignal): Promise<number> {
    this.#contentChanged();
    const answers = (nodeId: string) => this.#machine.answers(nodeId, token);
    // A node with a problem, such as one without HAProxy, must not delay every order.
    const isSettled = (nodeId: string) =>
      answers(nodeId) || isDown(this.#node(nodeId)) || Boolean(this.#machine.progress(nodeId, true)?.problem);
    return new Promise((resolve, reject) => {
      const finish = () => {
        cancelTimeout();
        signal.removeEventListener("abort", finish);
        this.#waiters.delete(check);
        if (signal.aborted) reject(signal.reason);
        else resolve([...this.#running].filter(answers).length);
      };
      const check = () => {
        if (signal.aborted || [...this.#running].every(isSettled)) finish();
      };
      const cancelTimeout = this.#store.clock.after(CHALLENGE_TIMEOUT_MS, finish);
      signal.addEventListener("abort", finish);
      this.#waiters.add(check);
      check();
    });
  }

  nodes(): readonly Node[] {
    return [...this.#running].flatMap((nodeId) => this.#node(nodeId) ?? []);
  }

  table(): Omit<RouteTable, "sources"> {
    this.#table ??= this.#store.view(routeTable);
    return this.#table;
  }

  accessDigests(): ReadonlyMap<string, string> {
    const { routes } = this.table();
    return this.#digests.get([routes], () => accessDigests(routes, this.#store.view(ingressSettings)));
  }

  followAccess(onChange: () => void): void {
    this.#onAccess = onChange;
  }

  isCurrent(nodeId: string): boolean {
    this.#refresh();
    return this.#machine.progress(nodeId, this.#running.has(nodeId))?.isCurrent ?? false;
  }

  mayServe(nodeId: string): boolean {
    const progress = this.#machine.progress(nodeId, true);
    const lacksHaproxy = progress !== undefined && progress.problem !== "" && progress.version === "";
    return (this.#running.has(nodeId) || this.#stopping.has(nodeId)) && !lacksHaproxy;
  }

  requests(serviceId: string): Requests {
    return this.#machine.requests(serviceId, this.#store.clock.now());
  }

  records(): readonly ProxyRecords[] {
    return this.#machine.records();
  }

  /** Returns the state of the chosen nodes, and of those that still have to stop their proxy. */
  statuses(): { readonly proxies: readonly ProxyStatus[]; readonly stopping: readonly ProxyStatus[] } {
    // A node is not current while a change is only waiting for the flush.
    this.#refresh();
    const nowMs = this.#store.clock.now();
    return {
      proxies: this.#store.view((read) => proxyStatuses(read, (id) => this.#machine.progress(id, true), nowMs)),
      stopping: [...this.#stopping].flatMap((nodeId) => {
        const node = this.#node(nodeId);
        return node ? [stoppingStatus(node, this.#machine.progress(nodeId, false), nowMs)] : [];
      }),
    };
  }

  #handleEvent(event: StoreEvent): void {
    if (event.kind === "service") {
      if (!changesRoutes(event.object, event.action === "update" ? event.previous : undefined)) return;
      this.#routesChanged();
      this.#contentChanged();
    } else if (
      event.kind === "secret" ||
      changesRecovery(event) ||
      (event.kind === "resource" && event.object.kind === POLICIES.kind)
    ) {
      this.#routesChanged();
      this.#contentChanged();
    } else if (event.kind === "node") {
      if (this.#choose(event.object.id)) this.#flush.trigger();
      this.#checkWaiters();
    } else {
      // The trusted proxies decide whether some routes are closed.
      this.#routesChanged();
      this.#isStale = true;
      this.#chooseAll();
      this.#flush.trigger();
    }
  }

  #routesChanged(): void {
    this.#table = undefined;
    this.#onRoutes();
    this.#onAccess();
  }

  /** Tells each node which of its tasks a proxy suspects. A link that is blocked misses that, and its checks come later. */
  #passOnSuspects(suspects: readonly string[]): void {
    const byNode = this.#store.view((read) => Map.groupBy(suspects, (id) => read.get("task", id)?.nodeId ?? ""));
    for (const [nodeId, taskIds] of byNode) {
      const stream = this.#streams.get(nodeId);
      if (stream && !stream.blocked) stream.send({ message: { $case: "suspects", value: { taskIds } } });
    }
  }

  #contentChanged(): void {
    this.#isStale = true;
    if (this.#running.size > 0) this.#flush.trigger();
  }

  #chooseAll(): void {
    for (const { id } of this.#store.view((read) => read.all("node"))) this.#choose(id);
  }

  /** @returns whether the node has begun or ceased to run a proxy */
  #choose(nodeId: string): boolean {
    const node = this.#node(nodeId);
    const runs = this.#runsProxy(node);
    const isChanged = runs !== this.#running.has(nodeId);
    if (runs) {
      this.#running.add(nodeId);
    } else if (this.#running.delete(nodeId)) {
      this.#machine.forgetCounts(nodeId);
      if (!this.#machine.progress(nodeId, false)?.isCurrent) this.#stopping.add(nodeId);
    }
    if (runs || !isTswarmAgent(node?.description)) this.#stopping.delete(nodeId);
    return isChanged;
  }

  #feedAll(): void {
    for (const nodeId of this.#streams.keys()) this.#feed(nodeId);
  }

  #feed(nodeId: string): void {
    const stream = this.#streams.get(nodeId);
    if (!stream || !this.#certificates) return;
    this.#refresh();
    // The store decides who gets keys, at the moment of sending.
    const node = this.#node(nodeId);
    // Such a proxy may ignore access rules. It is not stopped either: the node may just have been upgraded, and not have said so yet.
    if (this.#isChosen(node) && isTooOld(node?.description)) return;
    const runsProxy = this.#runsProxy(node);
    while (!stream.blocked) {
      const message = this.#machine.next(nodeId, runsProxy, this.#store.clock.now());
      if (!message) return;
      stream.send(message);
    }
  }

  #refresh(): void {
    if (!this.#isStale || !this.#certificates) return;
    const { isEnabled, trustedProxies, proxyProtocol } = this.#store.view(ingressSettings);
    if (!isEnabled) return;
    this.#isStale = false;
    const certificates = this.#certificates.served();
    const challenges = this.#certificates.challenges();
    const { routes, passwordFiles } = this.table();
    const accessLog = this.#store.view((read) => accessLogConfig(read, routes));
    this.#machine.serve({
      trustedProxies,
      proxyProtocol,
      routes: this.#store.view((read) => withSuffixGuards(read, routes)),
      passwordFiles,
      certificates,
      challenges,
      accessLog,
    });
  }

  #followChecks(serviceId: string): void {
    this.#machine.streaks.followChecks(serviceId, () =>
      this.#store.view((read) => read.find("task", "service", serviceId).flatMap(checkResults)),
    );
  }

  #followStreaks(): void {
    const hasAny = !this.#machine.streaks.isEmpty || this.#store.view(storedStreaks).length > 0;
    if (hasAny && this.#certificates) this.#record.trigger();
  }

  async #storeStreaks(): Promise<void> {
    const { streaks } = this.#machine;
    streaks.keepOnly(this.#store.view(ingressSettings).isEnabled ? this.table().routes : []);
    if (!(await storeStreaks(this.#store, streaks.lasting(), this.#log))) this.#followStreaks();
  }

  #checkWaiters(): void {
    for (const check of [...this.#waiters]) check();
  }

  #runsProxy(node: Node | undefined): boolean {
    return this.#isChosen(node) && isTswarmAgent(node?.description) && !isTooOld(node?.description);
  }

  #isChosen(node: Node | undefined): boolean {
    return isProxyNode(this.#store.view(ingressSettings), node);
  }

  #node(nodeId: string): Node | undefined {
    return this.#store.view((read) => read.get("node", nodeId));
  }
}
