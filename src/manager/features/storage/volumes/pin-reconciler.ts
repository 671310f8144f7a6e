/**
 * Keeps the pins up to date: it pins the copies that running tasks use, and asks the nodes about volumes that a service
 * names for the first time. It has a loop of its own, because it waits for nodes.
 */

import type { Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { VolumeCopy_Kind as CopyKind, type VolumePin } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { OWN_VOLUMES_LABEL } from "../../../../model/labels/task-label.js";
import { keepsVolumes } from "../../../../model/volumes/replica-volumes.js";
import { namesVolumes, tasksAtOnce, volumeUses } from "../../../../model/volumes/volume-use.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { Store } from "../../../../store/store.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import type { Selector } from "../../../../store/watch-hub.js";
import type { Reconciler } from "../../../loop/control-loop.js";
import { recoveryOf } from "../../../recovery-holds.js";
import { hasEnded, isWanted, stateOf } from "../../../task-rules/task-life.js";
import { adoptTask } from "./adopt-running-tasks.js";
import { keepsStartFirst } from "./exclusive-slots.js";
import { joinedWithoutPin, stackArrivesUntil } from "./expected-volumes.js";
import type { Surveyor } from "./node-survey.js";
import { serviceOf } from "./one-off-writers.js";
import { OWN_VOLUMES, withOwnVolumes } from "./own-volumes.js";
import { type PinRequester, planPin } from "./pin-plan.js";
import { KEPT_START_FIRST, PINS } from "./records.js";
import { roleOf } from "./task-demand.js";

/** How long a new volume waits for nodes that do not answer. Within this time a node that has failed is declared down, and an engine restarts. */
const PATIENCE_MS = 15_000;
/** The pause between surveys during that time. */
const RETRY_MS = 1000;
/** The pause between later surveys for a task that still waits, so that it notices copies that were added or removed by hand. */
const RESURVEY_MS = 30_000;

/** A volume about which the nodes are asked until it is settled. */
interface Inquiry {
  readonly sinceMs: number;
  dueMs: number;
  /** The services for which it has been asked. */
  readonly serviceIds: Set<string>;
}

export class PinReconciler implements Reconciler {
  readonly name = "volume pins";
  readonly selectors: readonly Selector[] = [{ kind: "task" }, { kind: "service" }, { kind: "node" }, PINS.selector];
  readonly #store: Store;
  readonly #surveyor: Pick<Surveyor, "survey">;
  readonly #changedTasks = new Set<string>();
  readonly #changedServices = new Set<string>();
  /** The tasks that may need an answer from the nodes. */
  readonly #asking = new Set<string>();
  readonly #inquiries = new Map<string, Inquiry>();

  constructor(store: Store, surveyor: Pick<Surveyor, "survey">) {
    this.#store = store;
    this.#surveyor = surveyor;
  }

  begin(read: StoreReader): void {
    for (const { id, spec } of read.all("service"))
      if (namesVolumes(spec?.task, spec?.annotations) || OWN_VOLUMES.get(read, spec?.annotations?.name ?? ""))
        this.#changedServices.add(id);
    for (const id of KEPT_START_FIRST.all(read)) this.#changedServices.add(id);
  }

  noticed(events: readonly StoreEvent[]): boolean {
    let isDue = false;
    for (const event of events) {
      if (event.kind === "task") this.#noticeTask(event.object, event.previous);
      else if (event.kind === "service") {
        const specs = [event.object.spec, event.previous?.spec];
        if (specs.some((spec) => namesVolumes(spec?.task, spec?.annotations)))
          this.#changedServices.add(event.object.id);
      } else if (event.kind === "node") {
        if (event.action === "update" && event.object.status?.state === event.previous?.status?.state) continue;
        for (const inquiry of this.#inquiries.values()) inquiry.dueMs = 0;
        isDue ||= this.#inquiries.size > 0;
      } else if (event.kind === "resource" && event.action === "remove") {
        this.#inquiries.delete(PINS.of(event.object).name);
        isDue = true;
      }
    }
    return isDue || this.#changedTasks.size + this.#changedServices.size > 0;
  }

  #noticeTask(task: Task, previous: Task | undefined): void {
    if (
      !namesVolumes(task.spec, task.serviceAnnotations) &&
      !keepsVolumes(task) &&
      task.annotations?.labels[OWN_VOLUMES_LABEL] === undefined
    )
      return;
    const state = stateOf(task);
    const isNews = !previous || (state !== stateOf(previous) && state >= TaskState.RUNNING);
    if (isNews) this.#changedTasks.add(task.id);
    if (!previous || !isWanted(previous) || isWanted(task)) return;
    // When a service is scaled down to one replica, the task that stays is adopted.
    const service = this.#store.view((read) => read.get("service", task.serviceId));
    if (tasksAtOnce(service?.spec) === 1) this.#changedServices.add(task.serviceId);
  }

  async reconcile(): Promise<number | undefined> {
    await this.#catchUp();
    const questions = this.#store.view((read) => this.#questions(read));
    const nowMs = this.#store.clock.now();
    for (const name of this.#inquiries.keys()) if (!questions.has(name)) this.#inquiries.delete(name);
    let nextMs: number | undefined;
    const due = [...questions].filter(([name, requesters]) => {
      const notBeforeMs = this.#store.view((read) => {
        const pin = PINS.get(read, name);
        // A node that has not reported since a recovery may have the data of a volume that seems new.
        if (!pin?.nodeId && recoveryOf(read)?.awaitedNodeIds.length) return nowMs + RETRY_MS;
        return pin ? 0 : stackArrivesUntil(read, requesters[0]!.service, nowMs);
      });
      if (notBeforeMs <= nowMs) return this.#isDue(name, requesters, nowMs);
      nextMs = Math.min(nextMs ?? notBeforeMs, notBeforeMs);
      return false;
    });
    if (due.length > 0) await this.#inquire(due, nowMs);
    for (const { dueMs } of this.#inquiries.values()) nextMs = Math.min(nextMs ?? dueMs, dueMs);
    return nextMs;
  }

  async #catchUp(): Promise<void> {
    const serviceIds = [...this.#changedServices];
    this.#changedServices.clear();
    const taskIds = new Set(this.#changedTasks);
    this.#changedTasks.clear();
    const isAnyRemoved = this.#store.view((read) => {
      for (const id of serviceIds) for (const task of read.find("task", "service", id)) taskIds.add(task.id);
      return serviceIds.some((id) => !read.get("service", id));
    });
    for (const id of taskIds) this.#asking.add(id);
    try {
      await this.#store.batch([...taskIds], adoptTask);
      await this.#store.batch(serviceIds, (tx, id) => {
        const service = tx.get("service", id);
        if (!service || !keepsStartFirst(tx, service)) KEPT_START_FIRST.remove(tx, id);
      });
      if (isAnyRemoved) await this.#removeObsolete();
    } catch (error) {
      for (const id of serviceIds) this.#changedServices.add(id);
      for (const id of taskIds) this.#changedTasks.add(id);
      throw error;
    }
  }

  async #removeObsolete(): Promise<void> {
    const obsolete = this.#store.view((read) => PINS.all(read).filter((pin) => isObsolete(pin, read)));
    await this.#store.batch(obsolete, (tx, pin) => {
      if (PINS.get(tx, pin.name) === pin) PINS.remove(tx, pin.name);
    });
  }

  /** Lists the volumes that tasks need an answer about, and forgets the tasks that will need none. */
  #questions(read: StoreReader): ReadonlyMap<string, readonly PinRequester[]> {
    const questions = new Map<string, PinRequester[]>();
    for (const id of this.#asking) {
      const task = read.get("task", id);
      const requesters = task ? requestersOf(task, read) : [];
      // The pin of a task that waits may yet be removed.
      if (requesters.length === 0 && !(task && isWaiting(task))) this.#asking.delete(id);
      for (const requester of requesters) {
        const known = questions.get(requester.use.name) ?? [];
        const same = known.findIndex(({ service }) => service.id === requester.service.id);
        if (same < 0) known.push(requester);
        else if (requester.isWaiting) known[same] = requester;
        questions.set(requester.use.name, known);
      }
    }
    return questions;
  }

  #isDue(name: string, requesters: readonly PinRequester[], nowMs: number): boolean {
    const inquiry = this.#inquiries.get(name);
    if (!inquiry || inquiry.dueMs <= nowMs) return true;
    return requesters.some(({ service, isWaiting: waits }) => waits && !inquiry.serviceIds.has(service.id));
  }

  async #inquire(due: readonly (readonly [string, readonly PinRequester[]])[], nowMs: number): Promise<void> {
    const store = this.#store;
    const seen = store.view((read) => new Map(due.map(([name]) => [name, PINS.get(read, name)])));
    const beside = store.view((read) => joinedWithoutPin([...seen.keys()], read));
    const survey = await this.#surveyor.survey([...seen.keys(), ...beside.keys()], true, "keep");
    // Pin the existing volumes of services that are deployed later first, so that new volumes join them.
    await store.batch([...beside], (tx, [name, requester]) => {
      const pin = planPin({ name, pin: undefined, requesters: [requester], survey: survey(name), isPatient: true }, tx);
      if (pin.nodeId !== "" && !PINS.get(tx, name)) PINS.put(tx, { ...pin, serviceIds: [] });
    });
    const isPatient = (name: string) => nowMs < (this.#inquiries.get(name)?.sinceMs ?? nowMs) + PATIENCE_MS;
    const overtaken = new Set<string>();
    await store.batch(due, (tx, [name, requesters]) => {
      const pin = PINS.get(tx, name);
      // A task or an operator has decided meanwhile, and what the nodes said may be out of date.
      if (pin !== seen.get(name)) overtaken.add(name);
      else PINS.put(tx, planPin({ name, pin, requesters, survey: survey(name), isPatient: isPatient(name) }, tx));
    });
    for (const [name, requesters] of due) {
      const pauseMs = isPatient(name) && survey(name).silent.size > 0 ? RETRY_MS : RESURVEY_MS;
      this.#inquiries.set(name, {
        sinceMs: this.#inquiries.get(name)?.sinceMs ?? nowMs,
        dueMs: overtaken.has(name) ? nowMs : store.clock.now() + pauseMs,
        serviceIds: new Set(requesters.flatMap(({ service, isWaiting: waits }) => (waits ? [service.id] : []))),
      });
    }
  }
}

function isWaiting(task: Task): boolean {
  return isWanted(task) && stateOf(task) < TaskState.ASSIGNED;
}

/** Lists the volumes of a task that are unknown, or whose pin may be what keeps it waiting. */
function requestersOf(task: Task, read: StoreReader): readonly PinRequester[] {
  const service = serviceOf(read, task);
  if (!service || !isWanted(task) || hasEnded(task)) return [];
  const waits = isWaiting(task);
  return volumeUses(withOwnVolumes(read, task)).flatMap((use) => {
    const pin = PINS.get(read, use.name);
    const role = roleOf(use, pin, service);
    const needsAnswer = waits
      ? role === "unknown" || (role === "bound" && !pin?.hasData)
      : role === "unknown" && Boolean(pin?.nodeId);
    return needsAnswer ? [{ service, use, slot: task.slot, isWaiting: waits }] : [];
  });
}

/** Whether a pin says nothing that the nodes could not tell again, and no service needs it. */
function isObsolete(pin: VolumePin, read: StoreReader): boolean {
  const { nodeId, moveId, isReleased, copies, serviceIds, spreadServices } = pin;
  if (nodeId !== "" || moveId !== "" || (isReleased && copies.length > 0)) return false;
  if (copies.some(({ kind }) => kind === CopyKind.LOCAL)) return false;
  const hasNamed = spreadServices.some((name) => read.find("service", "name", nameKey(name)).length > 0);
  return !hasNamed && !serviceIds.some((id) => read.get("service", id));
}
