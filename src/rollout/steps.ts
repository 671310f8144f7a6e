/** The types of a rollout: its plan, the steps that its planner decides on, and its error. */
import type { Service, Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import type {
  Baseline,
  DeploymentPlan,
  FailedRoute,
  PlannedService,
  StackChange,
  UndoTarget,
} from "../api/generated/tswarm/v1/deployments.js";
import type { UpdateCause, UpdateFailure } from "../model/status/update-report.js";
import type { Progress } from "../operations/convergence/view.js";
import { ClientError } from "../operations/failure.js";
import type { TaskFailure } from "./progress/task-failure.js";

export interface RolloutService extends PlannedService {
  /** In an undo, what the service returns to. */
  readonly target?: UndoTarget;
}

export interface RolloutPlan extends DeploymentPlan {
  readonly services: readonly RolloutService[];
  /** An undo removes services first, and goes on when one does not start. */
  readonly isUndo?: boolean;
  /** In an undo, whether these tasks of a service must not be stopped yet. */
  readonly spares?: (tasks: readonly Task[]) => boolean;
}

export interface WriteStep {
  readonly kind: "write";
  readonly service: RolloutService;
  readonly present: Service | undefined;
  readonly spec: ServiceSpec;
}

export type RolloutStep =
  | WriteStep
  | { readonly kind: "prepare"; readonly service: RolloutService; readonly oldService: string }
  | { readonly kind: "stop" | "remove" | "override-budget"; readonly present: Service }
  | { readonly kind: "clean-up" }
  /** Asks the nodes for fresh answers of route checks, which the next round gets. */
  | { readonly kind: "check"; readonly tasks: readonly Task[]; readonly waitMs: number }
  | { readonly kind: "note-baseline"; readonly baseline: Baseline }
  /** Hands the updater a verdict that rests on facts which it lacks, such as the answers of other services. */
  | { readonly kind: "fail-update"; readonly present: Service; readonly cause: UpdateCause }
  /** Records a change that a former leader made but did not record. */
  | { readonly kind: "record"; readonly change: StackChange };

/** What is to be done in one state of the stack. */
export interface RolloutRound {
  readonly steps: readonly RolloutStep[];
  readonly states?: readonly RolloutServiceState[] | undefined;
  /** Each of these lines is shown once, however many rounds have it. */
  readonly notes?: readonly string[];
  readonly warnings?: readonly string[];
  /** The name of an old service that is stopped while its new service is not written yet. */
  readonly handover?: string | undefined;
  /** The time after which there is something to do even if nothing changes. */
  readonly dueMs?: number;
  /** Why the rollout ends here, once its lines are shown. */
  readonly failure?: string;
  /** Says what has not happened in time. @param time the limit, as "30 s" */
  timeoutText?(time: string): string;
}

/** The progress of one service in a rollout. */
export interface RolloutServiceState {
  readonly name: string;
  /** The progress; undefined while the service waits for others. */
  readonly progress: Progress | undefined;
  /** The services that it waits for: `db to be healthy`. */
  readonly waitsFor: readonly string[];
}

/** Reports that a service failed to start, and why. */
export class RolloutError extends ClientError {
  override readonly name = "RolloutError";
  constructor(
    message: string,
    /** The name of the service. */
    readonly service: string,
    /** The task that shows the reason; undefined when none has begun. */
    readonly task: TaskFailure | undefined,
    /** Whether the service is unchanged, and did not run before the deployment either. */
    readonly isOld: boolean,
    /** What the message says, if the cluster has given up the service's update. */
    readonly report?: UpdateFailure,
    /** Set if the updater does not know this verdict yet, so that the service's update may still go on. */
    readonly verdict?: { readonly updateCause: UpdateCause; readonly route?: FailedRoute; readonly port?: number },
  ) {
    super(message);
  }
}
