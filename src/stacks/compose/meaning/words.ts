/** Splits a command line as Compose does, which differs from a shell at backslashes and operators. */

const ESCAPES: Readonly<Record<string, string>> = { n: "\n", t: "\t" };
/** A quoted part, a character after a backslash, a substitution that stays text, or any plain character. */
const PIECE = /'([^']*)'|"((?:[^"\\]|\\.)*)"|(\\.|`[^`]*`|\$\([^)]*\)|[^'"`\\])/sy;

export interface CommandLine {
  readonly words: string[];
  /** The operator of a shell, such as `&&`, at which Compose stops reading. */
  readonly operator?: string;
}

/** @returns undefined for a line that ends within a quotation, or with a backslash */
export function splitAsCompose(text: string): CommandLine | undefined {
  const words: string[] = [];
  let word: string | undefined;
  const endWord = (): void => {
    if (word !== undefined) words.push(word);
    word = undefined;
  };
  for (let at = 0; at < text.length;) {
    PIECE.lastIndex = at;
    const [piece, single, double, plain] = PIECE.exec(text) ?? [];
    if (piece === undefined) return undefined;
    if (/^[&|;<>]/.test(piece)) {
      // In `2>file` the number belongs to the operator.
      if (piece !== ">" || !/^\d+$/.test(word ?? "")) endWord();
      return { words, operator: /^[&|;<>]+/.exec(text.slice(at))![0] };
    }
    if (/^[ \t\r\n]/.test(piece)) endWord();
    else word = (word ?? "") + (single ?? (double ?? plain!).replace(/\\(.)/gs, (_, one) => ESCAPES[one] ?? one));
    at += piece.length;
  }
  endWord();
  return { words };
}
