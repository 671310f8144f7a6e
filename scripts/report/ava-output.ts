/** Reads what AVA prints, line by line: counts the results, and picks the lines that are about failures. */

export interface Reading {
  /** The line for the full output. */
  readonly line: string;
  /** Whether it belongs in the short output too. */
  readonly isShown: boolean;
}

export interface Outcome {
  readonly passed: number;
  readonly failed: number;
  /** AVA's lines about the tests that were skipped with a reason. They count as neither passed nor failed. */
  readonly skipped: readonly string[];
  /** One line for each thing that has gone wrong. */
  readonly failures: readonly string[];
  /** What to print if AVA's own summary does not explain why the run has failed. */
  readonly explanation: readonly string[];
}

const PASSED = /^ {2}✔ /;
/** See test/skip-without.ts. */
const EXPLAINED_SKIP = /^ {2}- \[skip\] .* \(this machine lacks .*\)$/;
const FAILURE = /^ {2}(✘ |Uncaught exception in |Unhandled rejection in |- \[(skip|todo)\] |✔ \[expected fail\] )/;
/** After this line come the details of the failures, and the summary. */
const END = "  ─";
const COUNT = /^ {2}(\d+) (?:tests? (failed|skipped|todo)|(uncaught exception|unhandled rejection|known failure)s?)$/;
/** The files of scripts/joined have numbers as names. The durations of their tests include the wait for their turn. */
const JOINED_DURATION = /^( {2}✔ \d+ › .*) \((?:[\d.]+(?:ms|[hms]) ?)+\)$/;
const PENDING = /^ {2}◌ /;
/** After a timeout, the first pending tests of a joined file hang, and hundreds of others only wait for them. */
const PENDING_SHOWN = 5;
/** AVA indents its own lines, and passes on as it is what a test or a crashing process prints. */
const PRINTED = /^\S/;
const PRINTED_KEPT = 20;

export class AvaOutput {
  #passed = 0;
  #pending = 0;
  #section: "results" | "failure" | "end" = "results";
  readonly #counts = new Map<string, number>();
  readonly #skipped: string[] = [];
  readonly #failures: string[] = [];
  #printed: readonly string[] = [];

  /** The results so far. */
  get progress(): string {
    return `${this.#passed} passed, ${this.#failures.length} failed`;
  }

  read(text: string): Reading {
    const line = text.replace(JOINED_DURATION, "$1");
    this.#count(line);
    return { line, isShown: this.#follow(line) };
  }

  /** @param status AVA's exit status, or the signal that has ended it */
  outcome(status: number | string): Outcome {
    const counted = [...this.#counts.values()].reduce((sum, count) => sum + count, 0);
    // A run that breaks off has skipped tests, but no summary that counts them.
    const failed = Math.max(0, counted - this.#skipped.length);
    const known = { passed: this.#passed, skipped: this.#skipped, failures: this.#failures };
    if (failed > 0 || status === 0) return { ...known, failed, explanation: [] };
    const verdict = `  ✘ ava exited with status ${status}, but no test failed`;
    const printed = this.#printed.map((line) => `      ${line}`);
    return {
      ...known,
      failed: 1,
      failures: this.#failures.length > 0 ? this.#failures : [verdict],
      explanation: printed.length > 0 ? [`${verdict}. The last other output was:`, ...printed] : [verdict],
    };
  }

  #count(line: string): void {
    // AVA says how many passed only when all did.
    if (PASSED.test(line)) this.#passed++;
    const [, count, ofTests, other] = COUNT.exec(line) ?? [];
    if (count) this.#counts.set(ofTests ?? other!, Number(count));
    if (EXPLAINED_SKIP.test(line)) this.#skipped.push(line);
    else if (FAILURE.test(line)) this.#failures.push(line);
  }

  /** Notes the section that a line begins or continues. @returns whether the line is shown */
  #follow(line: string): boolean {
    if (line === END) this.#section = "end";
    if (this.#section === "end") return true;
    if (FAILURE.test(line) && !EXPLAINED_SKIP.test(line)) this.#section = "failure";
    else if (PASSED.test(line) || EXPLAINED_SKIP.test(line)) this.#section = "results";
    else if (PRINTED.test(line)) {
      this.#printed = [...this.#printed, line].slice(-PRINTED_KEPT);
      return false;
    }
    // Only their logs stand between the pending tests of one file.
    if (PENDING.test(line)) this.#pending++;
    else if (/^ {2}\S/.test(line)) this.#pending = 0;
    return this.#section === "failure" && this.#pending <= PENDING_SHOWN;
  }
}
