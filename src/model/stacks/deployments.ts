/** Answers questions about a stored deployment, for the leader and for clients. The module is pure. */
import {
  type Deployment,
  type DeploymentBlocker,
  type DeploymentFailure,
  type DeploymentPlan,
  DeploymentBlocker_Kind as Kind,
  Deployment_State as State,
} from "../../api/generated/tswarm/v1/deployments.js";
import { Release_State as ReleaseState } from "../../api/generated/tswarm/v1/releases.js";
import { authorText } from "../history/author.js";

/** Ends the note on a migration. Clients tell by these words that the undo was partial. */
export const MIGRATIONS_STAY = "migrations are not undone";

export function isOver({ state }: Pick<Deployment, "state">): boolean {
  return state >= State.SUCCEEDED;
}

export function changesServices({ services, removals }: DeploymentPlan): boolean {
  return removals.length > 0 || services.some(({ spec }) => spec !== undefined);
}

/** Whether a deployment has stopped the old service of a handover, and has not written all its new services yet. */
export function isHandingOver({ handovers, services }: DeploymentPlan, { changes }: Deployment): boolean {
  const isDue = (name: string): boolean =>
    services.some((one) => one.name === name && one.spec) &&
    !changes.some((one) => one.kind === "service" && one.name === name);
  return handovers.some(
    ({ predecessor, successors }) =>
      changes.some(({ id }) => id === predecessor!.id) && successors.some(({ name }) => isDue(name)),
  );
}

/** Whether a deployment has begun to remove services. It has converged by then, and can no longer be undone. */
export function isPruning({ changes }: Deployment): boolean {
  return changes.some(({ action }) => action === "removed");
}

/** Whether a failure or a cancellation is followed by an undo. */
export function wouldUndo({ rollsBack, prepared, inherited }: DeploymentPlan, { changes }: Deployment): boolean {
  return rollsBack && changes.length + prepared.length + inherited.length > 0;
}

/**
 * Whether a failure is followed by an undo. That is of no use for a service that was broken before the deployment. A
 * user who has asked for the undo still gets it after a crash.
 */
export function undoesFailure(plan: DeploymentPlan, deployment: Deployment, failure: DeploymentFailure): boolean {
  const routes = deployment.baseline?.routes.filter(({ service }) => service === failure.service) ?? [];
  const wasBroken = routes.length > 0 && routes.every(({ works, goodStatus }) => !works && goodStatus !== 0);
  if (failure.isOld || failure.route?.wasBroken || (plan.isDefaultUndo && wasBroken)) return false;
  return wouldUndo(plan, deployment) && !((failure.route || failure.port) && isPruning(deployment));
}

/** Returns the state of the release when its deployment leaves RUNNING; undefined when the release stays as it is. */
export function releaseState(plan: DeploymentPlan, { state, failure, release }: Deployment): ReleaseState | undefined {
  if (release === 0) return undefined;
  if (state === State.SUCCEEDED && !plan.detach) return ReleaseState.DEPLOYED;
  // Only a deployment that has seen the services run can say that an earlier failure is over.
  if (!changesServices(plan)) return undefined;
  if (state === State.SUCCEEDED) return ReleaseState.DETACHED;
  return failure ? ReleaseState.FAILED : ReleaseState.INTERRUPTED;
}

/** Whether the undo has left no service on its new version. */
export function isFullyUndone({ state, kept, undoNotes }: Deployment): boolean {
  return state === State.ROLLED_BACK && !kept && !undoNotes.some((note) => note.includes(MIGRATIONS_STAY));
}

/** Completes "failed, and …" for a deployment whose undo has ended. That may have had to keep every changed service. */
export function undoOutcome(deployment: Deployment): string {
  if (isFullyUndone(deployment)) return "was rolled back";
  const { changes, kept, undoNotes } = deployment;
  const changed = new Set(changes.filter(({ kind }) => kind === "service").map(({ name }) => name));
  const left = (kept?.names.length ?? 0) + undoNotes.filter((note) => note.includes(MIGRATIONS_STAY)).length;
  return left < changed.size ? "was partly rolled back" : "was not rolled back";
}

/** Completes "waits for …". @param release of the earlier deployment, where the caller knows it */
export function blockerText({ kind, service, author }: DeploymentBlocker, release = 0): string {
  const what = kind === Kind.MIGRATION ? "migration" : "handover";
  if (release > 0) return `release ${release} to finish the ${what} of ${service}`;
  return `the ${what} of ${service} in an earlier deployment by ${authorText(author)}`;
}

/** @returns a line that says how to end the wait; none for a handover */
export function blockerAdvice({ job }: DeploymentBlocker): readonly string[] {
  return job ? [`if the migration hangs, end it with "tsctl service rm ${job}"`] : [];
}
