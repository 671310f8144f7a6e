/** Tells which task a container of the engine runs. The module is pure. */
import { TASK_LABEL, TASK_NAME_LABEL } from "./spec-labels.js";

const TASK_ID = /^[0-9a-z]{25}(?:-\w{8})?$/;

/**
 * The labels of a container cannot change, so they name its first task. A later task that starts it again gives it its
 * own name, which differs only in the id at its end.
 * @param name with the engine's leading slash
 * @returns undefined for a container of no task
 */
export function taskIdOfContainer(
  labels: Readonly<Record<string, string>> | null | undefined,
  name: string | undefined,
): string | undefined {
  const firstId = labels?.[TASK_LABEL];
  const firstName = labels?.[TASK_NAME_LABEL];
  if (!firstId || !firstName?.endsWith(`.${firstId}`)) return firstId;
  const slot = `/${firstName.slice(0, -firstId.length)}`;
  const rest = name?.startsWith(slot) ? name.slice(slot.length) : "";
  return TASK_ID.test(rest) ? rest.split("-")[0] : firstId;
}
