/** Makes a running HAProxy serve what is wanted: observe, plan, apply. Another module starts and stops its process. */

import { setImmediate as yieldToOthers } from "node:timers/promises";
import type { RequestCounts, RequestOutcomes } from "../../../api/generated/tswarm/v1/ingress.js";
import { KeyedQueue } from "../../../async/keyed-queue.js";
import { PasswordChecker } from "../passwords/password-checker.js";
import type { ProxySettings, ProxyWanted } from "../wanted.js";
import { ApiSession, CommandRefused } from "./api-session.js";
import { machinesOf } from "./backends.js";
import { type CheckedCertificate, checkCertificate } from "./certificates.js";
import { commandsOf } from "./commands.js";
import { type Config, configOf, type StartSettings } from "./config.js";
import { HaproxyFolder, type Owner } from "./folder.js";
import { HaproxyError } from "./haproxy-error.js";
import { createLayOut, type Entries, FIRST_POOL, type LayOut, type Layout, type Pool } from "./layout.js";
import { LingeringBackends } from "./lingering.js";
import { logSettings } from "./log-rules.js";
import { LostRequests } from "./lost-requests.js";
import {
  type Counters,
  observe,
  observeCounters,
  observeMap,
  observeRetired,
  observeServers,
  observeWorker,
  type ServerCounters,
  type Worker,
} from "./observe.js";
import { OutsideWatch, type Resolve } from "./outside.js";
import { type Paths, pathsOf } from "./paths.js";
import { needsReload, type ProxyStep, plan, planSweep, planWithoutReload, type Served, servedAfter } from "./plan.js";
import { reloadWorker, unlessSilent } from "./reload.js";
import { EMPTY_LEDGER, hasNewRequests, type Logged, withReading } from "./request-ledger.js";
import { RETRY_ALL } from "./rules/retry.js";

export { HaproxyError } from "./haproxy-error.js";

export interface HaproxyOptions extends Omit<StartSettings, "log"> {
  /** The UDP port on loopback to which HAProxy reports requests; without it, it reports none. */
  readonly logPort?: number | undefined;
  /** A folder in memory, whose parents HAProxy's user can traverse. */
  readonly folder: string;
  /** HAProxy's user, unless it is the caller's. */
  readonly owner?: Owner;
  /** How often everything is observed anew, and how long a retired server is kept at least. It must exceed a request's retries. */
  readonly sweepSeconds?: number;
  /** Finds the machines outside of the cluster; by default as the host's programs do. */
  readonly resolve?: Resolve;
  /** Is told by {@link HaproxyControl.counts} of the requests that a repeat might have saved: see lost-requests.ts. */
  readonly onLost?: (serviceId: string, count: number) => void;
  /** Returns what the log has said since the last call. Without it there are no outcomes. */
  readonly takeFailures?: () => ReadonlyMap<string, Logged>;
}

const SWEEP_SECONDS = 30;
/** A reload that has failed is not tried again for each task's change. */
const RELOAD_PAUSE_MS = 10_000;

/** Calls run one after the other. They throw HaproxyError, and can then be repeated. */
export class HaproxyControl {
  /** Whether a reload has succeeded, for whatever reason. */
  hasReloaded = false;
  /** By service id, as of the last {@link counts}. */
  outcomes: ReadonlyMap<string, RequestOutcomes> = new Map();
  readonly #suspects = new Set<string>();
  #unserved: ServerCounters["unserved"] = new Map();
  readonly #paths: Paths;
  readonly #configFor: (wanted: ProxyWanted | undefined) => Config;
  #config: Config;
  readonly #folder: HaproxyFolder;
  readonly #sweepSeconds: number;
  readonly #queue = new KeyedQueue();
  readonly #closing = new AbortController();
  readonly #layOut: LayOut;
  readonly #outside: OutsideWatch;
  readonly #passwords: PasswordChecker;
  readonly #lingering: LingeringBackends;
  readonly #lost = new LostRequests();
  readonly #onLost: HaproxyOptions["onLost"];
  readonly #takeFailures: HaproxyOptions["takeFailures"];
  #wanted: ProxyWanted | undefined;
  #layout: Layout | undefined;
  #checked: ReadonlyMap<string, CheckedCertificate> = new Map();
  /** What a worker served after the last steps, so that a task's change need not observe all routes. */
  #known: { readonly workerId: string; readonly served: Served } | undefined;
  #sweptMs = performance.now();
  #failedReload: { readonly atMs: number; readonly error: unknown } | undefined;

  constructor({
    folder,
    owner,
    listeners,
    maxDescriptors,
    holdMs,
    logPort,
    sweepSeconds = SWEEP_SECONDS,
    resolve,
    onLost,
    takeFailures,
  }: HaproxyOptions) {
    this.#onLost = onLost;
    this.#takeFailures = takeFailures;
    this.#paths = pathsOf(folder);
    this.#configFor = (wanted) =>
      configOf(
        this.#paths,
        { listeners, maxDescriptors, holdMs, log: logSettings(logPort, wanted?.accessLog) },
        isBehindProxy(wanted),
      );
    this.#config = this.#configFor(undefined);
    this.#folder = new HaproxyFolder(this.#paths, this.#config, owner);
    this.#sweepSeconds = sweepSeconds;
    this.#layOut = createLayOut(this.#paths);
    this.#lingering = new LingeringBackends(sweepSeconds * 1000);
    this.#outside = new OutsideWatch(() => this.#folder.readAddresses(), resolve);
    this.#passwords = new PasswordChecker(this.#paths.passwordSocket, owner?.gid);
  }

  /** A line for each wanted value that is left out, such as a certificate that HAProxy cannot load. Everything else is served. */
  get refusals(): readonly string[] {
    return [...(this.#layout?.refusals ?? []), ...this.#passwords.problems];
  }

  /** Writes the files for a start. HAProxy must not be running. */
  writeFiles(wanted: ProxyWanted): Promise<void> {
    return this.#inTurn(async () => {
      await this.#accept(wanted);
      this.#known = undefined;
      this.#failedReload = undefined;
      this.#folder.forget();
      this.#write(wanted);
      this.#folder.writeLedger({ ...this.#folder.readLedger(), workerId: EMPTY_LEDGER.workerId });
    });
  }

  /** Returns the tasks that have failed a request since the last call, or have left one waiting. */
  takeSuspects(): readonly string[] {
    const taskIds = [...this.#suspects];
    this.#suspects.clear();
    return taskIds;
  }

  /** Returns what an earlier agent last wanted, from the folder. */
  adopted(): Promise<ProxySettings | undefined> {
    return this.#inTurn(async () => this.#folder.readSettings());
  }

  /** Returns the version of the worker; undefined if none answers. */
  async version(): Promise<string | undefined> {
    return (await unlessSilent(ApiSession.with(this.#paths.workerSocket, observeWorker)))?.version;
  }

  /** Resolves when HAProxy serves this and would start with it. A server that it lacks then gets no new request. */
  apply(wanted: ProxyWanted): Promise<void> {
    return this.#inTurn(async () => {
      await this.#accept(wanted);
      await this.#converge(wanted);
    });
  }

  /** Repairs what differs from the last {@link apply}, and deletes servers that have drained. To be called every few seconds. */
  maintain(): Promise<void> {
    return this.#inTurn(async () => {
      if (!this.#wanted) return;
      const isDue = performance.now() - this.#sweptMs >= this.#sweepSeconds * 1000;
      if (isDue) this.#known = undefined;
      this.#outside.refresh(isDue ? "all" : "failed");
      const layout = await this.#converge(this.#wanted);
      if (isDue) await this.#sweep(layout);
    });
  }

  /** Replaces the worker, such as after an upgrade of HAProxy. No connection is closed. */
  reload(): Promise<void> {
    return this.#inTurn(() => this.#withWorker((session, worker) => this.#reload(session, worker)));
  }

  /** Returns the counts of the routed services, by their ids. They go on rising through reloads and restarts. */
  counts(): Promise<ReadonlyMap<string, RequestCounts>> {
    return this.#inTurn(() =>
      this.#withWorker(async (session, worker) => {
        const counters = await observeCounters(session);
        const counts = await this.#count(session, worker, counters);
        await this.#noteLost(session, worker, counters.unanswered);
        return counts;
      }),
    );
  }

  /** From now on nothing is written, not even by a call that is under way, so the folder can be removed. HAProxy runs on. */
  close(): void {
    this.#closing.abort(new HaproxyError("HAProxy is no longer controlled"));
    this.#folder.close();
    this.#passwords.close();
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.#queue.run("", work);
  }

  #withWorker<Result>(work: (session: ApiSession, worker: Worker) => Promise<Result>): Promise<Result> {
    return ApiSession.with(this.#paths.workerSocket, async (session) => work(session, await observeWorker(session)));
  }

  async #accept(wanted: ProxyWanted): Promise<void> {
    if (
      wanted.accessLog?.hasQueries !== this.#wanted?.accessLog?.hasQueries ||
      isBehindProxy(wanted) !== isBehindProxy(this.#wanted)
    ) {
      this.#config = this.#configFor(wanted);
      this.#folder.replaceConfig(this.#config);
    }
    if (wanted.certificates !== this.#wanted?.certificates) {
      const checked = new Map<string, CheckedCertificate>();
      for (const [id, pem] of wanted.certificates) {
        // Each takes a millisecond or two, and the first call may bring thousands.
        if (!this.#checked.has(id)) await yieldToOthers();
        checked.set(id, this.#checked.get(id) ?? checkCertificate(pem));
      }
      const isSame = checked.size === this.#checked.size && [...checked.keys()].every((id) => this.#checked.has(id));
      if (!isSame) this.#checked = checked;
    }
    if (wanted.routes !== this.#wanted?.routes) await this.#outside.watch(machinesOf(wanted.routes));
    this.#wanted = wanted;
  }

  /** @param served absent for files that owe nothing to the present worker */
  #write(wanted: ProxyWanted, served?: Served): Layout {
    const layout = this.#layOut(wanted, this.#checked, served ? poolOf(served) : FIRST_POOL, this.#outside.current);
    this.#layout = this.#lingering.addTo(layout, wanted.servers, served?.backends ?? new Map(), performance.now());
    this.#folder.write(wanted, this.#layout);
    return this.#layout;
  }

  /** Another round follows a reload, a certificate that HAProxy has refused, and a step that failed because what was known was outdated. */
  async #converge(wanted: ProxyWanted): Promise<Layout> {
    await this.#passwords.serve(wanted.passwordFiles);
    for (let reloads = 0; reloads < 2;) {
      const known = this.#known;
      const checked = this.#checked;
      try {
        const layout = await this.#withWorker((session, worker) => this.#round(session, worker, wanted));
        if (layout) return layout;
        reloads++;
      } catch (error) {
        this.#known = undefined;
        if (!(error instanceof CommandRefused && (known || checked !== this.#checked))) throw error;
      }
    }
    throw new HaproxyError(`HAProxy has reloaded, but not from ${this.#paths.config}`);
  }

  /** @returns undefined after a reload */
  async #round(session: ApiSession, worker: Worker, wanted: ProxyWanted): Promise<Layout | undefined> {
    if (worker.template !== this.#config.template) {
      this.#write(wanted);
      return this.#reloadOrFollowTasks(session, worker, wanted);
    }
    const served = this.#known?.workerId === worker.id ? this.#known.served : await observe(session, this.#paths);
    const layout = this.#write(wanted, served);
    if (needsReload(served, layout, worker.version)) return this.#reloadOrFollowTasks(session, worker, wanted);
    const steps = plan(served, layout);
    await this.#run(session, steps);
    this.#folder.openGates(layout);
    this.#known = { workerId: worker.id, served: servedAfter(served, layout, steps) };
    return layout;
  }

  /** When the reload fails, the old worker serves on, and must be left neither with tasks that are gone nor with routes that should be protected. */
  async #reloadOrFollowTasks(session: ApiSession, worker: Worker, wanted: ProxyWanted): Promise<undefined> {
    try {
      await this.#reload(session, worker);
    } catch (error) {
      const served = await unlessSilent(observe(session, this.#paths));
      const layout = served && this.#layOut(wanted, this.#checked, poolOf(served), this.#outside.current);
      const steps = layout ? planWithoutReload(served, layout, wanted.servers, worker.version) : [];
      await unlessSilent(this.#run(session, steps).then(() => layout && this.#folder.openGates(layout)));
      throw error;
    }
  }

  async #run(session: ApiSession, steps: readonly ProxyStep[]): Promise<void> {
    // Before 2.6, adding and deleting servers needs it.
    if (steps.length > 0) await session.ask("experimental-mode on");
    for (const step of steps) {
      try {
        for (const command of commandsOf(step, this.#paths)) await session.run(command);
      } catch (error) {
        if (step.kind === "add-certificate" && error instanceof CommandRefused && !this.#known) {
          this.#checked = new Map(this.#checked).set(step.entry.id, { refusal: error.reply });
        }
        throw error;
      }
    }
  }

  async #reload(session: ApiSession, worker: Worker): Promise<void> {
    const failed = this.#failedReload;
    if (failed && performance.now() - failed.atMs < RELOAD_PAUSE_MS) throw failed.error;
    await this.#count(session, worker);
    try {
      await reloadWorker(this.#paths, session, worker.id, this.#closing.signal);
      this.hasReloaded = true;
    } catch (error) {
      this.#failedReload = { atMs: performance.now(), error };
      throw error;
    }
  }

  async #sweep(layout: Layout): Promise<void> {
    this.#sweptMs = performance.now();
    await this.#withWorker(async (session, worker) => {
      const steps = planSweep(layout, await observeRetired(session, this.#sweepSeconds));
      if (steps.length === 0) return;
      // What a backend has counted so far must not go to its next service.
      await this.#count(session, worker);
      this.#known = undefined;
      await this.#run(session, steps);
    });
  }

  async #noteLost(session: ApiSession, worker: Worker, unanswered: Map<string, number>): Promise<void> {
    if (this.#known?.workerId !== worker.id) return;
    const { served } = this.#known;
    for (const [backend, rules] of this.#layout?.backends ?? [])
      if (rules.includes(RETRY_ALL)) unanswered.delete(backend);
    const retired = served.retired.size > 0 ? await observeRetired(session, this.#sweepSeconds) : [];
    for (const [serviceId, count] of this.#lost.add(worker.id, unanswered, served, retired))
      this.#onLost?.(serviceId, count);
  }

  async #count(session: ApiSession, worker: Worker, counters?: Counters): Promise<ReadonlyMap<string, RequestCounts>> {
    const { counts, hasOpenRequests } = counters ?? (await observeCounters(session));
    // At once, so that the log and the counters have the same requests.
    const reading = { workerId: worker.id, counts, logged: this.#takeFailures?.() };
    const known = this.#known?.workerId === worker.id ? this.#known.served : undefined;
    const owners: Entries = known?.maps.services ?? (await observeMap(session, this.#paths.maps.services));
    const last = this.#folder.readLedger();
    const isActive = hasOpenRequests || hasNewRequests(last, reading);
    const { successes, unserved = this.#unserved } = isActive ? await observeServers(session) : {};
    for (const [taskId, count] of unserved) if (count > (this.#unserved.get(taskId) ?? 0)) this.#suspects.add(taskId);
    this.#unserved = unserved;
    const ledger = withReading(last, { ...reading, successes }, owners);
    this.#folder.writeLedger(ledger);
    if (reading.logged) this.outcomes = new Map(Object.entries(ledger.outcomes ?? {}));
    return new Map(Object.entries(ledger.totals));
  }
}

function poolOf({ poolSize, maps }: Served): Pool {
  return { size: poolSize, owners: maps.services };
}

function isBehindProxy(wanted: ProxyWanted | undefined): boolean {
  return Boolean(wanted?.trustedProxies.length || wanted?.senders?.length);
}
