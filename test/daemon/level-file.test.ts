/** Tests the file by which a host remembers its cluster's level. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { checkLevelFile, LEVEL_FILE, writeLevelFile } from "../../src/daemon/state/level-file.js";
import { FIRST_LEVEL, OWN_LEVEL, releaseOfLevel } from "../../src/model/nodes/levels.js";
import { temporaryDirectory } from "../temporary-directory.js";

test("the file follows the cluster, also down after a recovery, but never beyond this build's level", (t) => {
  const folder = temporaryDirectory(t);
  const path = join(folder, LEVEL_FILE);
  for (const level of [OWN_LEVEL, OWN_LEVEL + 1]) {
    writeLevelFile(folder, level);
    t.is(readFileSync(path, "utf8"), `${OWN_LEVEL} ${releaseOfLevel(OWN_LEVEL)}\n`);
    t.notThrows(() => checkLevelFile(folder));
  }
  writeLevelFile(folder, FIRST_LEVEL);
  t.false(existsSync(path));
  t.notThrows(() => checkLevelFile(folder));
});

test("a higher level that a later release has written is refused with that release", (t) => {
  const folder = temporaryDirectory(t);
  writeFileSync(join(folder, LEVEL_FILE), `${OWN_LEVEL + 1} 9.1.0\n`);
  t.throws(() => checkLevelFile(folder), { message: /9\.1\.0 or later/ });
});
