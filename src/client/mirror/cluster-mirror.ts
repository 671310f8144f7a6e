/** Keeps a copy of the cluster's objects up to date, and knows when and why it is not. */

import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { WatchActionKind, type WatchRequest, WatchService } from "../../api/generated/docker/swarmkit/v1/watch.js";
import { pause } from "../../async/timeout.js";
import { Wakeup } from "../../async/wakeup.js";
import { findBackups } from "../backups/calls.js";
import { askForIngress, askForPins, askForStrategy, type ClusterSnapshot } from "../cluster-snapshot.js";
import { type Connection, TimeoutError } from "../connection.js";
import { findUsedImages } from "../image/kept-images.js";
import { findSchedules } from "../jobs/calls.js";
import { askIfLeaderless } from "../leaderless.js";
import { askForReports } from "../node-reports.js";
import { findNotificationTargets } from "../notification-targets.js";
import { listNetworks, listNodes, listServices, listTasks, nodesRequest } from "../objects.js";
import { MirroredObjects } from "./mirrored-objects.js";
import { type Answer, outdatedBy, WATCHED_KINDS } from "./outdated.js";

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
/** Counts, proxies and orders change without a write, so the ingress is polled: rarely while it is off, which a write ends. */
const INGRESS_INTERVAL_MS = { on: 2000, off: 30_000 };
/** Backups become overdue without a write, so they are polled likewise. */
const BACKUPS_INTERVAL_MS = { on: 2000, off: 30_000 };
/** The problem of a schedule also depends on the managers and the time, which its record does not show. */
const SCHEDULES_INTERVAL_MS = { on: 2000, off: 30_000 };
/** The queues of notification targets are not watched, nor is the cluster's placement strategy, which is read with them. */
const NOTIFICATIONS_INTERVAL_MS = 30_000;
/** Copies of images come and go without a write. The leader is asked only while a service has such an image. */
const IMAGES_INTERVAL_MS = 5000;
/** Each node is asked for its report, so a large cluster is asked less often. */
const REPORTS_INTERVAL_MS = { least: 5000, perNode: 50 };
/** The delay before the objects are listed again after an error. */
const RETRY_MS = 1000;
/** A watch is silent both when nothing changes and when its manager is frozen, so the manager is asked a small question. */
const PROBE_INTERVAL_MS = 2000;
const PROBE_TIMEOUT_MS = 3000;
/** After so many probes without an answer the connection is opened anew: that to a host without power never ends by itself. */
const MAX_SILENT_PROBES = 3;

const NO_LEADER =
  "the managers have no leader: nodes and tasks are shown as this manager's node sees them, the rest is the last agreed state, and nothing can be changed until more than half of them are online";

export class ClusterMirror {
  readonly #connection: Connection;
  readonly #objects = new MirroredObjects();
  readonly #objectsChanged = new Wakeup();
  readonly #outdated: Readonly<Record<Answer, Wakeup>> = {
    pins: new Wakeup(),
    ingress: new Wakeup(),
    backups: new Wakeup(),
    schedules: new Wakeup(),
    notifications: new Wakeup(),
  };
  readonly #snapshotTaken = new Wakeup();
  #snapshot: ClusterSnapshot | undefined;
  #isListed = false;
  /** What the last leader that answered has said. */
  #isIngressOn = false;
  #hasBackups = false;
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
      this.#followPins(signal),
      this.#followIngress(signal),
      this.#followBackups(signal),
      this.#followSchedules(signal),
      this.#followNotifications(signal),
      this.#followImages(signal),
      this.#followReports(signal),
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
        for (const answer of outdatedBy(event, this.#isIngressOn)) this.#outdated[answer].wake();
      }
      this.#objectsChanged.wake();
    }
  }

  async #list(): Promise<void> {
    const connection = this.#connection;
    const listedNodes = listNodes(connection);
    const [nodes, services, tasks, networks, pins, ingress, backups, schedules, strategy, reports] = await Promise.all([
      listedNodes,
      listServices(connection),
      listTasks(connection),
      listNetworks(connection),
      askForPins(connection),
      askForIngress(connection),
      findBackups(connection),
      findSchedules(connection),
      askForStrategy(connection),
      listedNodes.then((all) => askForReports(connection, all)),
    ]);
    this.#objects.setLeaderless(await askIfLeaderless(connection));
    this.#objects.replace({ nodes, services, tasks, networks });
    this.#objects.setPins(pins);
    this.#objects.setIngress(ingress);
    this.#objects.setBackups(backups);
    this.#objects.setSchedules(schedules);
    this.#objects.setStrategy(strategy);
    this.#objects.setReports(reports);
    this.#isListed = true;
    this.#watchProblem = "";
    if (schedules?.length !== 0) this.#outdated.schedules.wake();
    this.#outdated.notifications.wake();
    if (!pins) this.#outdated.pins.wake();
    if (!ingress || ingress.settings?.isEnabled) this.#outdated.ingress.wake();
    if (!backups || backups.targets.length > 0) this.#outdated.backups.wake();
  }

  async #followPins(signal: AbortSignal): Promise<void> {
    for (let seen = 0; ; ) {
      seen = await this.#outdated.pins.after(seen, signal);
      if (signal.aborted) return;
      const pins = await this.#ask(askForPins(this.#connection));
      if (this.#objects.setPins(pins)) this.#objectsChanged.wake();
      if (!pins) this.#outdated.pins.wake();
      await pause(pins ? LEADER_PAUSE_MS : RETRY_MS, signal);
    }
  }

  async #followIngress(signal: AbortSignal): Promise<void> {
    for (let seen = 0; ; ) {
      seen = await this.#outdated.ingress.after(seen, signal, INGRESS_INTERVAL_MS[this.#isIngressOn ? "on" : "off"]);
      if (signal.aborted) return;
      const ingress = await this.#ask(askForIngress(this.#connection));
      if (ingress) this.#isIngressOn = ingress.settings?.isEnabled ?? false;
      if (this.#objects.setIngress(ingress)) this.#objectsChanged.wake();
      await pause(LEADER_PAUSE_MS, signal);
    }
  }

  async #followBackups(signal: AbortSignal): Promise<void> {
    for (let seen = 0; ; ) {
      seen = await this.#outdated.backups.after(seen, signal, BACKUPS_INTERVAL_MS[this.#hasBackups ? "on" : "off"]);
      if (signal.aborted) return;
      const backups = await this.#ask(findBackups(this.#connection));
      if (backups) this.#hasBackups = backups.targets.length > 0;
      if (this.#objects.setBackups(backups)) this.#objectsChanged.wake();
      await pause(LEADER_PAUSE_MS, signal);
    }
  }

  async #followSchedules(signal: AbortSignal): Promise<void> {
    for (let seen = 0; ; ) {
      const intervalMs = SCHEDULES_INTERVAL_MS[this.#objects.hasSchedules ? "on" : "off"];
      seen = await this.#outdated.schedules.after(seen, signal, intervalMs);
      if (signal.aborted) return;
      const schedules = await this.#ask(findSchedules(this.#connection));
      if (this.#objects.setSchedules(schedules)) this.#objectsChanged.wake();
      await pause(LEADER_PAUSE_MS, signal);
    }
  }

  async #followNotifications(signal: AbortSignal): Promise<void> {
    for (let seen = 0; ; ) {
      seen = await this.#outdated.notifications.after(seen, signal, NOTIFICATIONS_INTERVAL_MS);
      if (signal.aborted) return;
      const targets = await this.#ask(findNotificationTargets(this.#connection));
      if (this.#objects.setNotifications(targets)) this.#objectsChanged.wake();
      const strategy = await this.#ask(askForStrategy(this.#connection));
      if (strategy && this.#objects.setStrategy(strategy)) this.#objectsChanged.wake();
      await pause(LEADER_PAUSE_MS, signal);
    }
  }

  async #followImages(signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await pause(IMAGES_INTERVAL_MS, signal)) {
      const services = this.#snapshot?.services.values() ?? [];
      const images = await this.#ask(findUsedImages(this.#connection, services));
      if (this.#objects.setImages(images)) this.#objectsChanged.wake();
    }
  }

  async #followReports(signal: AbortSignal): Promise<void> {
    const { least, perNode } = REPORTS_INTERVAL_MS;
    for (;;) {
      await pause(Math.max(least, perNode * (this.#snapshot?.nodes.size ?? 0)), signal);
      if (signal.aborted) return;
      const reports = this.#snapshot && (await askForReports(this.#connection, this.#snapshot.nodes.values()));
      if (reports && this.#objects.setReports(reports)) this.#objectsChanged.wake();
    }
  }

  async #probe(signal: AbortSignal): Promise<void> {
    const connection = this.#connection;
    for (let silent = 0; !signal.aborted; await pause(PROBE_INTERVAL_MS, signal)) {
      try {
        const { nodes } = await connection.call(ControlService.listNodes, MANAGERS, PROBE_TIMEOUT_MS);
        if (this.#objects.setManagerStatuses(nodes)) this.#objectsChanged.wake();
        this.#probeProblem = connection.staleMs > 0 ? NO_LEADER : "";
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
    for (let seen = 0; ; ) {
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
    return `the manager at ${this.#connection.address} does not answer: it is frozen, cut off or waiting for an election`;
  }
}
