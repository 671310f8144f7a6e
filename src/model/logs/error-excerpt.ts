/** Chooses the lines of a failed program's log that say most about the failure. The module is pure. */

/** The frames of stack traces in Node.js, Java, .NET, Python, Ruby, PHP and Go. */
const FRAME =
  /^\s+(?:at |from \S+:\d|File ".*", line \d|\.\.\. \d+ (?:more|common)|\/\S+:\d+)|^\s*#\d+ |^\s*[\^~]+\s*$/;
const ERROR = /error|exception|fatal|panic|traceback/i;

/** Returns the line of an excerpt that says most: the last error, or else the last line. */
export function mainLine(excerpt: readonly string[]): string | undefined {
  return excerpt.findLast((line) => ERROR.test(line)) ?? excerpt.at(-1);
}

/**
 * Returns the last lines without the frames of stack traces, which would push the error's own message out. If the last
 * such message is still before them, it comes first.
 */
export function errorExcerpt(lines: readonly string[], count: number): readonly string[] {
  if (lines.length <= count) return lines;
  const said = lines.filter((line) => !FRAME.test(line));
  const at = said.findLastIndex((line) => /^\S/.test(line) && ERROR.test(line));
  if (at < 0 || at >= said.length - count) return (said.length > 0 ? said : lines).slice(-count);
  return [said[at]!, "…", ...said.slice(2 - count)];
}
