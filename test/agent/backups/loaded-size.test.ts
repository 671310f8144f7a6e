/** Tests which results of a load are too small for their dump. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { sizeProblem } from "../../../src/agent/backups/loaded-size.js";
import { temporaryDirectory } from "../../temporary-directory.js";

test("the files of a load need a tenth of the dump's size, and folders and links do not count", async (t) => {
  const folder = temporaryDirectory(t);
  mkdirSync(join(folder, "below"));
  writeFileSync(join(folder, "one"), Buffer.alloc(60));
  writeFileSync(Buffer.from(join(folder, "below/\xff"), "latin1"), Buffer.alloc(40));
  symlinkSync("below", join(folder, "link"));
  t.is(await sizeProblem(folder, 1000, false), undefined);
  t.regex((await sizeProblem(folder, 1001, false))!, /has only 100 bytes.*load-offline=true.*--accept-size$/);
});
