/** Runs the script of a task's unit a second time, as `systemctl restart` does. test/packaging/system-updates.test.ts has systemd do it. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { TaskFiles } from "../../../src/agent/runtime/process/task-files.js";
import { UNIT_SCRIPT, unitScript } from "../../../src/agent/runtime/process/task-unit.js";

const REFUSED = /^1 this unit cannot be restarted with systemctl/;

async function taskFiles(t: ExecutionContext): Promise<TaskFiles> {
  const folder = mkdtempSync(join(tmpdir(), "tswarm-it's-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const files = new TaskFiles({ run: folder, state: folder }, "task");
  await files.make();
  return files;
}

function start(files: TaskFiles): string {
  const { status, stdout, stderr } = spawnSync("/bin/sh", [files.path(UNIT_SCRIPT)], { encoding: "utf8" });
  return `${status} ${stdout}${stderr}`;
}

test("the unit of a task that has had a supervisor refuses to start", async (t) => {
  const files = await taskFiles(t);
  const { folder, outputFolder } = files;
  const facts = { hierarchies: [], cgroup: "", folder, outputFolder, namespacePath: files.path("none"), path: "/none" };
  files.write({ [UNIT_SCRIPT]: unitScript(facts), pid: "7 100\n" });
  t.regex(start(files), REFUSED);
  t.false(files.addStartGuard());
});

test("the unit of an earlier release gets the guard once, and a task without a unit none", async (t) => {
  const files = await taskFiles(t);
  t.false(files.addStartGuard());
  files.write({ [UNIT_SCRIPT]: "echo ran\n" });
  t.deepEqual([files.addStartGuard(), files.addStartGuard()], [true, false]);
  t.is(start(files), "0 ran\n");
  files.write({ pid: "7 100\n" });
  t.regex(start(files), REFUSED);
});
