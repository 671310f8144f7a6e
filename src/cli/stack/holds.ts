/** A deployment settles the services of its files that are held after a recovery. */
import type { HeldDeployment, HeldService } from "../../api/generated/tswarm/v1/recovery.js";
import { oldFilesCause, outdatesState } from "../../model/held-services.js";
import { asSentence, clausesOf } from "../../model/text/message-parts.js";
import { tsctl } from "../../model/text/shell-quote.js";
import type { Connection } from "../../operations/connection.js";
import type { ClientError } from "../../operations/failure.js";
import { nameList } from "../../operations/name-list.js";
import { endHolds, heldServices, refuseHeld } from "../../operations/recovery.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { DetailedError } from "../failure.js";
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
  return [
    oldFilesRefusal(services, plan)
      ? `your Compose files are older than the running version of ${names}, so tsctl will refuse to deploy them; ${oldFilesCause(names)}; deploy your newest Compose files instead`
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

/** The leader refuses such files too. This names all services, and serves a dry run, which may not ask to end holds. */
function oldFilesRefusal(held: readonly HeldService[], plan: StackPlan): ClientError | undefined {
  const { keptNames, changesSecrets } = heldDeployment(held, plan);
  const older = held.filter((one) => keptNames.includes(one.name) && outdatesState(one, changesSecrets));
  if (older.length === 0) return undefined;
  const names = older.map(({ name }) => name);
  return new DetailedError(
    `nothing was changed: your Compose files are older than the running version of ${nameList(names)}`,
    [
      ...clausesOf(oldFilesCause(nameList(names))).map(asSentence),
      "Deploy your newest Compose files instead. The old settings may undo later changes, such as a new password.",
    ],
    [["To return to the old settings anyway", tsctl("recovery release", ...names)]],
  );
}
