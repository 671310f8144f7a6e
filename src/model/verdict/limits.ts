/** The times and the counts that the judge allows a version. docs/reference/stacks.md shows some of them to users. */
import { REQUEST_HOLD_MS } from "../ingress/request-hold.js";

export const LIMITS = {
  /**
   * A start that neither ends nor fails, unless the service's label sets another time. This is also the default
   * `progressDeadlineSeconds` of a Kubernetes Deployment.
   */
  progressMs: 600_000,
  /** An answer that no start explains, such as 500, or a listener in another place than the published one. */
  wrongAnswerMs: 60_000,
  /** The same while the proxy holds the visitors. Two stops and two starts have to fit into the rest of the hold. */
  wrongAnswerInHoldMs: REQUEST_HOLD_MS / 4,
  /** A task that is left running although it is unhealthy, as under Compose. */
  unhealthyMs: 120_000,
  /** The crashes of one slot with the same error. One or two may be transient, and each costs a restart delay. */
  sameCrashes: 3,
  /** The crashes of one slot, whatever their errors. */
  crashes: 6,
  /** The tasks of one slot that their nodes have rejected with the same error. */
  rejections: 3,
} as const;
