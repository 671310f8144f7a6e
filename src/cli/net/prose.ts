/** Formats sentences about nodes, which have to stay readable in a cluster of any size. */
import { byName } from "../../client/objects.js";
import { visible } from "../render/table.js";
import { wrap } from "../render/wrap.js";

const MAX_NAMES = 3;
const WIDTH = 80;

/** Lists names in a sentence: "h1, h2, h3 and 9 more". */
export function nameList(names: readonly string[]): string {
  const more = names.length - MAX_NAMES;
  return [...names].sort(byName).slice(0, MAX_NAMES).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

/** Wraps sentences that may hold text from nodes; each begins a line. */
export function proseLines(sentences: readonly string[]): string {
  return sentences.flatMap((sentence) => wrap(visible(sentence), WIDTH).map((line) => `${line}\n`)).join("");
}
