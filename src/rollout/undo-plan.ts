/** Plans the rollout that takes back what a failed deployment has done. The module is pure. */
import { isDeepStrictEqual } from "node:util";
import type { Network, Service } from "../api/generated/docker/swarmkit/v1/objects.js";
import { UpdateStatus_UpdateState as UpdateState } from "../api/generated/docker/swarmkit/v1/types.js";
import {
  DeploymentPlan,
  PlannedService,
  type StackChange,
  UndoTarget,
} from "../api/generated/tswarm/v1/deployments.js";
import { needsPortOf } from "../model/ports/port-clashes.js";
import { isJob } from "../model/service-spec.js";
import { MIGRATIONS_STAY } from "../model/stacks/deployments.js";
import { isStopped } from "../model/stacks/handover-stop.js";
import { isStoppedByUser } from "../model/stacks/user-stop.js";
import { MAY_BE_MIGRATING, rollbackNote } from "../model/status/update-wording.js";
import { hasLeftPrevious, lastConverged } from "../model/updates/last-converged.js";
import { rerunsSchemaMigration, versionToRestore } from "../model/updates/rollback-target.js";
import { safeRollback } from "../model/updates/safe-rollback.js";
import { ClientError } from "../operations/failure.js";
import { serviceName } from "../operations/objects.js";
import { specDifferences } from "./changed-services.js";
import { isRolledBack } from "./progress/concurrent-changes.js";
import type { StackView } from "./progress/stack-view.js";
import type { RolloutPlan, RolloutService } from "./steps.js";
import { convertingSuccessor, keptImages, sparedBy } from "./undo-limits.js";
import { isRouteSecret, returningValues, servicesText, valueNotes } from "./undo-notes.js";

export interface Undo {
  readonly plan: RolloutPlan;
  /** What stays as the deployment made it, and which secrets and variables go back. */
  readonly notes: readonly string[];
  /** The services that stay on their new version, apart from migrations. */
  readonly kept: readonly string[];
}

/** Lists what a superseding deployment must undo of this one. Schema migrations are never undone. */
export function undoTargets(plan: DeploymentPlan, changes: readonly StackChange[]): readonly UndoTarget[] {
  return targetsOf(plan, changes).filter(({ name, spec }) => !spec || !runsOnce(plan, name));
}

/**
 * Lists the updates that a deployment finds under way and only waits for, as after an interruption.
 * @param unwatchedIds the services whose updates have ended, but still have to be watched
 */
export function adoptedUpdates(plan: DeploymentPlan, unwatchedIds: readonly string[] = []): readonly UndoTarget[] {
  return plan.services.flatMap(({ name, before, spec, runsOnce }) => {
    if (spec || runsOnce || !before || isJob(before.spec)) return [];
    const target = UndoTarget.fromPartial({ id: before.id, name });
    if (before.updateStatus?.state === UpdateState.UPDATING) return { ...target, ...versionBefore(before) };
    if (!unwatchedIds.includes(before.id) || !before.previousSpec || hasLeftPrevious(before)) return [];
    const earlier = { ...before.previousSpec, mode: before.spec!.mode };
    return { ...target, spec: earlier, specVersion: before.previousSpecVersion };
  });
}

function runsOnce({ services }: DeploymentPlan, name: string): boolean {
  return services.some((one) => one.name === name && one.runsOnce);
}

/** Lists the versions to which services return that this deployment, or one that it superseded, has changed. */
function targetsOf(plan: DeploymentPlan, changes: readonly StackChange[]): readonly UndoTarget[] {
  const own = changes.flatMap(({ kind, id, name, action }): UndoTarget[] => {
    if (kind !== "service" || action === "removed" || plan.inherited.some((one) => one.id === id)) return [];
    const target = UndoTarget.fromPartial({ id, name });
    if (action === "created") return [target];
    if (action === "stopped") {
      const { predecessor, successors } = plan.handovers.find((one) => one.predecessor!.id === id)!;
      // Restarting the old service would put two database servers on one volume.
      if (successors.some((one) => !one.isNew && one.kind === "database")) return [];
      return [{ ...target, ...versionBefore(predecessor!), hasReplicas: true, successors }];
    }
    const { before, spec } = plan.services.find((one) => one.name === name)!;
    const hasReplicas = spec !== undefined && !isDeepStrictEqual(spec.mode, before!.spec!.mode);
    return [{ ...target, ...versionBefore(before!), hasReplicas }];
  });
  return [...plan.inherited, ...own];
}

function versionBefore(service: Service): Pick<UndoTarget, "spec" | "specVersion"> {
  const { spec, specVersion } = isStopped(service.spec) ? service : lastConverged(service);
  return { spec: { ...spec!, mode: isStopped(spec) ? spec!.mode : service.spec!.mode }, specVersion };
}

/**
 * Plans the undo. Handovers are undone first, because the other services may need the old ones in order to start.
 * @param guards the new services whose removal would open a route that they protect
 * @throws ClientError when an old service is gone, when the undo would open access, or when everything has to stay
 */
export function planUndo(
  failed: DeploymentPlan,
  changes: readonly StackChange[],
  view: StackView,
  networks: readonly Network[] = [],
  guards: readonly string[] = [],
): Undo {
  const all = targetsOf(failed, changes);
  const successor = convertingSuccessor(failed, all, view);
  if (successor)
    throw new ClientError(
      `service ${successor} has already run a new image, which may have migrated the data in its volume to a format that the old image cannot read`,
    );
  const spared = withPortGivers(keptServices(failed, all, view, guards), all, view);
  const kept = spared.flatMap(({ names }) => names);
  const targets = all.filter(({ name }) => !kept.includes(name));
  if (targets.length === 0 && kept.length > 0) throw new ClientError(spared.map(({ reason }) => reason).join("; "));
  const oldServices = targets.filter(({ successors }) => successors.length > 0);
  const pruned = oldServices.find(({ id }) => !view.services.has(id));
  if (pruned) throw new ClientError(`service ${pruned.name} is already removed`);
  const newNames = oldServices.flatMap(({ successors }) => successors.map(({ name }) => name));
  const awaited = oldServices.filter(({ successors }) => successors.every(({ isNew }) => isNew));
  const notes = spared.map(
    ({ names, reason }) =>
      `the ${servicesText(names)} ${names.length > 1 ? "were" : "was"} not rolled back, because ${reason}`,
  );
  const values: { name: string; text: string }[] = [];
  const networkOf = (target: string) => networks.find(({ id }) => id === target)?.spec;
  const services = targets.flatMap((recorded): RolloutService[] => {
    const { id, name, hasReplicas, successors } = recorded;
    const { service: before, tasks = [] } = view.services.get(id) ?? {};
    if (!recorded.spec || !before?.spec) return [];
    const version = isStopped(recorded.spec) ? recorded : versionToRestore(recorded, before);
    const mode =
      hasReplicas || isStopped(before.spec) || isStoppedByUser(recorded.spec) ? recorded.spec.mode : before.spec.mode;
    const earlier = { ...version.spec!, mode };
    const target = { ...recorded, spec: earlier, specVersion: version.specVersion };
    const isHandover = isStopped(before.spec) || isStopped(earlier);
    if (!isHandover && rerunsSchemaMigration(target, before, tasks, runsOnce(failed, name))) {
      notes.push(
        `service ${name} is not rolled back, because it runs once and exits, and so counts as a database migration; such ${MIGRATIONS_STAY}`,
      );
      return [];
    }
    const { spec, notes: rollbackNotes } = isHandover
      ? { spec: earlier, notes: {} }
      : safeRollback(before.spec, earlier, false, networkOf);
    const note = rollbackNote(name, rollbackNotes);
    if (!spec) throw new ClientError(note ?? `service ${name}`);
    if (note) notes.push(note);
    values.push(...returningValues(before.spec, spec).map((text) => ({ name, text })));
    const [first, condition] =
      successors.length > 0 ? [successors, "released"] : [newNames.includes(name) ? [] : awaited, "healthy"];
    const dependsOn = first.map((one) => ({ service: one.name, condition }));
    const isRestored = isRolledBack(before) && specDifferences(before.spec, spec).length === 0;
    const planned = PlannedService.fromPartial({ name, key: name, hasReplicas, dependsOn });
    return [{ ...planned, before, spec: isRestored ? undefined : spec, target }];
  });
  notes.push(...valueNotes(values));
  const { stack, timeoutMs, prepared } = failed;
  const remaining = [...view.services.values()].flatMap(({ service: { id, spec } }) => {
    const target = targets.find((one) => one.id === id);
    return target ? (services.find(({ name }) => name === target.name)?.spec ?? target.spec ?? []) : spec!;
  });
  const obsolete = prepared.filter((one) => one.action === "created" && !isRouteSecret(one, stack, remaining));
  const removals = targets.flatMap(({ id, spec }) => (spec ? [] : (view.services.get(id)?.service ?? [])));
  const own = { services, removals, obsolete, isUndo: true, spares: sparedBy(failed) };
  return { plan: { ...DeploymentPlan.fromPartial({ stack, timeoutMs }), ...own }, notes, kept };
}

interface Spared {
  readonly names: readonly string[];
  readonly reason: string;
}

/** Adds the services that cannot return, because they have given a port to one that stays. */
function withPortGivers(spared: readonly Spared[], targets: readonly UndoTarget[], view: StackView): readonly Spared[] {
  const isSpared = ({ name }: UndoTarget): boolean => spared.some(({ names }) => names.includes(name));
  const staying = targets.filter(isSpared).flatMap(({ id }) => view.services.get(id)?.service ?? []);
  const givers = targets.flatMap((target): Spared | [] => {
    const { name, spec, successors } = target;
    const taker = spec && successors.length === 0 && !isSpared(target) && staying.find((one) => needsPortOf(spec, one));
    return taker ? { names: [name], reason: `service ${serviceName(taker)} keeps a port that ${name} would need` } : [];
  });
  return [...spared, ...givers];
}

/** Finds the services that the undo leaves alone. Those with a new image share one reason. */
function keptServices(
  failed: DeploymentPlan,
  targets: readonly UndoTarget[],
  view: StackView,
  guards: readonly string[],
): readonly Spared[] {
  const images = keptImages(failed, targets, view);
  const successors = targets.flatMap((one) => one.successors.map(({ name }) => name));
  const others = targets.flatMap(({ id, name, spec }) => {
    // The old service of a handover cannot return beside the new one.
    if (images.includes(name) || spec || successors.includes(name)) return [];
    if (guards.includes(name))
      return {
        names: [name],
        reason: `some URLs would lose their protection; service ${name} is new, and restricts access to URLs that another service also serves; a rollback would remove ${name}, and its access rules with it`,
      };
    const isMigrating = sparedBy(failed)(view.services.get(id)?.tasks ?? []);
    return isMigrating ? { names: [name], reason: `the new service ${name} ${MAY_BE_MIGRATING}` } : [];
  });
  if (images.length === 0) return others;
  const [image, has] = images.length > 1 ? ["images", "have"] : ["image", "has"];
  const reason = `the new ${image} of ${servicesText(images)} ${has} already run, and may have migrated data to a format that the old ${image} cannot read`;
  return [{ names: images, reason }, ...others];
}
