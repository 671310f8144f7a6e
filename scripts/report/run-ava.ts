/**
 * Runs AVA, and shows its progress and its failures; with TEST_VERBOSE=1, all of its output. Failed tests do not change
 * the exit status: results.sh reads them from the files "counts", "skipped" and "failures" in FOLDER.
 *
 * usage: run-ava.js LOG FOLDER [FLAGS OF AVA]
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, openSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { createInterface } from "node:readline";
import { stripVTControlCharacters } from "node:util";
import { AvaOutput } from "./ava-output.js";

const TERMINAL_INTERVAL_MS = 250;
const LINE_INTERVAL_MS = 30_000;
const CLEAR_LINE = "\r\x1b[K";

const [logPath, folder, ...flags] = process.argv.slice(2) as [string, string, ...string[]];
const isVerbose = process.env.TEST_VERBOSE === "1";
const isRedrawn = !isVerbose && process.stdout.isTTY && process.env.TERM !== "dumb";
const log = openSync(logPath, "w");
const output = new AvaOutput();

const asText = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join("");

function show(lines: readonly string[]): void {
  process.stdout.write((isRedrawn ? CLEAR_LINE : "") + asText(lines));
}

function showProgress(): void {
  const seconds = Math.floor(process.uptime());
  const text = `${basename(logPath, ".log")}: ${output.progress} after ${Math.floor(seconds / 60)}m ${seconds % 60}s`;
  if (isRedrawn) process.stdout.write(CLEAR_LINE + text.slice(0, process.stdout.columns - 1));
  else show([text]);
}

show([`Running the tests. The full log is ${logPath}`]);
// One pipe for both streams keeps the lines in order.
const ava = spawn("sh", ["-c", 'exec node_modules/.bin/ava "$@" 2>&1', "ava", ...flags], {
  stdio: ["ignore", "pipe", "inherit"],
});
createInterface({ input: ava.stdout, crlfDelay: Number.POSITIVE_INFINITY }).on("line", (text) => {
  const { line, isShown } = output.read(stripVTControlCharacters(text));
  appendFileSync(log, `${line}\n`);
  if (isShown || isVerbose) show([line]);
});
const timer = isVerbose ? undefined : setInterval(showProgress, isRedrawn ? TERMINAL_INTERVAL_MS : LINE_INTERVAL_MS);
const [status, signal] = (await once(ava, "close")) as [number | null, string];
clearInterval(timer);

const { passed, failed, skipped, failures, explanation } = output.outcome(status ?? signal);
show([...explanation, ""]);
appendFileSync(log, asText(explanation));
appendFileSync(join(folder, "skipped"), asText(skipped));
if (failed > 0) appendFileSync(join(folder, "failures"), asText([...failures, `  (details in ${logPath})`]));
writeFileSync(join(folder, "counts"), `${passed} ${failed}\n`);
