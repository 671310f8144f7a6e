/** Separates what a check, a hook, a dump or a load command has printed from the sentence that quotes it. The output may hold a secret. This module is pure. */

export interface Quoting {
  readonly text: string;
  readonly output?: string | undefined;
}

/** The words after which nodes of all releases quote a command: see `describeResult` and `writeDump`. */
const BEFORE_OUTPUT =
  /(?<= exited with status -?\d+| took longer than [\d.]+m?s| wrote nothing to its standard output): /;

export function splitOutput(sentence: string): Quoting {
  const at = sentence.search(BEFORE_OUTPUT);
  return at < 0 ? { text: sentence } : { text: sentence.slice(0, at), output: sentence.slice(at + 2) };
}

export function withoutOutput(sentence: string): string {
  return splitOutput(sentence).text;
}

/** The error of a load quotes the output of a database, which may show its rows. Only the operator who restores gets that part. */
const BEFORE_LOAD_OUTPUT = "; its output ends with: ";

export function withLoadOutput(error: string, output: string): string {
  return output === "" ? error : `${error}${BEFORE_LOAD_OUTPUT}${output}`;
}

export function withoutLoadOutput(error: string): string {
  return error.split(BEFORE_LOAD_OUTPUT, 1)[0]!;
}
