/** The lock on a state folder, between real processes. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { StateDirectory } from "../../src/daemon/state/state-directory.js";
import { temporaryDirectory } from "../temporary-directory.js";

const MODULE = new URL("../../src/daemon/state/state-directory.js", import.meta.url).href;
const OPEN = `const { StateDirectory } = await import(${JSON.stringify(MODULE)}); StateDirectory.open(process.argv[1]);`;

function folder(t: ExecutionContext): { readonly path: string; readonly lockFile: string } {
  const path = temporaryDirectory(t);
  return { path, lockFile: join(path, "tswarmd.pid") };
}

/** Starts another process that holds the lock until it is killed. */
async function holder(t: ExecutionContext, path: string) {
  const script = `${OPEN} console.log("open"); setInterval(() => {}, 1000);`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", script, path], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.teardown(() => child.kill("SIGKILL"));
  await once(child.stdout, "data");
  return child;
}

test("the lock is exclusive, and is released when its holder gets SIGKILL", async (t) => {
  const { path, lockFile } = folder(t);
  const child = await holder(t, path);
  t.throws(() => StateDirectory.open(path), {
    message: `another tswarmd (process ${child.pid}) is using the state directory ${path}; only one tswarmd can use the directory at a time, so stop the other one first`,
  });
  child.kill("SIGKILL");
  await once(child, "exit");
  t.true(existsSync(lockFile));
  const state = StateDirectory.open(path);
  t.is(Number.parseInt(readFileSync(lockFile, "utf8"), 10), process.pid);
  state.unlock();
  t.false(existsSync(lockFile));
  state.unlock();
});

test("a reused pid does not count as the lock's holder", (t) => {
  const { path, lockFile } = folder(t);
  writeFileSync(lockFile, "1 99@pid:[4026531836]\n");
  t.notThrows(() => StateDirectory.open(path).unlock());
});

test("the lock file has the word that a keeper of 0.7.0 looks for", (t) => {
  const { path, lockFile } = folder(t);
  const state = StateDirectory.open(path);
  t.teardown(() => state.unlock());
  t.is(readFileSync(lockFile, "utf8"), `${process.pid} takes-sockets\n`);
});

test("an error names the folder that cannot be created or written", (t) => {
  const { path } = folder(t);
  writeFileSync(join(path, "file"), "");
  t.throws(() => StateDirectory.open(join(path, "file", "state")), {
    message: /^cannot create the state directory .*ENOTDIR/,
  });
});
