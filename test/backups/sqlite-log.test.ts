/** Applies write-ahead logs and journals that the real SQLite has written, and lets it judge the result. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, realpathSync, statSync, truncateSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import test from "ava";
import {
  type DatabaseRecovery,
  fileIdentity,
  recoverDatabase,
  type Unapplied,
} from "../../src/agent/project-files/database-recovery.js";
import { applyLog, rollBack, sideSuffixOf } from "../../src/agent/volumes/sqlite-log.js";
import { temporaryDirectory } from "../temporary-directory.js";

const rows = (count: number) => `INSERT INTO rows SELECT randomblob(3000) FROM generate_series(1, ${count});`;

const CASES: readonly { title: string; lines: readonly string[]; count: number; cutBytes?: number }[] = [
  { title: "its commits", lines: [rows(3), rows(4)], count: 7 },
  { title: "no open transaction", lines: [rows(3), "PRAGMA cache_size=2; BEGIN;", rows(200)], count: 3 },
  { title: "no commit that is cut short", lines: [rows(3), rows(4)], count: 3, cutBytes: 100 },
  { title: "no frames of an earlier round", lines: [rows(50), "PRAGMA wal_checkpoint(RESTART);", rows(1)], count: 51 },
  { title: "a smaller size", lines: [rows(50), "PRAGMA wal_checkpoint; DELETE FROM rows; VACUUM;"], count: 0 },
];

for (const { title, lines, count, cutBytes = 0 } of CASES) {
  test(`a log gives a copy ${title}`, async (t) => {
    const cwd = temporaryDirectory(t);
    const sqlite = (file: string, ...input: readonly string[]) =>
      execFileSync("sqlite3", [file], { cwd, input: input.join("\n"), encoding: "utf8" });
    sqlite("db", "PRAGMA journal_mode=WAL; CREATE TABLE rows (n);", ...lines, ".shell cp db copy; cp db-wal log");
    truncateSync(join(cwd, "log"), statSync(join(cwd, "log")).size - cutBytes);
    const [log, copy] = await Promise.all([open(join(cwd, "log")), open(join(cwd, "copy"), "r+")]);
    t.deepEqual([await sideSuffixOf(copy), await sideSuffixOf(log)], ["-wal", undefined]);
    await applyLog(log, copy);
    await Promise.all([log.close(), copy.close()]);
    const { size } = statSync(join(cwd, "copy"));
    const bytes = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size;";
    t.is(sqlite("copy", "SELECT count(*) FROM rows; PRAGMA integrity_check;", bytes), `${count}\nok\n${size}\n`);
  });
}

for (const settings of ["synchronous=FULL", "synchronous=OFF", "journal_mode=PERSIST", "page_size=65536"]) {
  test(`a journal undoes an open transaction with ${settings}`, async (t) => {
    const cwd = temporaryDirectory(t);
    const input = [
      `PRAGMA ${settings}; CREATE TABLE rows (n); ${rows(300)}`,
      ".shell cp db before",
      `PRAGMA cache_size=2; BEGIN; UPDATE rows SET n = randomblob(3000); ${rows(100)}`,
      ".shell cp db copy; cp db-journal journal",
    ];
    execFileSync("sqlite3", ["db"], { cwd, input: input.join("\n") });
    const isAsBefore = () => readFileSync(join(cwd, "copy")).equals(readFileSync(join(cwd, "before")));
    t.false(isAsBefore());
    await using journal = await open(join(cwd, "journal"));
    await using copy = await open(join(cwd, "copy"), "r+");
    await rollBack(journal, copy);
    t.true(isAsBefore());
  });
}

const RECOVERIES: readonly (readonly [title: string, command: string, Partial<DatabaseRecovery>, Unapplied?])[] = [
  ["is applied to its own file", "true", {}],
  ["is applied after a checkpoint", "cat db >copy", { writtenMs: 0 }],
  ["is not applied to a file that has taken the place of its own", "mv old copy", {}, "replaced"],
  ["is not applied to a file that was overwritten", "cat old >copy", { writtenMs: 0 }, "overwritten"],
  ["is not applied to a file that was emptied", ": >copy", {}, "overwritten"],
  ["is not applied beneath another container", "true", { isOpenElsewhere: true }, "open-elsewhere"],
];

for (const [title, command, more, unapplied] of RECOVERIES) {
  test(`the log of an ended container ${title}`, async (t) => {
    const cwd = realpathSync(temporaryDirectory(t));
    const [path, sideFile, asidePath] = [join(cwd, "copy"), join(cwd, "log"), join(cwd, "aside")];
    const sqlite = (file: string, ...input: readonly string[]) =>
      execFileSync("sqlite3", [file], { cwd, input: input.join("\n"), encoding: "utf8" });
    sqlite("old", "CREATE TABLE other (n);");
    sqlite("db", "PRAGMA journal_mode=WAL; CREATE TABLE rows (n);");
    sqlite("db", ".shell cp db copy", rows(5), ".shell cp db-wal log");
    const identity = fileIdentity(statSync(path, { bigint: true }));
    execFileSync("sh", ["-c", command], { cwd });
    const [log, before] = [readFileSync(sideFile), readFileSync(path)];
    const job = { path, identity, sideFile, asidePath, endedMs: 0, isOpenElsewhere: false, ...more };
    t.deepEqual(await recoverDatabase({ ...job, suffix: "-wal" }), unapplied ? { unapplied } : {});
    t.false(existsSync(sideFile));
    if (unapplied) t.deepEqual([readFileSync(asidePath), readFileSync(path)], [log, before]);
    else t.is(sqlite("copy", "SELECT count(*) FROM rows; PRAGMA integrity_check;"), "5\nok\n");
  });
}
