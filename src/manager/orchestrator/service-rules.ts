/** The rules that one version of a service sets for its tasks. They are computed anew when the service changes. */

import type { Network, Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type Constraint, nodeMatches, parseConstraints } from "../../model/constraint.js";
import { whyNotOnDocker } from "../../model/docker/docker-limits.js";
import { serviceRouting } from "../../model/ingress/http-routes.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { allowLabelOf } from "../../model/network/allow-list-labels.js";
import { hasNativeIpv6 } from "../../model/ports/native-ipv6.js";
import { restrictsPorts } from "../../model/ports/publish-label.js";
import { type CrashTolerance, crashTolerance } from "../../model/verdict/crashes.js";
import type { PlanFacts } from "../../model/verdict/facts.js";
import { DirtyCheck } from "./dirty.js";
import { iterationOf, specOf } from "./new-task.js";
import type { SlotRules } from "./reconcile-slot.js";
import type { Slot } from "./slot.js";
import { meaningOfEnd, type ProgressRules } from "./slot-progress.js";
import { isMadeBy, isMadeByUpdate, lastUpdate, updateInProgress } from "./task-marks.js";
import { type UpdateSettings, updateSettings } from "./update-settings.js";

export class ServiceRules implements SlotRules, ProgressRules {
  readonly service: Service;
  readonly update: string | undefined;
  readonly lastUpdate: string | undefined;
  readonly settings: UpdateSettings;
  /** The current iteration of a job; undefined for services that are not jobs. */
  readonly iteration: number | undefined;
  /** The desired state that the service's tasks reach in the end. */
  readonly goal: TaskState.RUNNING | TaskState.COMPLETE;
  readonly #check: DirtyCheck;
  readonly #nodeOf: (id: string) => Node | undefined;
  readonly #constraints: readonly Constraint[];
  readonly #networkOf: (id: string) => Network | undefined;
  readonly #planFacts: ((service: Service) => PlanFacts | undefined) | undefined;
  #avoidsDocker: boolean | undefined;
  #crashTolerance: CrashTolerance | undefined;

  /**
   * Derives the rules from a service.
   * @param before earlier rules of the same service, whose cached comparisons are kept if the specification is the same
   */
  constructor(
    service: Service,
    nodeOf: (id: string) => Node | undefined,
    before?: ServiceRules,
    networkOf: (id: string) => Network | undefined = () => undefined,
    replacesForRoutes = false,
    planFacts?: (service: Service) => PlanFacts | undefined,
  ) {
    this.#planFacts = planFacts;
    this.#networkOf = networkOf;
    this.service = service;
    this.update = updateInProgress(service);
    this.lastUpdate = lastUpdate(service);
    this.settings = updateSettings(service);
    this.iteration = iterationOf(service);
    this.goal = this.iteration === undefined ? TaskState.RUNNING : TaskState.COMPLETE;
    const isSame = before?.service.spec === service.spec && before?.service.specVersion === service.specVersion;
    this.#check = before && isSame ? before.#check : new DirtyCheck(service, replacesForRoutes);
    this.#constraints = before && isSame ? before.#constraints : parse(service);
    this.#nodeOf = nodeOf;
  }

  get isGlobal(): boolean {
    const mode = this.service.spec?.mode?.$case;
    return mode === "global" || mode === "globalJob";
  }

  fits(node: Node): boolean {
    if (!nodeMatches(this.#constraints, node)) return false;
    if (!isDockerNode(node.description)) return true;
    if (allowLabelOf(this.service.spec?.annotations)) return false;
    const spec = specOf(this.service);
    this.#avoidsDocker ??=
      whyNotOnDocker(
        spec,
        spec.networks.map(({ target }) => this.#networkOf(target)),
        serviceRouting(this.service.spec)?.target !== undefined,
        restrictsPorts(this.service.spec),
        hasNativeIpv6(this.service.spec),
      ) !== undefined;
    return !this.#avoidsDocker;
  }

  isClean(task: Task): boolean {
    return this.iteration !== undefined || !this.#check.isDirty(task, this.#nodeOf(task.nodeId));
  }

  /** Whether the update in progress has created the task, or an earlier attempt at the same update has. */
  isOnTrial(task: Task): boolean {
    if (this.update === undefined) return false;
    const isRollback = this.service.updateStatus?.state === UpdateState.ROLLBACK_STARTED;
    return isRollback ? isMadeBy(task, this.update) : isMadeByUpdate(task) && this.isClean(task);
  }

  crashTolerance(): CrashTolerance {
    const isUpdating = this.service.updateStatus?.state === UpdateState.UPDATING;
    this.#crashTolerance ??= crashTolerance(this.service, isUpdating ? this.#planFacts?.(this.service) : undefined);
    return this.#crashTolerance;
  }

  meaningOfEnd(slot: Slot, task: Task): ReturnType<typeof meaningOfEnd> {
    return meaningOfEnd(slot, task, this);
  }
}

function parse(service: Service): readonly Constraint[] {
  return parseConstraints(specOf(service).placement?.constraints ?? []);
}
