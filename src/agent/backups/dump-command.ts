/** Decides how a dump command runs, so that no failure in a pipeline is lost, and what its error quotes. This module does no I/O. */
import { basename } from "node:path";
import { END_NOTICE } from "../runtime/contract.js";

const PIPEFAIL = "set -o pipefail";
/** A shell runs a trap after its present command, so a dump that is being ended does not go on to the next one. */
const TRAP = `trap 'wait; exit 1' ${END_NOTICE}`;
const SHELL = /^(sh|ash|dash|bash|ksh|zsh)$/;
/** Matches a pipe, and not "||". One in quotes matches too, since the line may evaluate it. */
const PIPE = /(?<!\|)\|(?!\|)/;
const QUOTED = /\\.|'[^']*'|"(?:\\.|[^"\\])*"/gs;
/** Matches the start of a line that is given to another shell, as in `su postgres -c '…'`. */
const INNER_SHELL = /\b(su|runuser|sh|ash|dash|bash|ksh|zsh)\b[^|;&'"]*\s-[a-z]*c\s+$/;

const RISK = "the dump command has a pipe, and a failure of the program before the pipe goes unnoticed";
const NO_PIPEFAIL = `${RISK}; the task has neither bash nor a shell with pipefail; use a command without a pipe, such as "pg_dump --compress=6"`;
const INNER_PIPE = `${RISK}; the pipe runs in an inner shell; begin that shell's line with "${PIPEFAIL};", or move the pipe out of the inner shell`;

export interface DumpPlan {
  readonly command: readonly string[];
  readonly warning?: string | undefined;
}

/** @param succeeds runs a command in the task */
export async function planDump(
  command: readonly string[],
  succeeds: (probe: readonly string[]) => Promise<boolean>,
): Promise<DumpPlan> {
  const [shell = "", ...words] = command;
  const at = lineIndex(words);
  const line = words[at];
  if (line === undefined) return { command };
  if (!SHELL.test(basename(shell))) {
    const hasShell = command.some((word) => INNER_SHELL.test(`${basename(word)} -c `));
    const isLost = hasShell && hasPipe(line) && !command.some((word) => word.includes("pipefail"));
    return { command, warning: isLost ? INNER_PIPE : undefined };
  }
  const inner = [...line.matchAll(QUOTED)].some(
    ({ 0: text, index }) =>
      INNER_SHELL.test(line.slice(0, index)) && hasPipe(text.slice(1, -1)) && !line.includes("pipefail"),
  );
  const warning = inner ? INNER_PIPE : undefined;
  // All is on the first line, so that the shell's errors have the user's line numbers.
  const runBy = (program: string, ...first: readonly string[]) => [
    program,
    ...words.with(at, [TRAP, ...first, line].join("; ")),
  ];
  if (!PIPE.test(line)) return { command: runBy(shell) };
  for (const program of new Set([shell, "bash"])) {
    if (await succeeds([program, "-c", PIPEFAIL])) return { command: runBy(program, PIPEFAIL), warning };
  }
  return { command: runBy(shell), warning: hasPipe(line) ? NO_PIPEFAIL : warning };
}

/** Finds the line among a shell's arguments, such as `-e -c LINE` or `-euc LINE`. @returns -1 when there is none */
function lineIndex(words: readonly string[]): number {
  const flag = words.findIndex((word) => /^-[a-z]*c[a-z]*$/.test(word));
  const isOption = (at: number) => /^[-+]/.test(words[at]!) || /^[-+][a-z]*o$/.test(words[at - 1]!);
  return flag < 0 ? -1 : words.findIndex((_, at) => at > flag && !isOption(at));
}

function hasPipe(line: string): boolean {
  return PIPE.test(line.replace(QUOTED, ""));
}

/** With the rest of the error, this fits into what `tsctl why` shows. */
const MAX_TAIL_LENGTH = 480;
/** A longer line, such as the query that pg_dump quotes, would push out the lines that say what is wrong. */
const MAX_LINE_LENGTH = 240;

/** The last lines of an error output. It is cut only between words, because the manager hides a secret only where all of it is quoted. */
export class ErrorTail {
  readonly #lines: string[] = [];
  #isCut = false;

  add(text: string): void {
    const line = text.replace(/\p{Cc}/gu, " ").trim();
    if (line === "") return;
    this.#lines.push(line.length > MAX_LINE_LENGTH ? `${line.slice(0, MAX_LINE_LENGTH).replace(/\S*$/, "")}…` : line);
    while (this.#lines.join("; ").length > MAX_TAIL_LENGTH) {
      this.#lines.shift();
      this.#isCut = true;
    }
  }

  get text(): string {
    return [...(this.#isCut ? ["…"] : []), ...this.#lines].join("; ");
  }
}
