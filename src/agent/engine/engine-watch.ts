/**
 * Watches a Docker Engine: whether it is available, what it offers, and which of its containers may have changed. Events only say when to inspect, because an
 * engine drops events that are not read at once, and sends none from before the watch began. So all containers are listed again after each interruption, and
 * periodically.
 */
import type { IncomingMessage } from "node:http";
import type { Clock } from "../../async/clock.js";
import type { Log } from "../../log/log.js";
import { backOffMs } from "../retry-backoff.js";
import type { EngineClient } from "./engine-client.js";
import { EngineAbsentError, EngineError, EngineTimeoutError, NO_ANSWER } from "./engine-error.js";
import type { ContainerSummary, EngineEvent, EngineInfo, EngineNetwork, ManagedPlugin } from "./engine-types.js";

export interface EngineWatchOptions {
  readonly client: EngineClient;
  /** The label, as "NAME=VALUE", of the containers to watch. */
  readonly label: string;
  /** The timeout after which an engine that does not answer counts as hung. */
  readonly engineTimeoutMs: number;
  readonly clock: Clock;
  readonly random: () => number;
  /** Called when the engine becomes available or unavailable, or changes. */
  readonly onChange: () => void;
  /** Called with each description of the engine, before it becomes the state. */
  readonly onInfo?: (info: EngineInfo) => void;
  /** Called with all containers that have the label, each time they were listed. */
  readonly onContainers: (containers: readonly ContainerSummary[]) => void;
  /** Called with the id of each container that is removed, whatever its labels. */
  readonly onRemoved?: (containerId: string) => void;
  /** Called when a container without the label has started, ended or was removed. */
  readonly onOther?: () => void;
  readonly log: Log;
}

/** The engine's state at the last request. */
export type EngineState =
  | { readonly kind: "available"; readonly info: EngineInfo }
  /** The engine is unavailable: it has not been contacted yet, or does not answer. */
  | { readonly kind: "away"; readonly reason: string; readonly isAbsent?: boolean; readonly hangs?: boolean };

/** Events that change the state of a container. The others are left out, because each causes an inspection, and each health check alone sends three. */
const CONTAINER_EVENTS = ["start", "die", "pause", "unpause", "destroy", "health_status"];
/** Events that change what the engine offers: it reloaded its configuration, somebody enabled or disabled a plugin, or created or destroyed a network. */
const ENGINE_EVENTS = ["reload", "enable", "disable", "create"];
const FILTERS = JSON.stringify({
  type: ["container", "daemon", "plugin", "network"],
  event: [...CONTAINER_EVENTS, ...ENGINE_EVENTS],
});
/**
 * The number of polls after which the engine is asked again what it offers, and lists all containers. It starts
 * programs for the first, and with the containerd image store it takes milliseconds for each container that it lists.
 */
const POLLS_PER_REFRESH = 6;
const NOT_RUNNING = ["created", "paused", "restarting", "removing", "exited", "dead"];
/** Keeps a filter by ids from being empty, which would match every container. */
const NO_CONTAINER = "0".repeat(64);
/** The limit on the length of one event, far above any real one, so that a stream without line breaks cannot fill the memory. */
const MAX_EVENT_LENGTH = 1024 * 1024;
/** The cap of the reconnection backoff. It is lower than that for managers, because an attempt at a local socket costs little. */
const MAX_BACKOFF_MS = 5000;
/** A connection that lasted this long counts as stable, and resets the backoff. An engine that crashes on start-up ends it sooner. */
const STABLE_MS = 5000;

const NOT_ASKED: EngineState = { kind: "away", reason: "the Docker Engine has not been contacted yet" };

export class EngineWatch {
  readonly #options: EngineWatchOptions;
  readonly #listeners = new Map<string, Set<() => void>>();
  readonly #stop = new AbortController();
  #state: EngineState = NOT_ASKED;
  #keepsContainers = false;
  #wasConnected = false;
  #isFollowing = false;
  /** Whether the state is that of the engine whose events are being read. */
  #isCurrent = false;
  #reconnectedAtMs = 0;
  #loop: Promise<void> | undefined;
  readonly #waiting = new Set<() => void>();
  /** Ends the pause before the containers are listed again. */
  #pollPause = new AbortController();

  constructor(options: EngineWatchOptions) {
    this.#options = options;
  }

  get state(): EngineState {
    return this.#state;
  }

  /** Whether the first request has been answered or has failed. */
  get wasAsked(): boolean {
    return this.#state !== NOT_ASKED;
  }

  /** Whether the engine keeps its containers running while it is down, as last known. */
  get keepsContainers(): boolean {
    return this.#keepsContainers;
  }

  /** Whether the engine is down, rather than hung, and is known not to keep its containers. */
  get hasEndedAll(): boolean {
    const state = this.#state;
    return state.kind === "away" && !state.hangs && this.#wasConnected && !this.#keepsContainers;
  }

  /** When the engine last came back, in milliseconds since 1970; 0 when it has not been down. */
  get backMs(): number {
    return this.#reconnectedAtMs;
  }

  start(): void {
    this.#loop ??= this.#run();
  }

  get isStopped(): boolean {
    return this.#stop.signal.aborted;
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.checkNow();
    this.#wakeWaiting();
    for (const id of [...this.#listeners.keys()]) this.#changed(id);
    await this.#loop;
  }

  /** Asks the engine at once whether it answers. One that is stopping sends events until its last container ends. */
  checkNow(): void {
    this.#pollPause.abort();
  }

  /** Resolves when the state is next changed or confirmed, the watch stops, or the signal is aborted. */
  checked(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        this.#waiting.delete(wake);
        signal?.removeEventListener("abort", wake);
        resolve();
      };
      this.#waiting.add(wake);
      signal?.addEventListener("abort", wake);
    });
  }

  /** Resolves once the engine answers, or the watch has stopped. */
  async available(): Promise<void> {
    while (this.#state.kind === "away" && !this.#stop.signal.aborted) {
      await this.checked();
    }
  }

  /**
   * Resolves once the engine's events are being read, or the watch has stopped. From then on {@link backMs} is that of the engine that
   * answers now. An engine that has come back may answer other requests before that.
   */
  async following(): Promise<void> {
    while (!this.#isFollowing && !this.#stop.signal.aborted) {
      await this.checked();
    }
  }

  /** Returns the description of the engine that answers now, which may have restarted with other settings. @throws EngineError */
  async info(): Promise<EngineInfo> {
    if (this.#isCurrent && this.#state.kind === "available") return this.#state.info;
    return this.#options.client.json<EngineInfo>({ path: "/info" });
  }

  /** Calls the listener whenever the container may have changed. @returns a function that removes the listener */
  watch(containerId: string, listener: () => void): () => void {
    const listeners = this.#listeners.get(containerId) ?? new Set();
    this.#listeners.set(containerId, listeners.add(listener));
    return () => {
      listeners.delete(listener);
      if (listeners.size === 0 && this.#listeners.get(containerId) === listeners) this.#listeners.delete(containerId);
    };
  }

  async #run(): Promise<void> {
    const { client, clock, random, engineTimeoutMs: timeoutMs } = this.#options;
    const { signal } = this.#stop;
    for (let failures = 0; !signal.aborted;) {
      const begunMs = clock.steady();
      try {
        const events = await client.stream({ path: "/events", query: { filters: FILTERS }, signal, timeoutMs });
        try {
          if (this.wasAsked) this.#reconnectedAtMs = clock.now();
          this.#isFollowing = true;
          this.#wakeWaiting();
          await this.#refresh();
          this.#wasConnected = true;
          for (const id of [...this.#listeners.keys()]) this.#changed(id);
          await Promise.race([this.#read(events), this.#pollContainers(events)]);
        } finally {
          this.#isFollowing = false;
          this.#isCurrent = false;
          events.destroy();
          this.#pollPause.abort();
        }
      } catch (error) {
        if (signal.aborted) return;
        client.forgetVersion();
        // When the engine only closed the connection, the next attempt tells more: the engine may be back already.
        if (error !== CLOSED)
          this.#setState({
            kind: "away",
            reason: (error as Error).message,
            isAbsent: error instanceof EngineAbsentError,
            hangs: error instanceof EngineTimeoutError,
          });
        failures = clock.steady() - begunMs > STABLE_MS ? 0 : failures + 1;
        await clock.pause(backOffMs(failures, random(), MAX_BACKOFF_MS), signal);
      }
    }
  }

  /** Reads events until the connection breaks. This always rejects, because the engine's events have no end. */
  async #read(events: IncomingMessage): Promise<never> {
    let rest = "";
    events.setEncoding("utf8");
    try {
      for await (const part of events as AsyncIterable<string>) {
        const lines = (rest + part).split("\n");
        rest = lines.pop()!;
        if (rest.length > MAX_EVENT_LENGTH) break;
        for (const line of lines) if (line.trim() !== "") this.#handleEvent(JSON.parse(line) as EngineEvent);
      }
    } catch {
      // The cause does not matter, because the engine is asked again.
    }
    throw CLOSED;
  }

  #handleEvent({ Type: type, Action: action, Actor: actor }: EngineEvent): void {
    if (type === "container") {
      // The filter admits this event for the sake of networks.
      if (action === "create") return;
      this.#changed(actor.ID);
      if (action === "destroy") this.#options.onRemoved?.(actor.ID);
      const [label = ""] = this.#options.label.split("=", 1);
      if (!actor.Attributes?.[label] && ["start", "die", "destroy"].includes(action)) this.#options.onOther?.();
    }
    // An error is noticed when the containers are listed next.
    else this.#refresh().catch(() => {});
  }

  async #pollContainers(events: IncomingMessage): Promise<never> {
    const { clock, engineTimeoutMs } = this.#options;
    for (let polls = 1; !events.destroyed; polls++) {
      this.#pollPause = new AbortController();
      const { signal } = this.#pollPause;
      // A hung engine keeps its connections open, so listing the containers also shows whether it still answers.
      await (polls % POLLS_PER_REFRESH === 1 ? this.#listContainers() : this.#listStopped());
      await clock.pause(engineTimeoutMs, signal);
      if (events.destroyed || this.#stop.signal.aborted) throw CLOSED;
      if (polls % POLLS_PER_REFRESH === 0) await this.#refresh();
    }
    throw CLOSED;
  }

  /**
   * Fetches the engine's version, runtimes and plugins.
   * @throws EngineError
   */
  async #refresh(): Promise<void> {
    const { client, engineTimeoutMs: timeoutMs } = this.#options;
    const own = await client.json<EngineInfo>({ path: "/info", timeoutMs });
    // An engine without such a route, or a policy that forbids it, leaves the node without these objects.
    const list = <Item>(path: string) =>
      client.json<readonly Item[] | null>({ path, timeoutMs }).catch((error: unknown) => {
        if (error instanceof EngineError && error.status !== NO_ANSWER) return null;
        throw error;
      });
    const managed = await list<ManagedPlugin>("/plugins");
    const networks = await list<EngineNetwork>("/networks");
    const configs = (networks ?? []).flatMap(({ Name, ConfigOnly }) => (ConfigOnly ? [Name] : []));
    const info = { ...own, ManagedPlugins: managed ?? [], NetworkConfigs: configs.sort() };
    this.#options.onInfo?.(info);
    this.#isCurrent = this.#isFollowing;
    this.#setState({ kind: "available", info });
  }

  /**
   * Lists the containers, and calls the listeners of those that are not running: they may have missed the event that they wait for.
   * @throws EngineError
   */
  async #listContainers(): Promise<void> {
    const { label, onContainers } = this.#options;
    const waitedFor = [...this.#listeners.keys()];
    const containers = await this.#list({ label: [label] });
    const running = new Set(containers.flatMap(({ Id: id, State: state }) => (state === "running" ? [id] : [])));
    for (const id of waitedFor) if (!running.has(id)) this.#changed(id);
    onContainers(containers);
  }

  /** Lists only the watched containers that have stopped, which is usually none. It misses those that are removed. */
  async #listStopped(): Promise<void> {
    const stopped = await this.#list({ id: [NO_CONTAINER, ...this.#listeners.keys()], status: NOT_RUNNING });
    for (const { Id: id } of stopped) this.#changed(id);
  }

  #list(filters: Readonly<Record<string, readonly string[]>>): Promise<readonly ContainerSummary[]> {
    const { client, engineTimeoutMs: timeoutMs } = this.#options;
    return client.json({ path: "/containers/json", query: { all: "1", filters: JSON.stringify(filters) }, timeoutMs });
  }

  #changed(containerId: string): void {
    for (const listener of [...(this.#listeners.get(containerId) ?? [])]) listener();
  }

  #setState(state: EngineState): void {
    const before = this.#state;
    this.#state = state;
    if (state.kind === "available") this.#keepsContainers = state.info.LiveRestoreEnabled ?? false;
    this.#wakeWaiting();
    if (sameState(before, state)) return;
    const { log, onChange } = this.#options;
    if (state.kind === "away") {
      log(`containers: ${state.reason}`, state.isAbsent ? "notice" : "warning");
    } else if (before.kind === "away") log(`containers: Docker Engine ${state.info.ServerVersion} is available`);
    onChange();
  }

  #wakeWaiting(): void {
    for (const wake of [...this.#waiting]) wake();
  }
}

const CLOSED = new EngineError("the Docker Engine has closed the connection", NO_ANSWER);

/** Compares only what tasks depend on, because /info also has the time and the number of containers. */
function sameState(a: EngineState, b: EngineState): boolean {
  if (a.kind === "away" || b.kind === "away")
    return a.kind === b.kind && (a as { reason: string }).reason === (b as { reason: string }).reason;
  const facts = (info: EngineInfo) =>
    JSON.stringify([
      engineFingerprint(info),
      info.LiveRestoreEnabled,
      info.Plugins?.Volume,
      info.Plugins?.Log,
      info.ManagedPlugins?.map(({ Name, Enabled }) => `${Name} ${Enabled}`).sort(),
      info.NetworkConfigs,
      info.Labels,
      info.GenericResources,
      info.CDISpecDirs,
    ]);
  return facts(a.info) === facts(b.info);
}

/** Returns a text that changes with everything in the description that decides whether containers start. */
export function engineFingerprint(info: EngineInfo): string {
  const runtimes = Object.entries(info.Runtimes ?? {}).map(([name, one]) => [name, one.path, one.runtimeArgs]);
  return JSON.stringify([
    info.ID,
    info.ServerVersion,
    info.RuncCommit?.ID,
    info.ContainerdCommit?.ID,
    info.DefaultRuntime,
    runtimes,
    info.SecurityOptions,
    info.CgroupDriver,
    info.Driver,
    info.DockerRootDir,
  ]);
}
