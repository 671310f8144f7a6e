import { spawnSync } from "node:child_process";
import { closeSync, fstatSync, openSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { LOG_LEVELS } from "../../src/log/level.js";
import { isJournal, logTo } from "../../src/log/log.js";
import { temporaryDirectory } from "../temporary-directory.js";

function sink(isRead: boolean) {
  const lines: string[] = [];
  const clock = { now: Date.UTC(2026, 0, 2) };
  const output = { write: (text: string) => lines.push(text) > 0 };
  return { lines, clock, ...logTo(output, { part: "tswarmd", isJournal: isRead, now: () => clock.now }) };
}

test("for the journal a line has its priority, and no time; for a file time and program", (t) => {
  const journal = sink(true);
  journal.log("a node");
  journal.log("a disk\n  that is full", "warning");
  journal.log("over", "err");
  t.deepEqual(journal.lines, ["<6>a node\n", "<4>a disk that is full\n", "<3>over\n"]);
  const file = sink(false);
  file.log("a node", "warning");
  t.deepEqual(file.lines, ["2026-01-02T00:00:00.000Z tswarmd: a node\n"]);
  journal.end();
  file.end();
});

test("a level hides the lines below it, and debug lines are built only at the debug level", (t) => {
  const { log, lines, setLevel, end } = sink(true);
  const logged = LOG_LEVELS.map((level) => {
    setLevel(level);
    t.is(log.debug !== undefined, level === "debug");
    log.debug?.(level);
    for (const priority of ["info", "warning", "err"] as const) log(`${level} ${priority}`, priority);
    return lines
      .splice(0)
      .map((line) => line[1])
      .join("");
  });
  t.deepEqual(logged, ["7643", "643", "43", "3"]);
  end();
});

test("control characters are escaped, in every kind of line", (t) => {
  const text = "a\x1b[2J\r\0\t\x7f\x9b\u2028\u2029\u202e\u2066\u061c é名\n<3>forged";
  const safe = String.raw`a\x1b[2J\x0d\x00\x09\x7f\x9b\u2028\u2029\u202e\u2066\u061c é名 <3>forged`;
  const { log, lines, setLevel, end } = sink(true);
  setLevel("debug");
  log.debug?.(text);
  log(text, "warning");
  log(text, "warning");
  end();
  t.deepEqual(lines, [`<7>${safe}\n`, `<4>${safe}\n`, `<4>${safe} (happened once more in 1 min)\n`]);
  log("名".repeat(20_000));
  t.true(Buffer.byteLength(lines.at(-1)!) < 48 * 1024, "the journal would split it");
});

test("a repeated warning is logged once, and its count when it stops", (t) => {
  const { log, lines, clock, end } = sink(true);
  const step = (ms: number) => {
    clock.now += ms;
  };
  for (let at = 0; at < 1800; at++, step(333)) log(`no manager: next try in ${at % 900} ms`, "warning");
  t.deepEqual(lines, ["<4>no manager: next try in 0 ms\n"]);
  log("another line");
  step(61_000);
  log("a third one");
  t.deepEqual(lines.slice(1), [
    "<6>another line\n",
    "<4>no manager: next try in 899 ms (happened 1799 more times in 10 min)\n",
    "<6>a third one\n",
  ]);
  log("no manager: next try in 5 ms", "warning");
  t.is(lines.length, 5, "what comes again is news");
  end();
  t.is(lines.length, 5, "nothing was held back");
});

test("warnings that differ only in the task id are deduplicated; those of another service are not", (t) => {
  const { log, lines, end } = sink(true);
  const task = (letter: string) => `task web.1 (ID ${letter.repeat(25)}) cannot start`;
  for (const letter of "abc") log(`${task(letter)}: command not found: /bin/web`, "warning");
  log(`${task("d")}: command not found: /bin/shop`, "warning");
  end();
  t.deepEqual(lines, [
    `<4>${task("a")}: command not found: /bin/web\n`,
    `<4>${task("d")}: command not found: /bin/shop\n`,
    `<4>${task("c")}: command not found: /bin/web (happened 2 more times in 1 min)\n`,
  ]);
});

test("an informational line is always logged, and resets the warnings with the same subject", (t) => {
  const { log, lines, end } = sink(true);
  for (let time = 0; time < 2; time++) {
    log("containers: no engine", "warning");
    log("containers: no engine", "warning");
    log("another: goes on", "warning");
    log("containers: an engine is there");
  }
  t.deepEqual(lines, [
    "<4>containers: no engine\n",
    "<4>another: goes on\n",
    "<4>containers: no engine (happened once more in 1 min)\n",
    "<6>containers: an engine is there\n",
    "<4>containers: no engine\n",
    "<4>containers: no engine (happened once more in 1 min)\n",
    "<6>containers: an engine is there\n",
  ]);
  end();
});

test("a lasting warning is repeated hourly, and suppressed counts are flushed at the end", (t) => {
  const { log, lines, clock, end } = sink(true);
  for (let second = 0; second <= 7500; second += 30, clock.now += 30_000) log("no disk", "warning");
  t.deepEqual(lines, [
    "<4>no disk\n",
    "<4>no disk (happened 119 more times in 60 min)\n",
    "<4>no disk (happened 120 more times in 120 min)\n",
  ]);
  end();
  t.is(lines.at(-1), "<4>no disk (happened 11 more times in 125 min)\n");
});

test("no more lines are remembered than a thousand", (t) => {
  const { log, lines, end } = sink(true);
  for (let round = 0; round < 2; round++) for (let at = 0; at < 1500; at++) log(`line ${at}`, "warning");
  t.is(lines.length, 2000);
  end();
  t.is(lines.length, 3000);
});

test("the journal is detected by JOURNAL_STREAM", (t) => {
  const folder = temporaryDirectory(t);
  const fd = openSync(join(folder, "log"), "w");
  t.teardown(() => closeSync(fd));
  const { dev, ino } = fstatSync(fd);
  t.true(isJournal(fd, { JOURNAL_STREAM: `${dev}:${ino}` }));
  t.false(isJournal(fd, { JOURNAL_STREAM: `${dev}:${ino + 1}` }), "standard error was sent elsewhere");
  t.false(isJournal(fd, {}));
});

/** Runs a program that has `log` for the journal and `captureStrayOutput`. */
function runLogging(code: string) {
  const module = JSON.stringify(new URL("../../src/log/log.js", import.meta.url).href);
  const script = `const { logTo, captureStrayOutput } = await import(${module});
    const { log } = logTo(process.stderr, { part: "p", isJournal: true }); ${code}`;
  const run = spawnSync(process.execPath, ["--input-type=module", "-e", script], { timeout: 20_000, encoding: "utf8" });
  return { status: run.status, stderr: run.stderr };
}

test("a sink keeps no process alive", (t) => {
  t.deepEqual(runLogging('log("x", "warning")'), { status: 0, stderr: "<4>x\n" });
});

test("the console, Node's warnings and uncaught errors go through the log", (t) => {
  const { status, stderr } = runLogging(String.raw`
    captureStrayOutput(log, (text) => { log(text, "err"); process.exit(1); });
    console.error("a%s", "\x1b"); process.emitWarning("b\x1b"); setImmediate(() => { throw new Error("c\x1b"); });`);
  t.is(status, 1);
  t.regex(stderr, /^<4>a\\x1b\n<4>.*Warning: b\\x1b.*\n<3>Error: c\\x1b at .*\n$/);
});
