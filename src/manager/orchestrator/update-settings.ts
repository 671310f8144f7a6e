/** Reads the settings of a service's update, or of the rollback that is in progress. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type UpdateConfig_FailureAction as FailureAction,
  type UpdateConfig_UpdateOrder as UpdateOrder,
  UpdateStatus_UpdateState as UpdateState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { durationMs } from "../../api/time.js";
import { DEFAULT_UPDATE } from "../../model/policy-defaults.js";
import { readUpdate } from "../../model/status/update-report.js";
import { isPaused } from "../../model/updates/last-converged.js";
import { progressDeadlineMs } from "../../model/updates/progress-deadline.js";

export interface UpdateSettings {
  /** How many slots are updated at a time; infinite for all at once. */
  readonly parallelism: number;
  /** How long to wait after a slot was updated before the next one starts. */
  readonly delayMs: number;
  /** A task that ends within this time after it came up has failed. */
  readonly monitorMs: number;
  readonly failureAction: FailureAction;
  /** The update fails when the share of failed slots exceeds this ratio. */
  readonly maxFailureRatio: number;
  readonly order: UpdateOrder;
  /** How long the update may go without progress; may be infinite. */
  readonly deadlineMs: number;
  /** Whether the update or rollback has failed, and waits for the next change of the service. */
  readonly isPaused?: boolean;
}

export function updateSettings(service: Service): UpdateSettings {
  const { spec, updateStatus } = service;
  const isRollback =
    updateStatus?.state === UpdateState.ROLLBACK_STARTED || updateStatus?.state === UpdateState.ROLLBACK_PAUSED;
  const request = isRollback ? readUpdate(updateStatus).request : undefined;
  // Few files have a rollback_config, and the return to a release should fail no more requests than its deployment did.
  const isOfStack = request?.kind === "release" || request?.kind === "deployment";
  const ofRollback = spec?.rollback ?? (isOfStack ? spec?.update : undefined);
  const config = (isRollback ? ofRollback : spec?.update) ?? DEFAULT_UPDATE;
  return {
    parallelism: config.parallelism === 0 ? Number.POSITIVE_INFINITY : config.parallelism,
    delayMs: durationMs(config.delay, 0),
    monitorMs: durationMs(config.monitor, durationMs(DEFAULT_UPDATE.monitor, 0)),
    failureAction: config.failureAction,
    maxFailureRatio: config.maxFailureRatio,
    order: config.order,
    deadlineMs: progressDeadlineMs(service),
    isPaused: isPaused(service),
  };
}
