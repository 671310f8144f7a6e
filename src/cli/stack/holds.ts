/** A deployment settles the services of its files that are held after a recovery. */
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { endHolds, readRecovery } from "../../operations/recovery.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import type { StackDisplay } from "./display.js";

export const WITHOUT_UNDO = { rollsBack: false, isDefaultUndo: false } as const;
export const NO_UNDO = "a failure is not rolled back, because the recovered release may be older than what runs";

/**
 * Announces a deployment of the held services of a plan. The hold of one that is written ends with that write.
 * @returns undefined if none is held. Otherwise a function that ends the holds of the others, which must wait until the
 * secrets are stored, or a route would have its old password for a moment
 * @throws ClientError if a volume of one has a newer copy
 */
export async function settleHolds(
  connection: Connection,
  plan: StackPlan,
  display: StackDisplay,
): Promise<(() => Promise<void>) | undefined> {
  const { services = [] } = (await unlessFailed(readRecovery(connection))) ?? {};
  const held = plan.services.filter(({ name }) => services.some((one) => one.name === name));
  if (held.length === 0) return undefined;
  const names = held.map(({ name }) => name);
  await endHolds(connection, [], names);
  for (const name of names) display.tell(`service ${name} was held since the recovery, and now follows these files`);
  const unchanged = held.flatMap(({ name, action }) => (action === "keep" ? name : []));
  return () => endHolds(connection, unchanged, []);
}
