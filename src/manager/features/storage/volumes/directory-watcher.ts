/** Asks the nodes whether services have written to their bind mounts, and records the ties that follow. It waits for nodes, so it has a loop of its own. */

import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { type DirectoryFiles, VolumeAccessService } from "../../../../api/generated/tswarm/v1/volumes.js";
import { timestampMs } from "../../../../api/time.js";
import { mapConcurrently } from "../../../../async/map-concurrently.js";
import { nodeMatches } from "../../../../model/constraint.js";
import { isDockerNode } from "../../../../model/labels/node-labels.js";
import { DATA_DEFAULTS_LEVEL } from "../../../../model/nodes/levels.js";
import { acceptsTasks } from "../../../../model/nodes/node-state.js";
import { serverVolumes } from "../../../../model/volumes/database-servers.js";
import { serverMounts } from "../../../../model/volumes/server-mounts.js";
import { bindsData } from "../../../../model/volumes/unpinned-data.js";
import { directoryOf } from "../../../../model/volumes/volume-directories.js";
import { StatusError } from "../../../../rpc/status-error.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { Store } from "../../../../store/store.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import type { Selector } from "../../../../store/watch-hub.js";
import { forEachNode, type NodeCaller } from "../../../access/own-call.js";
import { nodeNameOf, serviceName } from "../../../calls/names.js";
import { LEVELS, levelOf } from "../../../cluster-level.js";
import { mayBeginDefault } from "../../../derived-defaults.js";
import type { Reconciler } from "../../../loop/control-loop.js";
import { createdMs } from "../../../orchestrator/slot.js";
import type { RecordWriter } from "../../../resource-records.js";
import { readConstraints } from "../../../scheduler/requirements.js";
import { isOnNode, stateOf } from "../../../task-rules/task-life.js";
import {
  awaitsAnswer,
  changeDirectories,
  DIRECTORIES,
  type DirectoryTie,
  isRunning,
  openPaths,
  tiePathsOfTask,
  waitingTask,
  writtenBy,
} from "./directory-ties.js";
import { SERVED_SHARES, SOLE_SERVERS } from "./records.js";
import { isSoleServer, recordShares, recordSoleServer } from "./sole-servers.js";

/** If a node fails between a service's first write and the next look, the service starts on another node. */
const LOOK_INTERVAL_MS = 2000;
/** A directory with old files is mostly configuration, and costs more to look into. Its pause grows as this share of the task's age. */
const SHARE_OF_AGE = 1 / 60;
/** The longest pause. It is also that for a directory that is on a share, or that other nodes have too, about which all nodes are asked. */
const LONG_INTERVAL_MS = 60_000;
/** How long a task waits for a node that is up, but does not say what the task's predecessor has written. */
const ANSWER_LIMIT_MS = 120_000;
/** A node answers within a second. */
const ASK_TIMEOUT_MS = 3000;
const SERVICES_AT_ONCE = 16;

export class DirectoryWatcher implements Reconciler {
  readonly name = "directory ties";
  readonly selectors: readonly Selector[] = [{ kind: "task" }, { kind: "service" }, { kind: "node" }, LEVELS.selector];
  readonly #store: Store;
  readonly #caller: NodeCaller;
  /** When each service is to be looked at next. */
  readonly #dueMs = new Map<string, number>();

  constructor(store: Store, caller: NodeCaller) {
    this.#store = store;
    this.#caller = caller;
  }

  begin(read: StoreReader): void {
    for (const service of read.all("service")) if (isWatched(service)) this.#dueMs.set(service.id, 0);
    for (const id of SOLE_SERVERS.all(read)) this.#dueMs.set(id, 0);
    for (const { serviceId } of SERVED_SHARES.all(read)) this.#dueMs.set(serviceId, 0);
  }

  noticed(events: readonly StoreEvent[]): boolean {
    let isDue = false;
    for (const event of events) {
      if (event.kind === "task") {
        const { object: task, previous } = event;
        const isSame = previous && stateOf(previous) === stateOf(task) && previous.desiredState === task.desiredState;
        if (isSame || !bindsData(task.spec)) continue;
        this.#dueMs.set(task.serviceId, 0);
      } else if (event.kind === "service") {
        if (![event.object, event.previous].some(isWatched)) continue;
        this.#dueMs.set(event.object.id, 0);
      } else {
        // A default may begin when the level has risen, or the last of Docker's nodes has gone.
        const wasDocker =
          event.kind === "node" && [event.object, event.previous].some((one) => isDockerNode(one?.description));
        if (event.kind === "node" && !wasDocker) continue;
        this.#store.view((read) => this.begin(read));
      }
      isDue = true;
    }
    return isDue;
  }

  async reconcile(): Promise<number | undefined> {
    const { clock } = this.#store;
    const due = [...this.#dueMs].flatMap(([id, atMs]) => (atMs <= clock.now() ? id : []));
    await mapConcurrently(due, SERVICES_AT_ONCE, async (id) => {
      this.#dueMs.delete(id);
      let pauseMs: number | undefined = 0;
      try {
        pauseMs = await this.look(id);
      } finally {
        if (pauseMs !== undefined && !this.#dueMs.has(id)) this.#dueMs.set(id, clock.now() + pauseMs);
      }
    });
    return this.#dueMs.size === 0 ? undefined : this.#dueMs.values().reduce((a, b) => Math.min(a, b));
  }

  /** Brings the records of the services on a node up to date. */
  async lookAtNode(nodeId: string): Promise<void> {
    const tasks = this.#store.view((read) => read.find("task", "node", nodeId)).filter(({ spec }) => bindsData(spec));
    await mapConcurrently([...new Set(tasks.map(({ serviceId }) => serviceId))], SERVICES_AT_ONCE, (id) =>
      this.look(id),
    );
  }

  /** Brings the records of a service up to date. @returns the pause until the next look; undefined if none is needed */
  async look(serviceId: string): Promise<number | undefined> {
    const store = this.#store;
    if (store.view(levelOf) < DATA_DEFAULTS_LEVEL) return undefined;
    await store.update((tx) => {
      recordSoleServer(tx, serviceId);
      updateTies(tx, serviceId);
    });
    const service = store.view((read) => read.get("service", serviceId));
    if (!service) return undefined;
    await this.#checkShares(service);
    await this.#checkInherited(service);
    const { open, waiting } = store.view((read) => ({
      open: openPaths(read, service),
      waiting: waitingTask(read, service),
    }));
    if (!open) return undefined;
    const { nodeId } = open.task;
    const own = await this.#ask(nodeId, open.paths, store.clock.now() - timestampMs(service.meta?.createdAt));
    const elsewhere = await this.#filledElsewhere(service, nodeId, own?.written ?? []);
    const paths = own?.written.filter((path) => !elsewhere.has(path)) ?? [];
    const isAnswered = own?.onDisk.every((path) => own.empty.includes(path) || own.filled.includes(path)) === true;
    const isOverdue = waiting !== undefined && store.clock.now() - createdMs(waiting) > ANSWER_LIMIT_MS;
    const isSettled = isAnswered || isOverdue;
    await store.update((tx) => {
      const now = openPaths(tx, service);
      const added = now?.task.nodeId === nodeId ? paths.filter((path) => now.paths.includes(path)) : [];
      if (added.length > 0) addTies(tx, service, nodeId, added);
      if (waiting && isSettled && awaitsAnswer(tx, waiting, service))
        changeDirectories(tx, serviceName(service), () => ({ askedFor: waiting.id }));
    });
    if (waiting && !isSettled && store.view((read) => awaitsAnswer(read, waiting, service))) return LOOK_INTERVAL_MS;
    if (!isRunning(open.task)) return own ? undefined : LONG_INTERVAL_MS;
    return pauseAfter(own, store.clock.now() - createdMs(open.task));
  }

  /** Asks the node of a server whether its data is on a share, on which no other host may then start a server. */
  async #checkShares(service: Service): Promise<void> {
    const task = this.#store.view((read) =>
      isSoleServer(read, service) ? read.find("task", "service", service.id).find(isOnNode) : undefined,
    );
    const paths = task ? serverVolumes(task, service).flatMap(({ name }) => directoryOf(name) ?? []) : [];
    const answer = task && paths.length > 0 ? await this.#ask(task.nodeId, paths) : undefined;
    if (answer) await this.#store.update((tx) => recordShares(tx, service.id, answer.shared));
  }

  /** Confirms the ties that a new service has from an earlier one, unless somebody has deleted the files in between. */
  async #checkInherited(service: Service): Promise<void> {
    const inherited = this.#store
      .view((read) => writtenBy(read, service))
      .filter((tie) => tie.serviceId !== service.id);
    for (const tie of inherited) {
      const answer = await this.#ask(tie.nodeId, [tie.path]);
      if (!answer) continue;
      const next = answer.empty.includes(tie.path) ? [] : [{ ...tie, serviceId: service.id }];
      await this.#store.update((tx) =>
        changeDirectories(tx, serviceName(service), ({ ties }) => ({
          ties: ties.flatMap((one) => (one.path === tie.path && one.nodeId === tie.nodeId ? next : [one])),
        })),
      );
    }
  }

  /** Selects the paths at which another node that could run the service has files. */
  async #filledElsewhere({ spec }: Service, nodeId: string, paths: readonly string[]): Promise<ReadonlySet<string>> {
    const constraints = readConstraints(spec?.task?.placement?.constraints ?? []) ?? [];
    const nodes = paths.length > 0 ? this.#store.view((read) => read.all("node")) : [];
    const filled = new Set<string>();
    await forEachNode(
      nodes.filter((node) => node.id !== nodeId && acceptsTasks(node) && nodeMatches(constraints, node)),
      async ({ id }) => {
        for (const path of (await this.#ask(id, paths))?.filled ?? []) filled.add(path);
      },
    );
    return filled;
  }

  /** @returns undefined when the node does not answer */
  async #ask(nodeId: string, paths: readonly string[], withinMs = 0): Promise<DirectoryFiles | undefined> {
    const node = this.#store.view((read) => read.get("node", nodeId));
    if (node?.status?.state !== NodeState.READY || isDockerNode(node.description)) return undefined;
    try {
      const request = { nodeId, paths, writtenWithinMs: Math.max(0, Math.ceil(withinMs)) };
      return (await this.#caller.ask(VolumeAccessService.findDirectories, request, ASK_TIMEOUT_MS)).files;
    } catch (error) {
      if (error instanceof StatusError) return undefined;
      throw error;
    }
  }
}

/** Returns the pause until the next look into the directories of a running task. */
function pauseAfter(files: DirectoryFiles | undefined, taskAgeMs: number): number {
  if (files?.onDisk.every((path) => files.written.includes(path))) return LONG_INTERVAL_MS;
  if (files?.empty.length !== 0) return LOOK_INTERVAL_MS;
  return Math.min(LONG_INTERVAL_MS, Math.max(LOOK_INTERVAL_MS, taskAgeMs * SHARE_OF_AGE));
}

function isWatched(service: Service | undefined): boolean {
  const { task, annotations } = service?.spec ?? {};
  return bindsData(task) || serverMounts(task, annotations).length > 0;
}

function addTies(tx: RecordWriter, service: Service, nodeId: string, paths: readonly string[]): void {
  changeDirectories(tx, serviceName(service), ({ ties, isChanged }) => {
    const state = isChanged && mayBeginDefault(tx) ? "tied" : "untied";
    const place = { nodeId, nodeName: nodeNameOf(tx, nodeId), serviceId: service.id, state } as const;
    const others = ties.filter((tie) => tie.nodeId !== nodeId || !paths.includes(tie.path));
    return { ties: [...others, ...paths.map((path) => ({ path, ...place }))] };
  });
}

/** Marks the directories that a service has left, and drops the records that say nothing about a service that is gone. */
function updateTies(tx: RecordWriter, serviceId: string): void {
  const service = tx.get("service", serviceId);
  if (!service) {
    for (const { serviceName: name, ties } of DIRECTORIES.all(tx)) {
      const isNeeded = ties.some(({ state, nodeId }) => state !== "left" && tx.get("node", nodeId));
      if (!isNeeded && tx.find("service", "name", nameKey(name)).length === 0) DIRECTORIES.remove(tx, name);
    }
    return;
  }
  if (!DIRECTORIES.get(tx, serviceName(service))?.ties.length) return;
  const running = tx.find("task", "service", serviceId).filter(isRunning);
  const updated = (tie: DirectoryTie): readonly DirectoryTie[] => {
    const users = running.filter((task) => bindsSource(task, tie.path, service));
    if (users.length === 0 || users.some(({ nodeId }) => nodeId === tie.nodeId)) return [tie];
    // A service that has pinned the directory, or declared it a cache, has moved on purpose.
    return tiePathsOfTask(users[0]!, service).includes(tie.path) ? [{ ...tie, state: "left" }] : [];
  };
  changeDirectories(tx, serviceName(service), ({ ties }) => ({ ties: ties.flatMap(updated) }));
}

/** Whether a task mounts a path, whatever the labels of its service say. */
function bindsSource(task: Task, path: string, service: Service): boolean {
  const annotations = { ...service.spec!.annotations!, labels: {} };
  return tiePathsOfTask(task, { ...service, spec: { ...service.spec!, annotations } }).includes(path);
}
