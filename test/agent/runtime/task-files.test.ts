import { mkdirSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { TaskFiles } from "../../../src/agent/runtime/process/task-files.js";
import { temporaryDirectory } from "../../temporary-directory.js";

test("a task whose output is older than the host's start ended with the host", (t) => {
  const run = temporaryDirectory(t);
  // /usr serves as a folder that is older than the last boot.
  t.true(new TaskFiles({ run, state: "/" }, "usr").isFromBeforeBoot());
  mkdirSync(join(run, "young"));
  t.false(new TaskFiles({ run, state: run }, "young").isFromBeforeBoot());
  t.false(new TaskFiles({ run, state: run }, "none").isFromBeforeBoot());
});
