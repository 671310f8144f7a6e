import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { logFolder, openLogKeys } from "../../../src/manager/member/log-keys.js";
import { KeyFileError } from "../../../src/security/at-rest/sealed-keys.js";
import { temporaryDirectory } from "../../temporary-directory.js";

test("keys are made once", async (t) => {
  const folder = temporaryDirectory(t);
  mkdirSync(logFolder(folder), { recursive: true });
  const made = await openLogKeys(folder, undefined);
  const found = await openLogKeys(folder, undefined);
  t.deepEqual(found.ids, made.ids);
});

test("no new keys are created beside an existing encrypted log", async (t) => {
  const folder = temporaryDirectory(t);
  const segments = join(logFolder(folder), "wal");
  mkdirSync(segments, { recursive: true });
  writeFileSync(join(segments, "0000000000000001.wal"), "sealed");
  const error = await t.throwsAsync(openLogKeys(folder, undefined), { instanceOf: KeyFileError });
  t.regex(error!.message, /keys\.json is missing, and the Raft log in .*raft\/log cannot be decrypted without it$/);
});
