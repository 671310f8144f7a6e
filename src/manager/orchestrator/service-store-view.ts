import type { Cluster, Network, Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isDockerManager } from "../../model/nodes/node-role.js";
import type { PlanFacts } from "../../model/verdict/facts.js";
import type { Store } from "../../store/store.js";
import type { StoreReader } from "../../store/tables.js";
import {
  areSidecarsAway,
  lastMemberChangeMs,
  obeysBudget,
  orchestrationOf,
  whyBudgetWaits,
} from "../task-rules/budget.js";
import { specDependencies } from "../task-rules/task-references.js";
import type { ClusterContext } from "./slot.js";
import type { SlotVolumes, TaskHooks } from "./task-hooks.js";

/** What the reconciler of a service can read from the store. */
export interface ServiceStoreView extends ClusterContext {
  /** How many tasks a slot keeps, as set for the cluster. */
  readonly historyLimit: number;
  task(id: string): Task | undefined;
  tasksOf(serviceId: string): readonly Task[];
  nodes(): readonly Node[];
  readonly network?: (id: string) => Network | undefined;
  volumesOf?(service: Service): SlotVolumes | undefined;
  /** Whether the service's specification waits for its pre-start steps. */
  isHeldBack?(service: Service): boolean;
  replacesForRoutes?(service: Service): boolean;
  isProxied?(serviceId: string): boolean;
  readonly planFacts?: (service: Service) => PlanFacts | undefined;
  obeysBudget?(service: Service): boolean;
  areSidecarsAway?(owner: Task): boolean;
  /** Says why the service's budget does not let the task stop now. */
  budgetWait?(service: Service, task: Task): string | undefined;
  /** Returns when a member that shares the service's budget last came up or stopped. */
  lastMemberChangeMs?(service: Service): number;
}

/** SwarmKit's default for the number of tasks that a slot keeps. */
const DEFAULT_HISTORY_LIMIT = 5;

/** Creates a view that reads the current state of the store at each call. */
export function serviceStoreView(store: Pick<Store, "view">, nowMs: number, features: TaskHooks): ServiceStoreView {
  const view = <T>(read: (read: StoreReader) => T) => store.view(read);
  return {
    nowMs,
    historyLimit: view((read) => historyLimitOf(read.all("cluster")[0])),
    node: (id) => view((read) => read.get("node", id)),
    nodes: () => view((read) => read.all("node")),
    network: (id) => view((read) => read.get("network", id)),
    task: (id) => view((read) => read.get("task", id)),
    isObsolete: (task) => view((read) => isObsolete(task, read)),
    awaitsRestart: (task) => view((read) => features.containers?.awaitsRestart(read, task) ?? false),
    hasDockerManager: () => view((read) => read.find("node", "role", String(NodeRole.MANAGER)).some(isDockerManager)),
    tasksOf: (serviceId) => view((read) => read.find("task", "service", serviceId)),
    volumesOf(service) {
      const volumes = features.slotVolumes(service, view);
      if (!view((read) => features.companions?.includes(read, service))) return volumes;
      return { isExclusive: () => false, holder: undefined, ...volumes, isOrdered: true };
    },
    isHeldBack: (service) => view((read) => features.isHeldBack(read, service)),
    replacesForRoutes: (service) => view((read) => features.replacesForRoutes(read, service)),
    isProxied: (serviceId) => view((read) => features.isProxied(read, serviceId)),
    planFacts: (service) => view((read) => features.planFacts?.(read, service)),
    obeysBudget: (service) => view((read) => obeysBudget(read, service)),
    areSidecarsAway: (owner) => view((read) => areSidecarsAway(read, owner)),
    budgetWait: (service, task) => view((read) => whyBudgetWaits(read, [task], nowMs, [orchestrationOf(service)])),
    lastMemberChangeMs: (service) => view((read) => lastMemberChangeMs(read, service)),
  };
}

export function isObsolete({ spec }: Task, read: StoreReader): boolean {
  if (!spec) return true;
  return (
    specDependencies(spec).some(({ kind, id }) => !read.get(kind, id)) ||
    spec.networks.some(({ target }) => !read.get("network", target))
  );
}

export function historyLimitOf(cluster: Cluster | undefined): number {
  return cluster?.spec?.orchestration?.taskHistoryRetentionLimit ?? DEFAULT_HISTORY_LIMIT;
}
