/** The error of a load quotes the output of a database, which may show its rows. Only the operator who restores gets that part. The module is pure. */

const INTRODUCTION = "; its output ends with: ";

export function withLoadOutput(error: string, output: string): string {
  return output === "" ? error : `${error}${INTRODUCTION}${output}`;
}

export function withoutLoadOutput(error: string): string {
  return error.split(INTRODUCTION, 1)[0]!;
}
