/** A deployment settles the services of its files that are held after a recovery. */
import type { HeldDeployment, HeldService } from "../../api/generated/tswarm/v1/recovery.js";
import {
  OLD_FILES_ANYWAY,
  OLD_FILES_CAUSE,
  OLD_FILES_REMEDY,
  oldFilesText,
  outdatesState,
} from "../../model/held-services.js";
import { tsctl } from "../../model/text/shell-quote.js";
import type { Connection } from "../../operations/connection.js";
import type { ClientError } from "../../operations/failure.js";
import { nameList } from "../../operations/name-list.js";
import { endHolds, heldServices, refuseHeld } from "../../operations/recovery.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { CommandError } from "../failure.js";
import type { StackDisplay } from "./display.js";

/** The settings of a deployment of held services. */
export const ENDING_HOLDS = { endsHolds: true, rollsBack: false, isDefaultUndo: false } as const;
export const NO_UNDO =
  "if this deployment fails, it is not rolled back, because the cluster was recovered from an old copy of its state; the last release in that copy may be older than the running services";

/**
 * Checks that a plan may end the holds of its services. The hold of one that is written ends with that write.
 * @returns undefined if none is held. Otherwise a function that ends the holds of the others, which must wait until the
 * secrets are stored, or a route would have its old password for a moment
 * @throws ClientError if a volume of one has a newer copy, or the files are older than what runs
 */
export async function settleHolds(
  connection: Connection,
  plan: StackPlan,
  display: StackDisplay,
): Promise<(() => Promise<void>) | undefined> {
  const held = await heldServices(connection, isOf(plan));
  if (held.length === 0) return undefined;
  const deployment = heldDeployment(held, plan);
  const refusal = oldFilesRefusal(held, plan);
  if (refusal) throw refusal;
  await endHolds(connection, [], deployment);
  for (const name of [...deployment.writtenNames, ...deployment.keptNames])
    display.tell(
      `this deployment ends the hold on service ${name}; tswarm had left its tasks unchanged since the recovery of the cluster, and now manages them again`,
    );
  return () => endHolds(connection, deployment.keptNames, deployment);
}

/** A change of the images alone says nothing about the other settings, so it ends no hold. @throws ClientError */
export function refuseHeldImages(connection: Connection, plan: StackPlan): Promise<void> {
  return refuseHeld(connection, isOf(plan), "--images-only has changed nothing");
}

/** Says what a deployment would mean for holds, which the plan does not show. */
export async function holdWarnings(connection: Connection, plan: StackPlan): Promise<readonly string[]> {
  const services = await heldServices(connection, isOf(plan));
  if (services.length === 0) return [];
  const names = nameList(services.map(({ name }) => name));
  const outdated = outdatedNames(services, plan);
  return [
    outdated.length > 0
      ? `${oldFilesText(outdated)}, so tsctl will refuse to deploy them; ${OLD_FILES_CAUSE}; deploy your newest Compose files instead`
      : `a deployment replaces the running tasks of ${names}, whose settings may be newer than this plan shows; the cluster was recovered from an old copy of its state, such as a backup; this plan compares your files with that copy, not with the running tasks`,
  ];
}

function isOf({ services }: StackPlan): (held: HeldService) => boolean {
  return ({ name }) => services.some((one) => one.name === name);
}

function heldDeployment(held: readonly HeldService[], { services, payloads }: StackPlan): HeldDeployment {
  const planned = services.filter(({ name }) => held.some((one) => one.name === name));
  return {
    writtenNames: planned.flatMap(({ name, action }) => (action === "keep" ? [] : name)),
    keptNames: planned.flatMap(({ name, action }) => (action === "keep" ? name : [])),
    changesSecrets: payloads.some(({ action }) => action !== "keep"),
  };
}

/** Lists the held services that run with newer settings than the files have. */
function outdatedNames(held: readonly HeldService[], plan: StackPlan): readonly string[] {
  const { keptNames, changesSecrets } = heldDeployment(held, plan);
  return held.flatMap((one) => (keptNames.includes(one.name) && outdatesState(one, changesSecrets) ? one.name : []));
}

/** The leader refuses such files too, but names only one service. */
function oldFilesRefusal(held: readonly HeldService[], plan: StackPlan): ClientError | undefined {
  const names = outdatedNames(held, plan);
  if (names.length === 0) return undefined;
  return new CommandError(
    `nothing was changed: ${oldFilesText(names)}; ${OLD_FILES_CAUSE}; ${OLD_FILES_REMEDY}; ${OLD_FILES_ANYWAY} "${tsctl("recovery release", ...names)}"`,
  );
}
