/** Tests how an output file tells a truncation from a size that was read too early. */
import { appendFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { OutputFile } from "../../../src/agent/logs/output-file.js";
import { temporaryDirectory } from "../../temporary-directory.js";

test("an outdated size keeps the time index, and a truncation resets it", async (t) => {
  const folder = temporaryDirectory(t);
  const path = join(folder, "stdout");
  const file = new OutputFile(path, join(folder, "times"), 1024, (line) => t.log(line));
  t.teardown(() => file.close());
  const offsets = async () => (await file.marks(0)).map(({ offset }) => offset);

  writeFileSync(path, "one\n");
  const outdated = statSync(path, { bigint: true });
  await file.refresh();
  appendFileSync(path, "two\n");
  await file.refresh();
  await file.seen(outdated);
  t.deepEqual(await offsets(), [4, 8]);

  writeFileSync(path, "3\n");
  await file.seen(statSync(path, { bigint: true }));
  t.deepEqual(await offsets(), [2]);
});
