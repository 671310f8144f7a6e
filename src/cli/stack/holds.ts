/** A deployment settles the services of its files that are held after a recovery. */
import type { HeldService } from "../../api/generated/tswarm/v1/recovery.js";
import { tsctl } from "../../model/text/shell-quote.js";
import type { Connection } from "../../operations/connection.js";
import { type ClientError, unlessFailed } from "../../operations/failure.js";
import { nameList } from "../../operations/name-list.js";
import { endHolds, readRecovery } from "../../operations/recovery.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { DetailedError } from "../failure.js";
import type { StackDisplay } from "./display.js";

export const WITHOUT_UNDO = { rollsBack: false, isDefaultUndo: false } as const;
export const NO_UNDO = "a failure is not rolled back, because the recovered release may be older than what runs";

/**
 * Announces a deployment of the held services of a plan. The hold of one that is written ends with that write.
 * @returns undefined if none is held. Otherwise a function that ends the holds of the others, which must wait until the
 * secrets are stored, or a route would have its old password for a moment
 * @throws ClientError if a volume of one has a newer copy, or the files are older than what runs
 */
export async function settleHolds(
  connection: Connection,
  plan: StackPlan,
  display: StackDisplay,
): Promise<(() => Promise<void>) | undefined> {
  const services = await heldServices(connection, plan);
  const held = plan.services.filter(({ name }) => services.some((one) => one.name === name));
  if (held.length === 0) return undefined;
  const refusal = oldFilesRefusal(services, plan);
  if (refusal) throw refusal;
  const names = held.map(({ name }) => name);
  await endHolds(connection, [], names);
  for (const name of names) display.tell(`service ${name} was held since the recovery, and now follows these files`);
  const unchanged = held.flatMap(({ name, action }) => (action === "keep" ? name : []));
  return () => endHolds(connection, unchanged, []);
}

/** Says what a deployment would mean for holds, which the plan does not show. */
export async function holdWarnings(connection: Connection, plan: StackPlan): Promise<readonly string[]> {
  const services = await heldServices(connection, plan);
  if (services.length === 0) return [];
  const names = nameList(services.map(({ name }) => name));
  const effect = oldFilesRefusal(services, plan)
    ? "would be refused, because these files are older than what runs"
    : "replaces its tasks, which may differ from what this plan compares with";
  return [`the cluster has held ${names} since it was recovered, and a deployment ${effect}`];
}

async function heldServices(connection: Connection, plan: StackPlan): Promise<readonly HeldService[]> {
  const { services = [] } = (await unlessFailed(readRecovery(connection))) ?? {};
  return services.filter(({ name }) => plan.services.some((one) => one.name === name));
}

/** Files that describe a service as the recovered state does cannot be those of the newer version that a node runs. */
function oldFilesRefusal(
  held: readonly HeldService[],
  { stack, services, payloads }: StackPlan,
): ClientError | undefined {
  // A new password of a route changes only a secret.
  const changesSecrets = payloads.some(({ action }) => action !== "keep");
  const older = held.filter(
    ({ name, newerNodeIds, hasNewerTasks, newerDigest }) =>
      newerNodeIds.length > 0 &&
      (hasNewerTasks || (newerDigest !== "" && !changesSecrets)) &&
      services.some((one) => one.name === name && one.action === "keep"),
  );
  if (older.length === 0) return undefined;
  const names = older.map(({ name }) => name);
  return new DetailedError(
    `nothing was changed: these files are older than what runs of ${nameList(names)}`,
    [
      `They match the state from which the cluster was recovered, but ${stack} was changed later.`,
      "Deploy your newest files. Going back to these may undo an allow list or a password.",
    ],
    [["To go back all the same", tsctl("recovery release", ...names)]],
  );
}
