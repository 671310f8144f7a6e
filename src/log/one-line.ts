/** Makes text from other programs and nodes safe to store and to print: it can neither control a terminal nor fill a screen. */

/** White space, control and format characters, and halves of surrogate pairs, which UTF-8 cannot encode. */
const UNPRINTABLE = /[\s\p{Cc}\p{Cf}\p{Cs}]+/gu;
const HALF_PAIR_AT_END = /\p{Cs}$/u;

/** Returns the text as one line of at most `maxLength` UTF-16 units. A line that was cut ends with an ellipsis. */
export function oneLine(text: string, maxLength = 400): string {
  const line = text.replace(UNPRINTABLE, " ").trim();
  return line.length > maxLength ? `${line.slice(0, maxLength - 1).replace(HALF_PAIR_AT_END, "")}…` : line;
}
