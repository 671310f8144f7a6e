/** `npm run engines`: runs the tests that use a Docker Engine on each combination, and ends with one line for each. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import type { TapResult } from "../bed/tap.js";
import { enginePath, isCurrentEngine, isEngineFolder } from "../fabric/engine-choice.js";
import { BUILD } from "../fabric/programs.js";
import { type Combination, DOCKER_TOOLS, type EnginesOptions, filesOf, parseOptions, USAGE } from "./options.js";
import { type CombinationReport, runCombination } from "./run-combination.js";

const PROJECT = resolve(BUILD, "..");
const LOGS = "build/engine-logs";
const MARKS: Readonly<Record<TapResult["outcome"], string>> = { passed: "✔", failed: "✘", skipped: "- [skip]" };
/** How the title of a test ends that was skipped because it needs a later engine. */
const NEEDS_LATER_ENGINE = ": see npm run engines)";

interface Outcome {
  readonly line: string;
  readonly hasPassed: boolean;
}

function readOptions(): EnginesOptions {
  try {
    const options = parseOptions(process.argv.slice(2), PROJECT);
    if (options) return options;
    console.log(USAGE);
    process.exit(0);
  } catch (error) {
    console.error(`engines: ${(error as Error).message.split(". ")[0]} (--help lists the flags)`);
    process.exit(2);
  }
}

/** Downloads the engines and clients first, so that a missing one does not end the run half-way. */
function fetchPrograms(options: EnginesOptions): void {
  const fetch = (script: string, ...args: readonly string[]) => {
    const { status } = spawnSync("bash", [join(PROJECT, "scripts/setup", script), ...args], { stdio: "inherit" });
    if (status !== 0) process.exit(1);
  };
  for (const release of new Set(options.combinations.map(({ release }) => release))) {
    if (release !== "bookworm" && !isEngineFolder(release)) fetch("fetch-engine.sh", release);
  }
  const files = options.combinations.flatMap((combination) => filesOf(combination, options));
  if (files.some((file) => file.includes(DOCKER_TOOLS))) fetch("fetch-docker-tools.sh");
}

function titleOf({ release, store, kernel }: Combination): string {
  const said = execFileSync("dockerd", ["--version"], { encoding: "utf8", env: { PATH: enginePath(release) } });
  return `${release} ${/\d+\.\d+\.\d+/.exec(said)?.[0]}, ${store}${kernel === "debian" ? ", Debian's kernel" : ""}`;
}

/** A skipped test counts as failed, unless it needs a later engine and there is one. */
function judge({ results, planned, status }: CombinationReport, { release }: Combination): Outcome {
  const passed = results.filter(({ outcome }) => outcome === "passed").length;
  const later = results.filter(({ outcome, title }) => outcome === "skipped" && title.endsWith(NEEDS_LATER_ENGINE));
  const failed = results.length - passed - (isCurrentEngine(release) ? 0 : later.length);
  const isWhole = planned !== undefined && (status === 0 || failed > 0);
  return {
    line: `${passed} passed, ${failed} failed${isWhole ? "" : ", broken off"}`,
    hasPassed: isWhole && failed === 0 && results.length > 0,
  };
}

async function run(combination: Combination, options: EnginesOptions, signal: AbortSignal): Promise<Outcome> {
  const title = titleOf(combination);
  const log = `${LOGS}/${basename(Object.values(combination).join("-"))}.log`;
  console.log(`\n${title}`);
  const folder = mkdtempSync(join(PROJECT, LOGS, "run-"));
  const begunMs = performance.now();
  try {
    const onResult = ({ outcome, title }: TapResult) => console.log(`  ${MARKS[outcome]} ${title}`);
    const tests = { files: filesOf(combination, options), titles: options.titles };
    const report = await runCombination({ ...tests, combination, project: PROJECT, folder, signal, onResult });
    writeFileSync(join(PROJECT, log), report.output);
    const { line, hasPassed } = judge(report, combination);
    for (const { outcome, title, diagnostics } of report.results) {
      if (outcome === "failed") console.log(`\n  ✘ ${title}\n${diagnostics}`);
    }
    if (!hasPassed) console.log(`\n  The whole output is in ${log}`);
    const seconds = Math.round((performance.now() - begunMs) / 1000);
    return { line: `${MARKS[hasPassed ? "passed" : "failed"]} ${title.padEnd(42)} ${line}, ${seconds} s`, hasPassed };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

const options = readOptions();
fetchPrograms(options);
mkdirSync(join(PROJECT, LOGS), { recursive: true });
const interrupted = new AbortController();
process.once("SIGINT", () => interrupted.abort());
const outcomes: Outcome[] = [];
for (const combination of options.combinations) {
  if (!interrupted.signal.aborted) outcomes.push(await run(combination, options, interrupted.signal));
}
console.log(`\n${outcomes.map(({ line }) => line).join("\n")}`);
process.exitCode = outcomes.every(({ hasPassed }) => hasPassed) && !interrupted.signal.aborted ? 0 : 1;
