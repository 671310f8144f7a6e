/** Parses test results in the Test Anything Protocol, version 13, as AVA writes them. */

export interface TapResult {
  readonly title: string;
  readonly outcome: "passed" | "failed" | "skipped";
  /** AVA's description of the failure, and then what the test logged; empty for a test that passed. */
  readonly diagnostics: string;
}

export interface TapReport {
  readonly results: readonly TapResult[];
  /** The planned number of tests; undefined when AVA did not finish. */
  readonly planned: number | undefined;
}

/** A directive such as `# SKIP` after the title means that the test was not run. */
const RESULT = /^(ok|not ok) \d+ - (.*?)( # [A-Z]{4}.*)?$/;
/** What precedes each line of a test's log. */
const LOG_PREFIX = "#   ";

/** Parses any text without an error: lines of unknown form are skipped. */
export function parseTap(text: string): TapReport {
  const results: TapResult[] = [];
  let planned: number | undefined;
  let diagnostics: string[] | undefined;
  let log: string[] = [];
  for (const line of text.split("\n")) {
    if (diagnostics) {
      if (line.trim() === "...") {
        const last = results.pop();
        if (last) results.push({ ...last, diagnostics: [...diagnostics, ...log].join("\n") });
        diagnostics = undefined;
      } else {
        diagnostics.push(line);
      }
      continue;
    }
    const match = RESULT.exec(line);
    if (match) {
      const outcome = match[3] ? "skipped" : match[1] === "ok" ? "passed" : "failed";
      results.push({ title: match[2]!, outcome, diagnostics: "" });
      log = [];
    } else if (line.startsWith(LOG_PREFIX)) {
      log.push(line.slice(LOG_PREFIX.length));
    } else if (line.trim() === "---" && results.length > 0) {
      diagnostics = [];
    } else {
      const plan = /^1\.\.(\d+)/.exec(line);
      if (plan) planned = Number(plan[1]);
    }
  }
  return { results, planned };
}
