/** Writes a command as it was typed, with other Compose files. */
import { quote } from "../../model/text/shell-quote.js";

/**
 * @param verb "up", "run", "deploy" or "diff"
 * @param named the values of its flag for files. Any other -f belongs to the command of `tsctl run`
 */
export function commandWithFiles(
  typed: readonly string[],
  verb: string,
  named: readonly string[],
  files: readonly string[],
): string {
  const [short, long] = verb === "up" || verb === "run" ? ["-f", "--file"] : ["-c", "--compose-file"];
  const words = [...typed];
  for (const file of named) {
    const isJoined = (word: string): boolean => word === `${long}=${file}` || word === `${short}${file}`;
    const at = words.findIndex(
      (word, at) => isJoined(word) || ((word === short || word === long) && words[at + 1] === file),
    );
    if (at >= 0) words.splice(at, isJoined(words[at]!) ? 1 : 2);
  }
  const at = words.findIndex((word, at) => word === verb && !/^(?:-p|--project-name|--profile)$/.test(words[at - 1]!));
  words.splice(at + 1, 0, ...files.flatMap((file) => [short, file]));
  return ["tsctl", ...words].map(quote).join(" ");
}
