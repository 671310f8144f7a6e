/** Services with a single primary. Their nodes decide which task that is, unless an operator does. */

import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { PrimariesService } from "../../../../api/generated/tswarm/v1/primaries.js";
import { harmful } from "../../../../model/docker/docker-limits.js";
import { taskLabel } from "../../../../model/labels/task-label.js";
import { isSuperseded, readinessOf } from "../../../../model/readiness/readiness.js";
import { hasSinglePrimary, SINGLE_PRIMARY_LABEL } from "../../../../model/readiness/readiness-checks.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { Transaction } from "../../../../store/transaction.js";
import { taskAccess } from "../../../access/access-events.js";
import { serviceName } from "../../../calls/names.js";
import { existing } from "../../../calls/refusals.js";
import { unaryService } from "../../../calls/unary-service.js";
import type { Feature } from "../../../feature.js";
import { CLAIMS, putClaim } from "../../../link/stored-claims.js";
import { isWanted } from "../../../task-rules/task-life.js";

const LIMIT = harmful(
  "node",
  `the label ${SINGLE_PRIMARY_LABEL}`,
  "Docker also sends traffic to a task that is no longer the primary",
);

export const SINGLE_PRIMARY: Feature = {
  use: {
    byService: ({ spec }) => hasSinglePrimary(spec?.task) && LIMIT,
  },
  removeService: (tx, { id }) => CLAIMS.remove(tx, id),
  rpcs: [
    {
      definition: PrimariesService,
      callers: "users",
      purpose: "promoting a task",
      onLeader: (_, context) =>
        unaryService(PrimariesService, context, {
          async promote({ taskId }, cause) {
            await context.store.update((tx) => promote(tx, taskId, context.store.clock.now()), cause);
            return {};
          },
        }),
    },
  ],
  events({ action, object, author }, tx) {
    if (object.kind !== CLAIMS.kind || action === "remove" || !author) return undefined;
    return taskAccess(tx, CLAIMS.of(object).claim.taskId, "promote", "traffic given to");
  },
};

/** @throws StatusError */
function promote(tx: Transaction, taskId: string, nowMs: number): void {
  const task = existing(tx, "task", taskId);
  const service = existing(tx, "service", task.serviceId);
  const refusal = (reason: string) => failedPrecondition(`cannot promote ${taskLabel(task)}: ${reason}`);
  if (!hasSinglePrimary(task.spec) || !hasSinglePrimary(service.spec?.task)) {
    throw refusal(
      `promotion needs the label ${SINGLE_PRIMARY_LABEL} on service ${serviceName(service)} and on the task; without that label, only the service's checks decide which task is the primary`,
    );
  }
  if (tx.get("node", task.nodeId)?.status?.state === NodeState.DOWN) throw refusal("its node is down");
  if (!isWanted(task)) throw refusal("it is being stopped");
  if (readinessOf(task) === "unhealthy") throw refusal("it fails its health check");
  if (!isSuperseded(task) && readinessOf(task) !== "primary") {
    throw refusal("it does not pass its primary check; promote it with the application's own tools");
  }
  const term = Math.max((CLAIMS.get(tx, service.id)?.claim.term ?? 0) + 1, Math.ceil(nowMs));
  putClaim(tx, { serviceId: service.id, claim: { term, taskId, isResigned: false } });
}
