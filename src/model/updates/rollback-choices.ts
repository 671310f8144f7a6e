/** The choices by which the author of a rollback asks for what it would not do by itself. The module is pure. */
import type { RollbackChoices, RollbackOutcome } from "../../api/generated/tswarm/v1/history.js";
import { firstFew } from "../text/format.js";

export const OPENING_FLAG = "--allow-opening";
export const KEEP_FLAG = "--keep-values";
export const RESTORE_FLAG = "--restore-values";
const MAX_NAMED = 10;

/** SwarmKit's request for a rollback has no field for the choices, so they are labels of the request's unused specification. */
const OPENING_MARK = "tswarm-allow-opening";
const KEEP_MARK = "tswarm-keep-values";

export function choiceMarks({ allowsOpening, keepsValues }: RollbackChoices): Readonly<Record<string, string>> {
  return {
    ...(allowsOpening && { [OPENING_MARK]: "true" }),
    ...(keepsValues !== undefined && { [KEEP_MARK]: String(keepsValues) }),
  };
}

export function markedChoices(labels: Readonly<Record<string, string>> = {}): RollbackChoices {
  const keeps = labels[KEEP_MARK];
  return {
    allowsOpening: labels[OPENING_MARK] === "true",
    keepsValues: keeps === undefined ? undefined : keeps === "true",
  };
}

/** @param replaced such as "variable PASSWORD of shop_web" */
export function replacedText(replaced: readonly string[]): string {
  return `the rollback would bring back values that a later release has replaced: ${firstFew(replaced, MAX_NAMED)}`;
}

export function unansweredText(replaced: readonly string[]): string {
  return `nothing was changed; ${replacedText(replaced)}; to keep the newer values, add ${KEEP_FLAG} to the rollback command of tsctl; to bring back the earlier values, add ${RESTORE_FLAG}`;
}

/** @param restrictions the sentences about those that stay */
export function outcomeOf(
  restrictions: readonly string[],
  replaced: readonly string[],
  choices: RollbackChoices | undefined,
): RollbackOutcome {
  const kept = [...restrictions];
  if (kept.length > 0) kept.push(`a rollback opens nothing, unless tsctl is given ${OPENING_FLAG}`);
  if (replaced.length > 0 && choices?.keepsValues)
    kept.push(`the rollback keeps the newer values: ${firstFew(replaced, MAX_NAMED)}`);
  return { kept, replaced: [...replaced] };
}
