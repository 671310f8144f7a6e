/** Applies write-ahead logs that the real SQLite has written, and lets it judge the result. */
import { execFileSync } from "node:child_process";
import { statSync, truncateSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import test from "ava";
import { applyLog, sideSuffixOf } from "../../src/agent/backups/sqlite-log.js";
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
