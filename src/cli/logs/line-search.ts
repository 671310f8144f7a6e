/** Implements `--grep`. */
import type { Command } from "commander";
import type { LogMessage } from "../../api/generated/docker/swarmkit/v1/logbroker.js";
import { UsageError } from "../failure.js";

const LINE_BREAK = 10;
const IGNORE_CASE = "(?i)";
/** A line is searched in parts of this size, so that a program that never ends its line cannot fill the memory. */
const MAX_LINE_BYTES = 1024 * 1024;

export function addGrepFlag(command: Command): Command {
  return command.option(
    "--grep <regexp>",
    "Show only matching lines, after --tail and --since are applied; begin with (?i) to ignore case",
  );
}

/** @throws UsageError */
export function parsePattern(text: string, flag: string): RegExp {
  const ignoresCase = text.startsWith(IGNORE_CASE);
  try {
    return ignoresCase ? new RegExp(text.slice(IGNORE_CASE.length), "is") : new RegExp(text, "s");
  } catch (error) {
    const reason = (error as Error).message.split(": ").at(-1)!.toLowerCase();
    throw new UsageError(`${flag}: ${JSON.stringify(text)} is not a regular expression: ${reason}`);
  }
}

/** Keeps the lines of tasks that match. A long line arrives in pieces, which are joined first. */
export class LineSearch {
  readonly #pattern: RegExp;
  /** The beginning of the unfinished line of each task and stream. */
  readonly #begun = new Map<string, LogMessage>();

  constructor(pattern: RegExp) {
    this.#pattern = pattern;
  }

  take(messages: readonly LogMessage[]): readonly LogMessage[] {
    return messages.flatMap((message) => {
      const source = `${message.context?.taskId} ${message.stream}`;
      const begun = this.#begun.get(source);
      const line = begun ? { ...begun, data: Buffer.concat([begun.data, message.data]) } : message;
      if (line.data.at(-1) !== LINE_BREAK && line.data.length < MAX_LINE_BYTES) {
        this.#begun.set(source, line);
        return [];
      }
      this.#begun.delete(source);
      return this.#matches(line) ? [line] : [];
    });
  }

  /** Returns the matching lines that were never finished. */
  end(): readonly LogMessage[] {
    return [...this.#begun.values()].filter((line) => this.#matches(line));
  }

  #matches({ data }: LogMessage): boolean {
    return this.#pattern.test(data.toString().replace(/\r?\n$/, ""));
  }
}
