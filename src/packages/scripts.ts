/** Completes the scripts that run when a package is installed or removed. They cannot call a file of the package. Pure. */
import type { PackageFacts } from "./layout.js";
import type { Recipe } from "./recipe.js";

/** Stands for the shell function check_level. */
export const CHECK_LEVEL = "# @CHECK_LEVEL@\n";

export function completeScript(script: string, facts: PackageFacts, templates: Recipe["templates"]): string {
  return script.replace(CHECK_LEVEL, () => templates["others/check-level.sh"]!).replaceAll("@VERSION@", facts.version);
}
