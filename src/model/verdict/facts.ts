/** What the judge is told about a version of a service. A rule is silent if its caller has not observed its facts. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { UpdateConfig_FailureAction as FailureAction } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Baseline } from "../../api/generated/tswarm/v1/deployments.js";
import type { CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import type { PortNote } from "../status/task-report.js";

export interface VersionFacts {
  readonly service: Service;
  /** Whether all that was asked for runs, and nothing else. */
  readonly isConverged: boolean;
  readonly update?: UpdateFacts | undefined;
  readonly tasks?: TaskFacts | undefined;
  readonly routes?: RouteFacts | undefined;
  readonly listeners?: ListenerFacts | undefined;
  /** Absent outside of a deployment. */
  readonly release?: ReleaseFacts | undefined;
}

/** The updater's tally. It is kept slot by slot, because a service may have thousands. */
export interface UpdateFacts {
  readonly failureAction: FailureAction;
  readonly maxFailureRatio: number;
  readonly deadlineMs: number;
  readonly slots: number;
  readonly failedSlots: number;
  readonly lastFailedTaskId: string | undefined;
  /** When the update has last made progress; undefined while it waits for nothing. */
  readonly stalledSinceMs: number | undefined;
}

export interface TaskFacts {
  /** The tasks that have the service's present specification. */
  readonly current: readonly Task[];
  /** Whether the requested change is itself a rollback. */
  readonly rollbackWanted: boolean;
  /** Says how many slots of a service that is no job have completed, as a one-time command does. */
  readonly completed?: "some" | "all" | undefined;
  /** Whether something waits for the service to be healthy. */
  readonly needsHealth?: boolean;
}

export interface TaskAnswer {
  readonly task: Task;
  readonly result: CheckResult;
}

export interface RouteFacts {
  /** The answers of the running tasks of all versions, in a list for each route. */
  readonly answers: readonly (readonly TaskAnswer[])[];
  /** The ids of the tasks that have the service's present specification. */
  readonly upToDate: ReadonlySet<string>;
  readonly baseline: Baseline | undefined;
  /** Whether the nodes have just been asked. A stored answer may be 30 s old. */
  readonly isFresh: boolean;
  /** Whether the release has given the service new tasks. */
  readonly hasNewTasks: boolean;
}

export interface TaskListeners {
  readonly task: Task;
  /** Undefined if the task's status says that it listens on all its ports. */
  readonly note: PortNote | undefined;
}

export interface ListenerFacts extends Pick<RouteFacts, "baseline" | "isFresh"> {
  /** The running tasks that have the service's present specification, without standbys. */
  readonly tasks: readonly TaskListeners[];
}

/** What a deployment's plan means for one of its services. The updater gets it too. */
export interface PlanFacts {
  /** Whether the release replaces the tasks of a service that keeps running, and is no return to an earlier one. */
  readonly isUpdate: boolean;
  /** Whether the release starts another service that writes to a volume. Nothing tells when a database is ready. */
  readonly restartsDatabase: boolean;
}

export interface ReleaseFacts extends PlanFacts {
  /** Whether the updater has the {@link PlanFacts}. It lacks them if a client runs the deployment. */
  readonly isKnownToUpdater: boolean;
  /** The faults that do not count now, because the service may need another one that is still starting. */
  readonly excuses: { readonly crashes: boolean; readonly answers: boolean; readonly illness: boolean };
}
