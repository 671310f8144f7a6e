/** Formats sentences about nodes, which have to stay readable in a cluster of any size. */
import { visible } from "../render/table.js";
import { wrap } from "../render/wrap.js";

const WIDTH = 80;

/** Wraps sentences that may hold text from nodes; each begins a line. */
export function proseLines(sentences: readonly string[]): string {
  return sentences.flatMap((sentence) => wrap(visible(sentence), WIDTH).map((line) => `${line}\n`)).join("");
}
