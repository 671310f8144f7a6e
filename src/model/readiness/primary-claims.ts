/** Decides which task of a service with a single primary has its traffic. See docs/design/rotation.md. It is pure. */
import type { PrimaryClaim } from "../../api/generated/tswarm/v1/link.js";

/** How long the holder of a claim has to be a standby before a task that it has superseded may return. */
export const RESIGN_MS = 10_000;

/** What a primary check has answered. "resigned" is a no from a task that has been a standby for {@link RESIGN_MS}. */
export type PrimaryAnswer = "yes" | "no" | "resigned";

export interface Claimant {
  /** The newest claim of the service that the task's node knows. */
  readonly claim?: PrimaryClaim | undefined;
  /** Absent until the task has answered no, or has held a claim. */
  readonly lastAnswer?: "yes" | "no" | undefined;
}

export interface ClaimFacts {
  readonly taskId: string;
  readonly nextTerm: number;
  /** Whether the task of the newest claim has a row, and is not stopping. */
  readonly holderRuns: boolean;
}

/** Returns the same claim on every node, in whichever order they have arrived. Of equal ones it returns the first. */
export function newestClaim(claims: readonly (PrimaryClaim | undefined)[]): PrimaryClaim | undefined {
  return claims.reduce((newest, one) => (one && (!newest || isNewer(one, newest)) ? one : newest), undefined);
}

function isNewer(a: PrimaryClaim, b: PrimaryClaim): boolean {
  if (a.term !== b.term) return a.term > b.term;
  return a.taskId === b.taskId ? a.isResigned && !b.isResigned : a.taskId > b.taskId;
}

export function afterAnswer({ claim, lastAnswer }: Claimant, answer: PrimaryAnswer, facts: ClaimFacts): Claimant {
  const { taskId, nextTerm, holderRuns } = facts;
  const isHolder = claim?.taskId === taskId && !claim.isResigned;
  if (answer !== "yes") {
    return { claim: isHolder && answer === "resigned" ? { ...claim, isResigned: true } : claim, lastAnswer: "no" };
  }
  // The holder may be cut off, so a new term could outbid a successor of which it has not heard.
  if (isHolder) return { claim, lastAnswer: "yes" };
  // A task that passes from its start may be an old primary that was restarted.
  const mayClaim = !claim || claim.isResigned || (lastAnswer === undefined ? !holderRuns : lastAnswer === "no");
  return mayClaim ? { claim: { term: nextTerm, taskId, isResigned: false }, lastAnswer: "yes" } : { claim, lastAnswer };
}
