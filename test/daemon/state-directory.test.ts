/** The lock on a state folder, between real processes. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { until } from "../../scripts/fabric/poll.js";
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
  // Drop CAP_SYS_PTRACE as the systemd unit does, so that the namespaces of other processes cannot be inspected.
  const words = [
    "--bounding-set=-sys_ptrace",
    "--inh-caps=-sys_ptrace",
    process.execPath,
    "--input-type=module",
    "-e",
    OPEN,
  ];
  const run = spawnSync("setpriv", [...words, path], { encoding: "utf8" });
  t.is(run.stderr, "");
  t.is(run.status, 0);
});

test("a running daemon of the first release is detected, although it holds no file lock", async (t) => {
  const { path, lockFile } = folder(t);
  const child = spawn("sleep", ["600"]);
  t.teardown(() => child.kill("SIGKILL"));
  await once(child, "spawn");
  const ticks = readFileSync(`/proc/${child.pid}/stat`, "utf8").split(" ")[21];
  writeFileSync(lockFile, `${child.pid} ${ticks}@${readlinkSync(`/proc/${child.pid}/ns/pid`)}\n`);
  t.throws(() => StateDirectory.open(path), { message: /^another tswarmd \(process \d+\) is using/ });
  t.true(existsSync(lockFile));
});

test("a zombie daemon does not hold the lock", async (t) => {
  const { path, lockFile } = folder(t);
  // The shell execs a program that does not reap its children, like PID 1 in many containers.
  const parent = spawn("sh", ["-c", "sleep 600 & echo $!; exec sleep 600"], { stdio: ["ignore", "pipe", "inherit"] });
  t.teardown(() => parent.kill("SIGKILL"));
  const [line] = (await once(parent.stdout, "data")) as [Buffer];
  const pid = Number(line);
  const stat = () => readFileSync(`/proc/${pid}/stat`, "utf8").split(" ");
  writeFileSync(lockFile, `${pid} ${stat()[21]}@${readlinkSync(`/proc/${pid}/ns/pid`)}\n`);
  while (readFileSync(`/proc/${parent.pid}/comm`, "utf8") !== "sleep\n")
    await new Promise((wake) => setImmediate(wake));
  process.kill(pid, "SIGKILL");
  await until("the process is a zombie", () => stat()[2] === "Z");
  t.notThrows(() => StateDirectory.open(path).unlock());
});

test("an error names the folder that cannot be created or written", (t) => {
  const { path } = folder(t);
  writeFileSync(join(path, "file"), "");
  t.throws(() => StateDirectory.open(join(path, "file", "state")), {
    message: /^cannot create the state directory .*ENOTDIR/,
  });
});
