import { byName } from "./objects.js";

const MAX_NAMES = 3;

/** Lists names in a sentence: "h1, h2, h3 and 9 more". */
export function nameList(names: readonly string[]): string {
  const more = names.length - MAX_NAMES;
  return [...names].sort(byName).slice(0, MAX_NAMES).join(", ") + (more > 0 ? ` and ${more} more` : "");
}
