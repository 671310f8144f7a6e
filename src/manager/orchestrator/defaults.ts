/** The restart policy that applies to a task, in the terms that the orchestrator computes with. */
import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { RestartPolicy_RestartCondition as RestartCondition } from "../../api/generated/docker/swarmkit/v1/types.js";
import { durationMs } from "../../api/time.js";
import { DEFAULT_RESTART } from "../../model/policy-defaults.js";

/** A restart policy in milliseconds. */
export interface RestartRules {
  readonly condition: RestartCondition;
  readonly delayMs: number;
  /** The maximum number of restart attempts; 0 means no limit. */
  readonly maxAttempts: number;
  /** How long an attempt counts towards the limit; 0 means forever. */
  readonly windowMs: number;
}

/** Returns the restart policy of a task, with the defaults filled in. */
export function restartRules(spec: TaskSpec | undefined): RestartRules {
  const policy = spec?.restart ?? DEFAULT_RESTART;
  return {
    condition: policy.condition,
    delayMs: durationMs(policy.delay, durationMs(DEFAULT_RESTART.delay, 0)),
    maxAttempts: policy.maxAttempts,
    windowMs: durationMs(policy.window, 0),
  };
}
