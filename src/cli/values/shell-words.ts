import { splitWords } from "../../model/text/split-words.js";
import { UsageError } from "../failure.js";

/** Splits a command line into words as the shell does, without expanding anything; an empty line gives no words. @throws UsageError */
export function parseWords(text: string, flag: string): string[] {
  const words = splitWords(text);
  if (!words) throw new UsageError(`${flag}: "${text}" has an unclosed quote or a trailing backslash`);
  return words;
}

export { quote } from "../../model/text/shell-quote.js";
