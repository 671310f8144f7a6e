/** `npm run all`: runs the next part of all series, records each result, and prints what has passed on this commit. */
import { execFileSync } from "node:child_process";
import { appendFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { chosenUnits, dueOf, nextOf, type Result, type Standing, standingOf } from "./plan.js";
import { runUnit } from "./run-unit.js";
import { minutesOf, statusOf } from "./status.js";
import { allUnits, type Unit } from "./units.js";

const USAGE = `usage: npm run all -- [--status] [--list] [--keep-earlier] [--minutes N]
                      [--jobs N] [--shared] [NAME...]

  --status        run nothing, and print what has passed
  --list          run nothing, and print a line for every unit
  --keep-earlier  do not repeat what has passed on another commit
  --minutes N     the length of this part (default 40)
  --jobs N        run so many units side by side (default 1)
  --shared        other tests run on this machine: of what a unit leaves
                  behind, look only for its processes, as with --jobs
  NAME            only these units, in this order: a series, a folder or a
                  file, such as soak, soak/https or soak/https/routes

After Ctrl-C the running units finish and clean up. A second one kills them.

The exit status is 0 when all of these units have passed, 1 when one has
failed, and 3 when some have yet to run.`;

const PROJECT = resolve(import.meta.dirname, "../../..");
const PART_MINUTES = 40;
const PROGRESS_MS = 60_000;
/** npm passes a Ctrl-C on, so that it arrives twice within this time. */
const FORWARDED_MS = 500;
const CHANGED = " with changes";

const git = (...args: readonly string[]) => execFileSync("git", args, { cwd: PROJECT, encoding: "utf8" }).trim();

function readOptions() {
  const flag = { type: "boolean", default: false } as const;
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      status: flag,
      list: flag,
      "keep-earlier": flag,
      shared: flag,
      help: { ...flag, short: "h" },
      minutes: { type: "string", default: String(PART_MINUTES) },
      jobs: { type: "string", default: "1" },
    },
  });
  for (const name of ["minutes", "jobs"] as const) {
    if (!/^[1-9]\d*$/.test(values[name])) throw new Error(`--${name} "${values[name]}": it must be 1 or more`);
  }
  const units = chosenUnits(allUnits(PROJECT), positionals);
  return { ...values, minutes: Number(values.minutes), jobs: Number(values.jobs), units };
}

/** Git's own folder is shared by all work trees, and survives the removal of `build`. */
function recordFolder(): string {
  return resolve(PROJECT, git("rev-parse", "--git-common-dir"), "series");
}

function currentCommit(): string {
  return git("rev-parse", "--short=10", "HEAD") + (git("status", "--porcelain") === "" ? "" : CHANGED);
}

function readStandings(units: readonly Unit[]): readonly Standing[] {
  const path = join(recordFolder(), "results.jsonl");
  const lines = existsSync(path) ? readFileSync(path, "utf8").split("\n").slice(0, -1) : [];
  const results = lines.map((line) => JSON.parse(line) as Result);
  const commit = currentCommit();
  return units.map((unit) => standingOf(unit, results, commit.endsWith(CHANGED) ? undefined : commit));
}

async function runAndRecord(unit: Unit, isAlone: boolean, signal: AbortSignal): Promise<void> {
  const begun = new Date();
  const elapsed = () => Math.round((Date.now() - begun.getTime()) / 1000);
  const log = join(recordFolder(), `${begun.toISOString().slice(0, 19)}-${unit.name.replaceAll("/", "-")}.log`);
  const commitBefore = currentCommit();
  const progress = setInterval(() => console.log(`  … ${unit.name} has run for ${elapsed()} s`), PROGRESS_MS);
  const limitMs = (unit.limitMinutes ?? PART_MINUTES) * 60_000;
  const outcome = await runUnit(unit, { project: PROJECT, log, limitMs, isAlone, signal });
  clearInterval(progress);
  if (signal.aborted) {
    console.log(`  - ${unit.name} was killed, and may have left namespaces and mounts: ${log}`);
    return;
  }
  const commit = currentCommit() === commitBefore ? commitBefore : commitBefore.replace(CHANGED, "") + CHANGED;
  const result: Result = { unit: unit.name, commit, ...outcome, seconds: elapsed(), log };
  appendFileSync(join(recordFolder(), "results.jsonl"), `${JSON.stringify(result)}\n`);
  console.log(`  ${result.failure ? "✘" : "✔"} ${unit.name}, ${result.seconds} s`);
  if (result.failure) console.log(`      ${result.failure}: ${log}`);
}

async function runPart(options: ReturnType<typeof readOptions>): Promise<void> {
  mkdirSync(recordFolder(), { recursive: true });
  const interrupted = new AbortController();
  let endingMs: number | undefined;
  for (const signal of ["SIGTERM", "SIGHUP"]) process.once(signal, () => interrupted.abort());
  // A unit that is killed leaves its namespaces and mounts behind.
  process.on("SIGINT", () => {
    if (endingMs === undefined) console.log("The running units finish. Press Ctrl-C again to kill them.");
    endingMs ??= performance.now();
    if (performance.now() - endingMs > FORWARDED_MS) interrupted.abort();
  });
  const endMs = performance.now() + options.minutes * 60_000;
  const due = dueOf(readStandings(options.units), options["keep-earlier"]);
  const waiting = new Set(due);
  const runUnits = async () => {
    while (endingMs === undefined && !interrupted.signal.aborted) {
      const next = nextOf([...waiting], (endMs - performance.now()) / 1000, waiting.size === due.length);
      if (!next) return;
      waiting.delete(next);
      console.log(`[${due.length - waiting.size}/${due.length}] ${next.unit.name}`);
      await runAndRecord(next.unit, options.jobs === 1 && !options.shared, interrupted.signal);
    }
  };
  await Promise.all(Array.from({ length: options.jobs }, runUnits));
}

async function main(): Promise<number> {
  const options = readOptions();
  if (options.help) {
    console.log(USAGE);
    return 0;
  }
  if (!options.status && !options.list) await runPart(options);
  const standings = readStandings(options.units);
  console.log(`\nCommit ${currentCommit()}\n${statusOf(standings, options.list).join("\n")}`);
  const due = dueOf(standings, options["keep-earlier"]);
  if (due.length === 0) return 0;
  console.log(`\nAbout ${minutesOf(due)} minutes remain. "npm run all" continues.`);
  return due.some(({ state }) => state === "failed") ? 1 : 3;
}

process.exitCode = await main().catch((error: Error) => {
  console.error(`all: ${error.message.split(". ")[0]} (--help lists the flags, and --list the units)`);
  return 2;
});
