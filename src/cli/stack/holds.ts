/** A deployment settles the services of its files that are held after a recovery. */
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { endHolds, readRecovery } from "../../operations/recovery.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import type { StackDisplay } from "./display.js";

export const WITHOUT_UNDO = { rollsBack: false, isDefaultUndo: false } as const;
export const NO_UNDO = "a failure is not rolled back, because the recovered release may be older than what runs";

/**
 * Ends the holds of the services that the files describe as the cluster has them. The others must not run in that form
 * even for a moment, so their holds end when they are written.
 * @returns whether one was held
 * @throws ClientError if a volume of one has a newer copy
 */
export async function settleHolds(connection: Connection, plan: StackPlan, display: StackDisplay): Promise<boolean> {
  const { services = [] } = (await unlessFailed(readRecovery(connection))) ?? {};
  const held = plan.services.filter(({ name }) => services.some((one) => one.name === name));
  if (held.length === 0) return false;
  const namesOf = (isWritten: boolean): readonly string[] =>
    held.flatMap(({ name, action }) => ((action !== "keep") === isWritten ? name : []));
  await endHolds(connection, namesOf(false), namesOf(true));
  for (const { name } of held) display.tell(`service ${name} was held since the recovery, and now follows these files`);
  return true;
}
