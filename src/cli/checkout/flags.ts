/** The flags that confirm a difference between a checkout and the deployed one. */
import type { Command } from "commander";
import type { Difference } from "../../stacks/checkout/compare.js";
import type { FlagReader } from "../flag-reader.js";
import { markAnswers } from "../short-help.js";

export const ACCEPT_CHECKOUT = "--accept-checkout";
export const ACCEPT_DEFAULTS = "--accept-defaults";
export const ALLOW_REPLACED = "--allow-replaced-values";

const CONFIRMS: Readonly<Record<string, readonly Difference["kind"][]>> = {
  [ACCEPT_CHECKOUT]: ["other-repository", "behind", "new-override", "absent-file"],
  [ACCEPT_DEFAULTS]: [
    "left-out-files",
    "reordered-files",
    "absent-file",
    "lost-variable",
    "empty-variable",
    "unrecorded-variable",
    "absent-dotenv",
  ],
  [ALLOW_REPLACED]: ["outdated-values"],
};

export function confirmedKinds(flags: FlagReader): Set<Difference["kind"]> {
  return new Set(Object.entries(CONFIRMS).flatMap(([flag, kinds]) => (flags.isSet(flag) ? kinds : [])));
}

export function addCheckoutFlags(command: Command): void {
  command
    .option(
      ACCEPT_CHECKOUT,
      "Continue even from an older commit or another repository, with a new override file, or without a deployed file",
    )
    .option(ACCEPT_DEFAULTS, "Continue even if a variable or a Compose file of the last deployment is missing now")
    .option(
      ALLOW_REPLACED,
      "Use your older values of secrets and variables, even if another checkout has deployed newer ones",
    );
  markAnswers(command, ACCEPT_CHECKOUT, ACCEPT_DEFAULTS, ALLOW_REPLACED);
}
