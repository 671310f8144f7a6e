import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { openRunFolder, removeRunFolder, runFolder } from "../../src/daemon/state/run-folder.js";

const TMPFS_MAGIC = 0x01021994;

function newNode(t: ExecutionContext): string {
  const nodeId = randomBytes(8).toString("hex");
  t.teardown(() => removeRunFolder(nodeId));
  return nodeId;
}

test("a node's run folder is in memory, is found again, and goes with all that is in it", (t) => {
  const nodeId = newNode(t);
  const folder = openRunFolder(nodeId, t.log);
  t.is(statfsSync(folder).type, TMPFS_MAGIC);
  const file = join(folder, "tasks", "one");
  mkdirSync(join(folder, "tasks"));
  writeFileSync(file, "1");
  t.is(openRunFolder(nodeId, t.log), folder);
  t.is(readFileSync(file, "utf8"), "1");
  removeRunFolder(nodeId);
  t.false(existsSync(folder));
  removeRunFolder(nodeId);
});

test("task files of an earlier agent are not hidden by a new mount", (t) => {
  const nodeId = newNode(t);
  const tasks = join(runFolder(nodeId), "tasks", "one");
  mkdirSync(tasks, { recursive: true });
  writeFileSync(join(tasks, "pid"), "1 2\n");
  openRunFolder(nodeId, t.log);
  t.is(readFileSync(join(tasks, "pid"), "utf8"), "1 2\n");
});

test("a daemon in a private mount namespace keeps task files where the next daemon finds them", (t) => {
  const nodeId = newNode(t);
  const module = new URL("../../src/daemon/state/run-folder.js", import.meta.url).href;
  const open = `import { openRunFolder } from ${JSON.stringify(module)}; const folder = openRunFolder(process.argv[1], console.error);`;
  const inItsOwn = (script: string) => {
    const run = ["--mount", process.execPath, "--input-type=module", "-e", `${open} ${script}`, nodeId];
    return execFileSync("unshare", run, { encoding: "utf8", stdio: "pipe" });
  };
  inItsOwn('import { writeFileSync } from "node:fs"; writeFileSync(folder + "/pid", "1 2");');
  t.is(
    inItsOwn('import { readFileSync } from "node:fs"; console.log(readFileSync(folder + "/pid", "utf8"));'),
    "1 2\n",
  );
});
