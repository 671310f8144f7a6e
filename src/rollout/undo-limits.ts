/** Decides what the undo of a failed deployment must leave as it is. The module is pure. */
import type { Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../api/generated/docker/swarmkit/v1/types.js";
import type { Deployment, DeploymentPlan, PlannedService, UndoTarget } from "../api/generated/tswarm/v1/deployments.js";
import { ResolveImages } from "../api/generated/tswarm/v1/service_images.js";
import { parseImage } from "../model/images/image-reference.js";
import { recordedIds } from "../model/images/service-images.js";
import { specVersionOf } from "../model/ingress/check-history.js";
import { checkResults, passes } from "../model/ingress/check-results.js";
import { createdMs, isRunningWanted, stateOf } from "../model/task-states.js";
import { mayBeLocked, mayBeMigrating, mayRunSchemaMigration } from "../model/updates/awaited-checks.js";
import { serverMounts } from "../model/volumes/server-mounts.js";
import { writesToVolume } from "../model/volumes/writable-mounts.js";
import { containerOf } from "../model/workload.js";
import type { ServiceView } from "../operations/convergence/view.js";
import { migrationRefusal } from "./migration-wait.js";
import type { StackView } from "./progress/stack-view.js";

/** Returns the test for tasks that an undo must not stop. Whoever asks for the undo accepts more of a risk. */
export function sparedBy({ isDefaultUndo }: DeploymentPlan): (tasks: readonly Task[]) => boolean {
  return isDefaultUndo ? mayBeMigrating : mayRunSchemaMigration;
}

/** Says why nothing may be undone; undefined if the undo can begin. */
export function undoObstacle(
  plan: DeploymentPlan,
  { failure, changes }: Deployment,
  view: StackView,
): string | undefined {
  if (!failure) return undefined;
  const named = [...view.services.values()].find(({ service }) => service.spec?.annotations?.name === failure.service);
  if (named && mayBeLocked(named.tasks))
    return `the 403 from service ${failure.service} may be a deliberate block, which a rollback would lift`;
  // After any other failure, the undo waits for such a task.
  const hasTimedOut =
    !failure.service || failure.route || failure.port || failure.report?.report?.cause?.kind === "deadline";
  const suspected = changes.filter(({ name }) => hasTimedOut && (failure.service || name) === name);
  const migrating = suspected.find(({ id }) => sparedBy(plan)(view.services.get(id)?.tasks ?? []));
  return migrating && migrationRefusal(migrating.name);
}

/**
 * Finds the services that a default undo leaves on their new image. That image may have converted data, which the old
 * one could damage or fail to read.
 * @returns their names
 */
export function keptImages(plan: DeploymentPlan, targets: readonly UndoTarget[], view: StackView): readonly string[] {
  const changed = (plan.isDefaultUndo ? targets : []).flatMap((target) => {
    const planned = plan.services.find(({ name }) => name === target.name);
    const own = view.services.get(target.id);
    if (!target.spec || !own || planned?.runsOnce || target.successors.length > 0) return [];
    const isOld = (task: Task): boolean => specVersionOf(task) <= (target.specVersion?.index ?? 0);
    const [old, later] = [own.tasks.filter(isOld), own.tasks.filter((task) => !isOld(task))];
    const [was, is] = [old, later].map(newestImage);
    const isRenamed = imageText(target) !== imageText(own.service);
    const isNew = was && is ? was !== is : isRenamed || planned?.resolve === ResolveImages.ALWAYS;
    if (!isNew) return [];
    const isRisky = later.some(hasStarted) && !isOwnCode(planned) && mayHaveConverted(own, old);
    return { name: target.name, image: is ?? imageText(own.service), isRisky };
  });
  return changed
    .filter(({ image }) => changed.some((other) => other.isRisky && other.image === image))
    .map(({ name }) => name);
}

/** Names a service that has started with another image on the data of the one that it replaces. */
export function convertingSuccessor(
  plan: DeploymentPlan,
  targets: readonly UndoTarget[],
  view: StackView,
): string | undefined {
  const tasksOf = (name: string): readonly Task[] =>
    [...view.services.values()].find(({ service }) => service.spec?.annotations?.name === name)?.tasks ?? [];
  return (plan.isDefaultUndo ? targets : [])
    .flatMap(({ name, successors }) =>
      successors.map((successor) => ({ ...successor, was: newestImage(tasksOf(name)) })),
    )
    .find(
      ({ name, kind, was }) =>
        kind !== "port" &&
        !isOwnCode(plan.services.find((one) => one.name === name)) &&
        tasksOf(name).some((task) => hasStarted(task) && imageOf(task) !== was),
    )?.name;
}

/**
 * Whether the project builds a service's image, and that is no database server. A project's earlier code has to cope with
 * newer data anyway, as after a migration of its database.
 */
function isOwnCode(planned: PlannedService | undefined): boolean {
  const spec = planned?.spec ?? planned?.before?.spec;
  return planned?.isBuilt === true && serverMounts(spec?.task, undefined).length === 0;
}

function mayHaveConverted({ service, tasks }: ServiceView, old: readonly Task[]): boolean {
  if (writesToVolume(service.spec)) return true;
  const hasPassingTask = old.some((task) => isRunningWanted(task) && checkResults(task).every(passes));
  return !hasPassingTask || mayBeMigrating(tasks);
}

/** A task that is told to run may start before the undo has reached its node. */
function hasStarted(task: Task): boolean {
  const state = stateOf(task);
  if (state > TaskState.FAILED) return false;
  if (state === TaskState.SHUTDOWN) return task.status?.runtimeStatus !== undefined;
  return state >= TaskState.STARTING || (state === TaskState.READY && task.desiredState === TaskState.RUNNING);
}

function newestImage(tasks: readonly Task[]): string | undefined {
  const newest = tasks.toSorted((a, b) => specVersionOf(b) - specVersionOf(a) || createdMs(b) - createdMs(a))[0];
  return newest && imageOf(newest);
}

/** Unlike a service as clients see it, a task has the digest or the ids that its tag stood for. */
function imageOf({ spec }: Task): string {
  const container = containerOf(spec);
  if (!container) return "";
  return parseImage(container.image)?.digest ?? (recordedIds(container, container.image).join() || container.image);
}

function imageText({ spec }: Pick<UndoTarget, "spec">): string {
  return containerOf(spec?.task)?.image ?? "";
}
