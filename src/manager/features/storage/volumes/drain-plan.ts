/** Predicts which volumes and tasks a drain could not move, by running the real code on a copy of the store. */

import type { Node, Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type {
  DrainPlan,
  DrainPlan_Move as Move,
  PlanDrainRequest,
  DrainPlan_Finding as ServiceNote,
} from "../../../../api/generated/tswarm/v1/drains.js";
import { hasSchedule } from "../../../../model/schedules/labels.js";
import { ownerName } from "../../../../model/sidecars.js";
import { missingAdvice } from "../../../../model/volumes/lost-data-advice.js";
import { volumeUses } from "../../../../model/volumes/volume-use.js";
import { failedPrecondition, StatusError } from "../../../../rpc/status-error.js";
import type { Store } from "../../../../store/store.js";
import { type StoreReader, taskSlotKey } from "../../../../store/tables.js";
import { hostnameOf, serviceName } from "../../../calls/names.js";
import { existing } from "../../../calls/refusals.js";
import { inVersionOf } from "../../../orchestrator/new-task.js";
import { whyNoRestart } from "../../../orchestrator/restart.js";
import type { TaskHooks } from "../../../orchestrator/task-hooks.js";
import { updateSettings } from "../../../orchestrator/update-settings.js";
import { MAX_PLANNED_TASKS, plannedTask } from "../../../scheduler/plan-placement.js";
import { TrialSchedule } from "../../../scheduler/trial-schedule.js";
import { whyBudgetWaits } from "../../../task-rules/budget.js";
import { hasEnded, isOnNode, isWanted } from "../../../task-rules/task-life.js";
import { checkNoDirectory, startMove, volumeGroup } from "./move-start.js";
import type { Survey, Surveyor, VolumeSurvey } from "./node-survey.js";
import { MOVES, PINS, pinnedTo } from "./records.js";
import { unlocked } from "./volume-lock.js";
import { checkVolumeName } from "./volume-pins-service.js";
import { isTiedTo } from "./volume-users.js";

/** @throws StatusError */
export async function planDrain(
  { store, features }: { readonly store: Store; readonly features: TaskHooks },
  surveyor: Pick<Surveyor, "survey">,
  { nodeId, volumes }: PlanDrainRequest,
): Promise<DrainPlan> {
  for (const name of volumes) checkVolumeName(name);
  const survey = await surveyor.survey(volumes, false, "listed");
  return store.view((read) =>
    new TrialDrain(read, existing(read, "node", nodeId), features, store.clock.now()).run(volumes, survey),
  );
}

class TrialDrain {
  readonly #read: StoreReader;
  readonly #node: Node;
  readonly #features: TaskHooks;
  readonly #nowMs: number;
  readonly #trial: TrialSchedule;
  /** The tasks that have yet to get another node. */
  readonly #unmoved: Set<Task>;
  /** The volumes whose moves have been tried. */
  readonly #tried = new Set<string>();
  readonly #unplaced: ServiceNote[] = [];
  readonly #ending: ServiceNote[] = [];

  constructor(read: StoreReader, node: Node, features: TaskHooks, nowMs: number) {
    this.#read = read;
    this.#node = node;
    this.#features = features;
    this.#nowMs = nowMs;
    this.#trial = new TrialSchedule(read, features, nowMs);
    this.#unmoved = new Set(tasksToPlace(read, node.id));
  }

  run(volumes: readonly string[], survey: Survey): DrainPlan {
    const read = this.#read;
    const here = read.find("task", "node", this.#node.id).filter(isOnNode);
    this.#trial.setNode(drained(this.#node));
    const moves = volumes.flatMap((name) => this.#move(name, survey) ?? []);
    for (const task of here) this.#trial.end(task);
    for (const task of this.#unmoved) this.#drain(task);
    for (const service of read.all("service")) if (hasSchedule(service.spec)) this.#checkNextRun(service);
    const waiting: ServiceNote[] = [];
    for (const task of here.filter(isWanted)) {
      const service = read.get("service", task.serviceId);
      if (!service) continue;
      note(waiting, service, whyBudgetWaits(read, [task]));
      if (service.spec?.mode?.$case === "global" && !this.#trial.view.state.service(service.id)) {
        note(this.#ending, service, "it is a global service, and runs on no other node");
      }
    }
    return { moves, unplaced: this.#unplaced, ending: this.#ending, waiting };
  }

  /** @returns undefined when there is nothing to move */
  #move(name: string, survey: Survey): Move | undefined {
    if (this.#tried.has(name)) return undefined;
    const { store, view } = this.#trial;
    const { names: volumes, slots } = volumeGroup(store, name);
    const { found, silent } = survey(name);
    if (slots.length === 0 && !found.has(this.#node.id) && !silent.has(this.#node.id)) return undefined;
    for (const one of volumes) this.#tried.add(one);
    try {
      checkNoDirectory(store, name, "");
      for (const one of volumes) checkSendable(one, survey(one), this.#node);
      const request = { id: "planned", name, toNodeId: "", survey, nowMs: this.#nowMs };
      const move = startMove(store, { ...request, features: this.#features, view })!;
      MOVES.remove(store, move.id);
      for (const one of volumes) PINS.put(store, unlocked(pinnedTo(PINS.get(store, one)!, store, move.toNodeId)));
      const followers = [...this.#unmoved].filter(
        (task) =>
          slots.some(({ service, slot }) => service.id === task.serviceId && slot === task.slot) ||
          this.#volumesOf(task).some((one) => volumes.includes(one)),
      );
      for (const task of followers) this.#trial.end(task);
      for (const task of followers) this.#replace(task);
      return { volumes, toNodeName: move.toNodeName, refusal: "" };
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      return { volumes, toNodeName: "", refusal: error.message, refusalKind: error.refusal?.kind };
    }
  }

  #drain(task: Task): void {
    if (this.#hasVolumeHere(task)) return;
    this.#trial.end(task);
    const reason = whyNoRestart({ number: task.slot, nodeId: "", tasks: [task] }, task);
    // A sidecar is replaced with its owner, whatever its restart policy says.
    if (reason === undefined || ownerName(task.spec) !== undefined) this.#replace(task);
    else note(this.#ending, this.#serviceOf(task), reason);
  }

  #replace(task: Task): void {
    this.#unmoved.delete(task);
    const service = this.#serviceOf(task);
    const source = updateSettings(service).isPaused
      ? inVersionOf(service, task)
      : (this.#features.taskSource(this.#read, service, task) ?? service);
    const reason = this.#trial.start(source, task.slot);
    if (reason && (task.nodeId !== "" || this.#fitsHere(source, task.slot))) note(this.#unplaced, service, reason);
  }

  #checkNextRun(service: Service): void {
    // A run on another node has found room, and would be in the way of the next one.
    if (this.#trial.view.state.service(service.id) || this.#hasVolumeHere(plannedTask(service))) return;
    const slot = service.spec?.mode?.$case === "globalJob" ? 0 : 1;
    const reason = this.#trial.refusal(service, slot);
    if (reason && this.#fitsHere(service, slot)) note(this.#unplaced, service, reason);
  }

  /** Whether one of the task's volumes stays on the node. */
  #hasVolumeHere(task: Task): boolean {
    return this.#volumesOf(task).some((name) => PINS.get(this.#trial.store, name)?.nodeId === this.#node.id);
  }

  /** Whether the task would fit on the node without the drain. If not, the drain is not why it has no node. */
  #fitsHere(service: Service, slot: number): boolean {
    this.#trial.setNode(activated(this.#node));
    const refusal = this.#trial.refusal(service, slot);
    this.#trial.setNode(drained(this.#node));
    return refusal === undefined;
  }

  #volumesOf(task: Task): readonly string[] {
    return volumeUses(task).flatMap((use) => (isTiedTo(use, this.#serviceOf(task), this.#read) ? use.name : []));
  }

  #serviceOf({ serviceId }: Task): Service {
    return this.#read.get("service", serviceId)!;
  }
}

/** Returns a task of each slot that is on the node, or on none, as after an earlier drain. Sidecars come last. */
function tasksToPlace(read: StoreReader, nodeId: string): readonly Task[] {
  const isAlive = (task: Task) => task.slot > 0 && isWanted(task) && !hasEnded(task);
  const pending = read.all("task").filter((task) => task.nodeId === "" && isAlive(task));
  const slots = new Map<string, Task>();
  for (const task of [...read.find("task", "node", nodeId).filter(isAlive), ...pending.slice(0, MAX_PLANNED_TASKS)]) {
    const key = taskSlotKey(task);
    const isElsewhere = read
      .find("task", "slot", key)
      .some((one) => isAlive(one) && !["", nodeId].includes(one.nodeId));
    if (!isElsewhere && !slots.has(key) && read.get("service", task.serviceId)) slots.set(key, task);
  }
  const isSidecar = ({ spec }: Task) => Number(ownerName(spec) !== undefined);
  return [...slots.values()].sort((a, b) => isSidecar(a) - isSidecar(b));
}

/** Refuses what the node itself would refuse when the move begins, as far as a survey shows it. @throws StatusError */
function checkSendable(name: string, { found, silent }: VolumeSurvey, node: Node): void {
  const copy = found.get(node.id);
  if (!copy && !silent.has(node.id)) {
    throw failedPrecondition(`volume ${name} is missing on node ${hostnameOf(node)}: ${missingAdvice(name)}`);
  }
  if (Object.keys(copy?.options ?? {}).length > 0) {
    throw failedPrecondition(
      `volume ${name} cannot be moved, because its driver options determine the location of its data; ` +
        "copy the data into a volume without driver options",
    );
  }
}

function drained(node: Node): Node {
  return { ...node, spec: { ...node.spec!, availability: Availability.DRAIN } };
}

function activated(node: Node): Node {
  const status = { ...node.status!, state: NodeState.READY };
  return { ...node, status, spec: { ...node.spec!, availability: Availability.ACTIVE } };
}

/** Keeps the first reason of each service. */
function note(findings: ServiceNote[], service: Service, reason: string | undefined): void {
  const name = serviceName(service);
  if (reason && !findings.some((one) => one.serviceName === name)) findings.push({ serviceName: name, reason });
}
