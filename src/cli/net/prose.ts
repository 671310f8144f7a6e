/** Formats sentences about nodes, which have to stay readable in a cluster of any size. */
import { asSentence, clausesOf } from "../../model/text/message-parts.js";
import { visible } from "../render/table.js";
import { wrap } from "../render/wrap.js";

const WIDTH = 80;

/** Wraps sentences that may hold text from nodes; each begins a line. */
export function proseLines(sentences: readonly string[]): string {
  return sentences.flatMap((sentence) => wrap(visible(sentence), WIDTH).map((line) => `${line}\n`)).join("");
}

/** Divides what a check has found into sentences. A single clause stays a phrase, as the other cells of a table are. */
export function sentencesOf(found: string): readonly string[] {
  const [first = "", ...others] = clausesOf(found);
  return others.length === 0 ? [first] : [`${first}.`, ...others.map(asSentence)];
}
