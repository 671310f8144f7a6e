/** Splits command lines as a shell does, and the lists in labels. */

/** Matches one piece of a word: a quoted part, a character after a backslash, or plain characters. */
const PIECE = /'([^']*)'|"((?:[^"\\]|\\[\s\S])*)"|\\([\s\S])|([^\s'"\\]+)/y;

/**
 * Splits a command line into words without expanding anything; an empty line gives no words.
 * @returns undefined for a line that ends within a quotation, or with a backslash
 */
export function splitWords(text: string): string[] | undefined {
  const words: string[] = [];
  let word: string | undefined;
  for (let at = 0; at < text.length;) {
    if (/\s/.test(text[at]!)) {
      if (word !== undefined) words.push(word);
      word = undefined;
      at += 1;
      continue;
    }
    PIECE.lastIndex = at;
    const piece = PIECE.exec(text);
    if (!piece) return undefined;
    const [all, single, double, escaped, plain] = piece;
    // In double quotes a backslash is removed only before characters that would have a special meaning there.
    word = (word ?? "") + (single ?? double?.replace(/\\(["\\$`])/g, "$1").replace(/\\\n/g, "") ?? escaped ?? plain);
    at += all.length;
  }
  return word === undefined ? words : [...words, word];
}

/** Returns the first operator of a shell, such as `&&` or `>`, that a command line has outside quotations. */
export function shellOperator(text: string): string | undefined {
  const plain = [...text.matchAll(new RegExp(PIECE, "g"))].map((piece) => piece[4] ?? "");
  return /[&|;<>]+/.exec(plain.join(" "))?.[0];
}

/** Splits a label's list, whose entries are separated by commas or white space. */
export function entryTexts(text: string): readonly string[] {
  return text.split(/[\s,]+/).filter((entry) => entry !== "");
}
