/** Keeps a copy of the cluster's objects up to date, and knows when and why it is not. */

import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { WatchActionKind, type WatchRequest, WatchService } from "../../api/generated/docker/swarmkit/v1/watch.js";
import { humanDuration } from "../../api/time.js";
import { pause } from "../../async/timeout.js";
import { Wakeup } from "../../async/wakeup.js";
import type { Source } from "../../diagnosis/sources/source.js";
import { ALL_SOURCES, type SourceName } from "../../diagnosis/sources/sources.js";
import { listCluster } from "../../diagnosis/take-snapshot.js";
import { type Connection, TimeoutError } from "../../operations/connection.js";
import { withLogin } from "../../operations/nodes/host-command.js";
import { nodesRequest } from "../../operations/objects.js";
import type { Answers, ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { askIfLeaderless } from "../../operations/snapshot/leaderless.js";
import { MirroredObjects } from "./mirrored-objects.js";
import { outdatedBy, WATCHED_KINDS } from "./outdated.js";

const { WATCH_ACTION_CREATE, WATCH_ACTION_UPDATE, WATCH_ACTION_REMOVE } = WatchActionKind;
const WATCH: WatchRequest = {
  entries: WATCHED_KINDS.map((kind) => ({
    kind,
    action: WATCH_ACTION_CREATE | WATCH_ACTION_UPDATE | WATCH_ACTION_REMOVE,
    filters: [],
  })),
  resumeFrom: undefined,
  includeOldObject: false,
};
const MANAGERS = nodesRequest({ roles: [NodeRole.MANAGER] });

/** The least time between two snapshots, and between two questions to the leader, however often the cluster changes. */
const SNAPSHOT_PAUSE_MS = 200;
const LEADER_PAUSE_MS = 500;
/** The delay before the objects are listed again after an error. */
const RETRY_MS = 1000;
/** A watch is silent both when nothing changes and when its manager is frozen, so the manager is asked a small question. */
const PROBE_INTERVAL_MS = 2000;
const PROBE_TIMEOUT_MS = 3000;
/** After so many probes without an answer the connection is opened anew: that to a host without power never ends by itself. */
const MAX_SILENT_PROBES = 3;

/** The age changes once a minute at most, because screen readers announce each new text. */
function noLeaderText(forMs: number): string {
  const age = forMs < 120_000 ? "" : ` from at least ${humanDuration(forMs).replace(/^about /, "")} ago`;
  return `the managers have no leader; nodes and tasks are shown as this manager's node sees them, and everything else is the last state that the managers agreed on${age}; nothing can be changed until more than half of the managers are online`;
}

export class ClusterMirror {
  readonly #connection: Connection;
  readonly #objects = new MirroredObjects((node) => withLogin(this.#connection, node));
  readonly #objectsChanged = new Wakeup();
  readonly #outdated = new Map(ALL_SOURCES.map(([name]) => [name, new Wakeup()]));
  readonly #snapshotTaken = new Wakeup();
  #snapshot: ClusterSnapshot | undefined;
  #isListed = false;
  /** What each source has answered last. */
  readonly #last: Partial<Record<SourceName, unknown>> = {};
  #watchProblem = "";
  #probeProblem = "";

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** The latest snapshot; undefined until the objects have been listed. */
  get snapshot(): ClusterSnapshot | undefined {
    return this.#snapshot;
  }

  /** Why the snapshot may be out of date; empty while it is not. */
  get stale(): string {
    return this.#probeProblem || this.#watchProblem;
  }

  /** Follows the cluster, through all errors, until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([
      this.#follow(signal),
      // Node warns when one signal has more than ten listeners.
      ...ALL_SOURCES.map(([name, source]) => this.#followSource(name, source, AbortSignal.any([signal]))),
      this.#probe(signal),
      this.#publish(signal),
    ]);
  }

  /** Resolves when the snapshot is another one than that which was seen, when the time is up, or when the signal is aborted. */
  async nextSnapshot(seen: ClusterSnapshot | undefined, signal: AbortSignal, timeoutMs?: number): Promise<void> {
    if (this.#snapshot === seen) await this.#snapshotTaken.after(this.#snapshotTaken.count, signal, timeoutMs);
  }

  async #follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.#listAndWatch(signal);
        this.#watchProblem = "the manager has ended the watch";
      } catch (error) {
        this.#watchProblem = this.#explain(error);
      }
      await pause(RETRY_MS, signal);
    }
  }

  /** The first message of a watch says that it has begun. Lists that are made after it therefore leave no gap. */
  async #listAndWatch(signal: AbortSignal): Promise<void> {
    let isFirst = true;
    for await (const { events } of this.#connection.stream(WatchService.watch, WATCH, signal)) {
      if (isFirst) await this.#list();
      isFirst = false;
      for (const event of events) {
        this.#objects.apply(event);
        for (const name of outdatedBy(event, this.#last as Answers)) this.#outdated.get(name)!.wake();
      }
      this.#objectsChanged.wake();
    }
  }

  async #list(): Promise<void> {
    const listed = await listCluster(this.#connection);
    this.#objects.setLeaderless(listed.leaderless);
    this.#objects.replace(listed);
    for (const [name, source] of ALL_SOURCES) {
      const intervalMs = source.intervalMs?.(this.#last[name]);
      this.#take(name, source, listed[name]);
      // Its loop may be waiting for the longer interval of a source that was not in use.
      const isDue = listed[name] === undefined || intervalMs !== source.intervalMs?.(listed[name]);
      if (isDue) this.#outdated.get(name)!.wake();
    }
    this.#isListed = true;
    this.#watchProblem = "";
  }

  async #followSource(name: SourceName, source: Source<unknown>, signal: AbortSignal): Promise<void> {
    const outdated = this.#outdated.get(name)!;
    for (let seen = 0; ;) {
      seen = await outdated.after(seen, signal, source.intervalMs?.(this.#last[name]));
      if (signal.aborted) return;
      if (!this.#isListed) continue;
      const { nodes, services } = this.#objects.lists();
      const question = {
        connection: this.#connection,
        nodes: Promise.resolve(nodes),
        services: Promise.resolve(services),
      };
      const answer = await this.#ask(source.ask(question));
      if (this.#take(name, source, answer)) this.#objectsChanged.wake();
      const isRepeated = answer === undefined && !source.intervalMs;
      if (isRepeated) outdated.wake();
      await pause(isRepeated ? RETRY_MS : LEADER_PAUSE_MS, signal);
    }
  }

  /** @returns whether the snapshot changes */
  #take(name: SourceName, { keepsLast }: Source<unknown>, answer: unknown): boolean {
    this.#last[name] = answer ?? this.#last[name];
    return this.#objects.setAnswer(name, keepsLast ? this.#last[name] : answer);
  }

  async #probe(signal: AbortSignal): Promise<void> {
    const connection = this.#connection;
    for (let silent = 0; !signal.aborted; await pause(PROBE_INTERVAL_MS, signal)) {
      try {
        const { nodes } = await connection.call(ControlService.listNodes, MANAGERS, PROBE_TIMEOUT_MS);
        if (this.#objects.setManagerStatuses(nodes)) this.#objectsChanged.wake();
        this.#probeProblem = connection.staleMs > 0 ? noLeaderText(connection.staleMs) : "";
        if (this.#objects.setLeaderless(await askIfLeaderless(connection))) this.#objectsChanged.wake();
        silent = 0;
      } catch (error) {
        this.#probeProblem = this.#explain(error);
        silent = error instanceof TimeoutError ? silent + 1 : 0;
        if (silent > 0 && silent % MAX_SILENT_PROBES === 0 && !signal.aborted) connection.close();
      }
    }
  }

  async #publish(signal: AbortSignal): Promise<void> {
    for (let seen = 0; ;) {
      seen = await this.#objectsChanged.after(seen, signal);
      if (signal.aborted) return;
      if (!this.#isListed) continue;
      this.#snapshot = this.#objects.snapshot();
      this.#snapshotTaken.wake();
      await pause(SNAPSHOT_PAUSE_MS, signal);
    }
  }

  /** The questions have no answer when a manager fails. Any other error is a defect, which {@link stale} shows until the next probe. */
  #ask<T>(question: Promise<T | undefined>): Promise<T | undefined> {
    return question.catch((error: unknown) => {
      this.#probeProblem = this.#explain(error);
      return undefined;
    });
  }

  #explain(error: unknown): string {
    if (!(error instanceof TimeoutError)) return (error as Error).message;
    return `the manager at ${this.#connection.address} does not answer; it is frozen, cut off or waiting for an election`;
  }
}
