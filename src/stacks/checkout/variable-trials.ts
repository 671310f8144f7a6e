/**
 * Finds the settings that depend on a variable, by reading the files again with some value for it. That works wherever
 * the variable stands: in a secret, in a volume's name, in `.env`.
 */
import { attempt } from "../../async/attempt.js";
import { StackFileError } from "../compose/node.js";
import type { StackRequest } from "../compose/request.js";
import { withValue } from "../deploy/variable-uses.js";
import { differingSettings, type Reading, readSettings, type Settings } from "./settings.js";

/** A number or name, a duration, a path, an address and a network mode. One of them is valid nearly anywhere. */
export const TRIAL_VALUES = ["1", "1s", "/1", "127.0.0.1", "host"];
/** A number, port or name that is hardly a default. */
export const RARE_VALUE = "7919";

/** @param requestWith gives the variable a value @returns undefined if no value is valid for the variable */
export function dependentSettings(
  written: Reading,
  requestWith: (value: string) => StackRequest,
): Settings | undefined {
  const values = new Set([RARE_VALUE, ...TRIAL_VALUES]);
  let hasLoaded = false;
  for (const value of values) {
    try {
      const found = [...differingSettings(written, readSettings(requestWith(value)))].map(([service, fields]) => {
        // The name of a field, such as a port, may have the value that was tried.
        const own = fields.filter((field) => written.get(service)?.has(field));
        return [service, own.length > 0 ? own : fields] as const;
      });
      if (found.some(([, fields]) => fields.length > 0)) return new Map(found);
      hasLoaded = true;
    } catch (error) {
      if (!(error instanceof StackFileError)) throw error;
      for (const choice of error.choices ?? []) values.add(choice);
    }
  }
  return hasLoaded ? new Map() : undefined;
}

/** Keeps the variables whose settings may matter. Files have hundreds of them, so halves are ruled out together. */
export function narrowDown(
  request: StackRequest,
  written: Reading,
  variables: readonly string[],
  matters: (settings: Settings) => boolean,
): readonly string[] {
  if (variables.length <= 1) return variables;
  const readWith = (value: string) => attempt(() => readSettings(withValue(request, variables, value)), StackFileError);
  const tried = readWith(RARE_VALUE) ?? readWith(`/${RARE_VALUE}`);
  if (tried && !matters(differingSettings(written, tried))) return [];
  const half = variables.length >> 1;
  return [variables.slice(0, half), variables.slice(half)].flatMap((some) =>
    narrowDown(request, written, some, matters),
  );
}
