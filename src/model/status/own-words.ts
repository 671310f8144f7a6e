/**
 * Tells the fixed words of a stored sentence from its free text. A sentence whose values are hidden is stored or sent
 * on, and read again, so it has to keep the words that its readers look for. This module is pure.
 */
import { ENGINE_REASONS, MISSING_PROGRAM, NO_SUCH_FILE, OUTSIDE_ENDS, WRITE_ERROR } from "./failure-reasons.js";
import { COMMAND_END, outputStart } from "./program-output.js";
import { NODE_REASONS } from "./report-from-sentences.js";
import { PHRASE } from "./sentences.js";
import { BEGINNINGS } from "./task-failure.js";

export type Span = readonly [from: number, to: number];

const PHRASES = [BEGINNINGS, OUTSIDE_ENDS, PHRASE].flatMap((table): string[] => Object.values(table)).filter(Boolean);

/** A program may print anything, so these are fixed words only before its output. */
const BEFORE_OUTPUT: readonly RegExp[] = [
  new RegExp(PHRASES.join("|")),
  ...[...NODE_REASONS, ...ENGINE_REASONS].map(([, pattern]) => pattern),
  /\btask: (?:non-zero exit \(\d+\)(?:: )?)?/,
  new RegExp(`(?:killed, probably )?${PHRASE.outOfMemory}(?:: (?:one of its processes was )?killed)?`),
  new RegExp(
    String.raw`(?:\d+ checks in a row failed, the last|the (?:last )?check|the \w{4} command)?${COMMAND_END.source}(?:: )?`,
  ),
  /; its output ends with: |^node \S+: /,
].map(withIndices);

const NOT_FOUND = new RegExp(`status 127: (.*?)${NO_SUCH_FILE.source}|exited with status 127$`);
/** These are also read in a program's output, or after it. */
const ANYWHERE: readonly RegExp[] = [...MISSING_PROGRAM, NOT_FOUND, WRITE_ERROR].map(withIndices);

/** Replaces parts of a sentence, except for the fixed words in them. The sentence may quote the error of a task. */
export function replaceFreeText(sentence: string, spans: readonly Span[], replacement: string): string {
  if (spans.length === 0) return sentence;
  const isReplaced = new Uint8Array(sentence.length);
  for (const span of spans) isReplaced.fill(1, ...span);
  const own = [...ownWords(sentence.slice(0, outputStart(sentence)), BEFORE_OUTPUT), ...ownWords(sentence, ANYWHERE)];
  for (const span of own) isReplaced.fill(0, ...span);
  return sentence.replace(/./gs, (unit, at: number) =>
    !isReplaced[at] ? unit : isReplaced[at - 1] ? "" : replacement,
  );
}

/** Yields the matches without their groups. A volume's name stays, because every specification shows it. */
function* ownWords(text: string, patterns: readonly RegExp[]): Iterable<Span> {
  for (const { indices } of patterns.flatMap((pattern) => [...text.matchAll(pattern)])) {
    const [whole, ...groups] = indices!;
    let [from, to] = whole!;
    for (const group of groups) {
      if (!group || group === indices!.groups?.volume) continue;
      yield [from, group[0]];
      from = group[1];
    }
    yield [from, to];
  }
}

function withIndices({ source, flags }: RegExp): RegExp {
  return new RegExp(source, `${flags}dg`);
}
