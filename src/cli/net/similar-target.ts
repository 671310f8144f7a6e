/** Suggests what was meant by a word that names no network or service. The module is pure. */
import { isNear } from "../../model/text/is-near.js";

/** @returns words to append to the error; empty if nothing is similar */
export function similarTarget(argument: string, services: readonly string[], networks: readonly string[]): string {
  const owner = services.find((name) => argument.startsWith(`${name}.`));
  if (owner) return `; for the tasks of a service, use its name: ${owner}`;
  const meant = [...services, ...networks].find((name) => isNear(argument, name) || name.endsWith(`_${argument}`));
  return meant ? `; did you mean ${meant}?` : "";
}
