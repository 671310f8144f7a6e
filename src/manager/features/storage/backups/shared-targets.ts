/** Finds other clusters' backups at a target's location, and decides what this cluster may do there. */
import type { BackupTarget } from "../../../../api/generated/tswarm/v1/backups.js";
import type { Maker, Snapshot } from "../../../../api/generated/tswarm/v1/restic.js";
import { isOwn, lastOfEach, makerText, originOf } from "../../../../model/backups/makers.js";
import { volumeNameProblem } from "../../../../model/volumes/volume-name.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import { makerAt } from "./maker-identity.js";
import { type ResticStep, runStepHere, type StepDependencies } from "./node-steps.js";

/** The limit on the volumes whose repositories are read, because each needs a start of restic. */
const MAX_VOLUMES_READ = 4;
const MAX_NAMED = 3;

/**
 * Names the makers of the backups that are not this cluster's. A cluster need not back up its state, so some volumes are read too.
 * @param states the backups of the state
 * @returns empty for none
 * @throws StatusError
 */
export async function otherMakers(
  dependencies: StepDependencies,
  target: BackupTarget,
  states: readonly Snapshot[],
): Promise<string> {
  const ask = (volume: string, step: ResticStep) => runStepHere(dependencies, target, volume, step);
  const self = dependencies.store.view((read) => makerAt(read, target));
  const ofStates = namesOf(states, self);
  if (ofStates !== "") return ofStates;
  const { volumes } = await ask("", { $case: "listVolumes", value: {} });
  const some = volumes.filter((name) => volumeNameProblem(name) === undefined).slice(0, MAX_VOLUMES_READ);
  const lists = await Promise.all(some.map((volume) => ask(volume, { $case: "list", value: {} })));
  return namesOf([...states, ...lists.flatMap(({ snapshots }) => snapshots)], self);
}

/** Names the other makers. Backups without a maker count as this cluster's if it has made others there. */
function namesOf(backups: readonly Snapshot[], self: Maker): string {
  const hasOwn = backups.some((one) => one.maker && isOwn(self, originOf(one)));
  const others = backups.filter((one) => !isOwn(self, originOf(one)) && (one.maker || !hasOwn));
  return lastOfEach(others).slice(-MAX_NAMED).map(makerText).join(" and of ");
}

export interface TargetClaim {
  readonly target: BackupTarget;
  readonly warnings: readonly string[];
}

/**
 * @param target whose isReadOnly is undefined if nobody has chosen
 * @param others the result of {@link otherMakers}
 * @param takeOverMs set when the user says that this cluster takes their place
 * @throws StatusError (FAILED_PRECONDITION)
 */
export function claimTarget(target: BackupTarget, others: string, takeOverMs: number | undefined): TargetClaim {
  const has = `the location has backups of ${others}`;
  if (takeOverMs !== undefined) {
    const warning =
      others === ""
        ? "--take-over had nothing to take over, because no backups of another cluster were found at the location"
        : `${has}; with --take-over, this cluster now treats those backups as its own; make sure that no other cluster still writes backups to this location`;
    return { target: { ...target, takeOverMs }, warnings: [warning] };
  }
  if (others === "" || target.isReadOnly) return { target, warnings: [] };
  if (target.isReadOnly === false) {
    return {
      target,
      warnings: [`${has}; these backups are kept, and "tswarmd restore" will ask which cluster to restore`],
    };
  }
  if (target.clusterSchedule !== "") {
    throw failedPrecondition(
      `${has}, so the target would be read-only and cannot have a --cluster-schedule; ` +
        "leave out --cluster-schedule, or add --take-over if this cluster replaces the other cluster",
    );
  }
  const remedy = `if this cluster replaces the other cluster, run "tsctl backup-target update --take-over ${target.name}"`;
  return { target: { ...target, isReadOnly: true }, warnings: [`${has}, so the target is read-only; ${remedy}`] };
}
