/** Released parts of the manager that are now given its features. The package's exports add them; see `scripts/compat/package-exports.ts`. */
import { FEATURES } from "../../manager/features.js";
import { withArguments, withDefaults } from "./arguments.js";

/** Adds the features as the argument at a position, or as a member of the options there. */
export function withFeatures<T extends (...args: unknown[]) => unknown>(current: T, at: number, isMember: boolean): T {
  return withArguments(current, (...args: unknown[]) => {
    args[at] = isMember ? withDefaults(args[at] ?? {}, { features: FEATURES }) : FEATURES;
    return args as never;
  });
}
