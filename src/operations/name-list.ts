import { firstFew } from "../model/text/format.js";
import { byName } from "./objects.js";

const MAX_NAMES = 3;

/** Lists names in a sentence: "h1, h2, h3 and 9 more". */
export function nameList(names: readonly string[]): string {
  return firstFew([...names].sort(byName), MAX_NAMES);
}

/** Lists nodes where a bare name could be taken for something else: "node old", or "nodes a, b". */
export function nodeList(names: readonly string[]): string {
  return `${names.length === 1 ? "node" : "nodes"} ${nameList(names)}`;
}
