/** Tests executing commands in running tasks, with real processes. */
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import test from "ava";
import { commandLine } from "../../../scripts/fabric/host-processes.js";
import { until } from "../../../scripts/fabric/poll.js";
import type { ExecSession, ExecSpec } from "../../../src/agent/runtime/contract.js";
import { ProcessExecutor } from "../../../src/agent/runtime/process/process-executor.js";
import { cgroupFolders, makeTaskBed, processTask, runs } from "./task-bed.js";

const command = (words: readonly string[], more: Partial<ExecSpec> = {}): ExecSpec => ({
  command: words,
  env: [],
  dir: "",
  user: "",
  stdin: false,
  ...more,
});
const shell = (script: string, more: Partial<ExecSpec> = {}) => command(["sh", "-c", script], more);

async function resultOf(session: ExecSession): Promise<readonly [number, string, string]> {
  const [stdout, stderr, status] = await Promise.all([textOf(session.stdout), textOf(session.stderr), session.exit]);
  return [status, stdout, stderr];
}

const LOOK =
  "id -u; id -g; id -G; pwd; echo $COLOUR; hostname; for n in mnt uts ipc pid net; do readlink /proc/self/ns/$n; done; " +
  "grep -hE 'Cap|NoNewPrivs|Seccomp' /proc/self/status; ulimit -n; cat /etc/hosts; cat /proc/self/oom_score_adj; umask; " +
  "cat /proc/self/cgroup | sed 's/.exec-.*//'";

for (const user of ["", "nobody"]) {
  test(`a command has no more and no less than the task itself, of ${user || "root"}`, async (t) => {
    const bed = makeTaskBed(t);
    const spec = {
      user,
      env: ["COLOUR=a 'b'\nc", "odd.name=x"],
      dir: "/tmp",
      capabilityAdd: ["CAP_NET_ADMIN"],
      ulimits: [{ name: "nofile", soft: 77, hard: 88 }],
    };
    const task = await bed.started(["sh", "-c", `{ ${LOOK}; }; echo done; exec sleep 600`], spec);
    await bed.said(task.id, "done\n");
    const [status, stdout, stderr] = await resultOf(await task.exec(shell(LOOK)));
    t.is(`${stdout}done\n`, bed.output(task.id).stdout);
    t.is(stderr, "");
    t.is(status, 0);
    t.deepEqual(await resultOf(await task.exec(command(["printenv", "odd.name"]))), [0, "x\n", ""]);
  });
}

test("statuses, signals, and commands that are not there or cannot be run", async (t) => {
  const bed = makeTaskBed(t);
  const task = await bed.started(["sleep", "600"]);
  const result = async (spec: ExecSpec) => resultOf(await task.exec(spec));
  t.deepEqual(await result(shell("echo out; echo err >&2; exit 7")), [7, "out\n", "err\n"]);
  t.deepEqual(await result(shell("kill -9 $$")), [137, "", ""]);
  t.deepEqual(await result(command(["no-such"])), [127, "", "no-such: command not found\n"]);
  t.deepEqual(await result(command(["/no/such"])), [127, "", "/no/such: command not found\n"]);
  t.deepEqual(await result(command(["/etc/passwd"])), [126, "", "/etc/passwd: cannot be run\n"]);
  t.deepEqual(await result(command(["ls"], { dir: "/no/such" })), [126, "", "/no/such: no such folder\n"]);
  const own = { user: "daemon:nogroup", env: ["A=1"], dir: "/usr" };
  t.deepEqual(await result(shell("id -un; id -gn; id -Gn; echo $A; pwd; echo $HOME; tty", own)), [
    1,
    "daemon\nnogroup\nnogroup\n1\n/usr\n/usr/sbin\nnot a tty\n",
    "",
  ]);
  const sleeping = await task.exec(shell("trap 'echo caught; exit 3' TERM; echo ready; while :; do sleep 0.01; done"));
  sleeping.stdout.once("data", () => void sleeping.signal("SIGTERM"));
  t.is(await sleeping.exit, 3);
  await t.throwsAsync(task.exec(command(["ls"], { user: "no-such" })), { message: "web.1: no such user: no-such" });
  await t.throwsAsync(task.exec(command([])), { message: /no command/ });
});

test("stdin and its end of file arrive intact, also under backpressure", async (t) => {
  const bed = makeTaskBed(t);
  const task = await bed.started(["sleep", "600"], { user: "nobody" });
  const session = await task.exec(shell("cat; echo end >/dev/stderr", { stdin: true }));
  const sent = Buffer.alloc(3_000_000, Array.from({ length: 251 }, (_, at) => at) as unknown as Uint8Array);
  session.stdin.end(sent);
  await once(session.stdout, "readable");
  const parts: Buffer[] = [];
  const errors = textOf(session.stderr);
  for await (const part of session.stdout) parts.push(part as Buffer);
  t.true(Buffer.concat(parts).equals(sent));
  t.is(await errors, "end\n");
  t.is(await session.exit, 0);
  const deaf = await task.exec(shell("exec <&-; sleep 0.2; echo over", { stdin: true }));
  deaf.stdin.write(sent);
  t.deepEqual(await resultOf(deaf), [0, "over\n", ""]);
});

test("a command with a terminal has its own session, a window size, signal keys and end of file", async (t) => {
  const bed = makeTaskBed(t);
  const task = await bed.started(["sleep", "600"], { user: "nobody" });
  const script =
    'stty size; tty; echo $TERM; ps -o sid= -p $$ | grep -qx " *$$" && echo leader; test -w /dev/tty && echo writable; ' +
    "trap 'stty size' WINCH; trap 'echo int; exit 4' INT; echo ready; while :; do sleep 0.01; done";
  const session = await task.exec(shell(script, { stdin: true, terminal: { rows: 33, columns: 101 } }));
  let seen = "";
  session.stdout.on("data", (part: Buffer) => {
    seen += part.toString();
  });
  await until(() => seen.includes("ready"));
  t.regex(seen, /^33 101\r\n\/dev\/pts\/\d+\r\nxterm\r\nleader\r\nwritable\r\nready\r\n$/);
  await session.resize({ rows: 10, columns: 20 });
  await until(() => seen.includes("10 20\r\n"));
  session.stdin.write("\x03");
  t.is(await session.exit, 4);
  t.true(seen.endsWith("int\r\n"));
  const typed = await task.exec(shell("cat; echo end", { stdin: true, terminal: { rows: 3, columns: 10 } }));
  typed.stdin.end("line\r");
  t.deepEqual(await resultOf(typed), [0, "line\r\nline\r\nend\r\n", ""]);
});

test("when the client disconnects, the command and its children are killed and cleaned up", async (t) => {
  const bed = makeTaskBed(t);
  const task = await bed.started(["sleep", "600"]);
  const before = new Set(bed.pids(task.id));
  const session = await task.exec(
    shell("setsid sh -c 'trap : TERM HUP; sleep 611' & sleep 612 & trap : TERM HUP; sleep 613"),
  );
  await until(() => bed.pids(task.id).filter((pid) => commandLine(pid).startsWith("sleep 61")).length === 3);
  session.close();
  t.is(await session.exit, 137);
  // A process that was killed may take a moment to end.
  await until(() => bed.pids(task.id).every((pid) => before.has(pid) || !runs(pid)));
  t.true(await task.isRunning());
  t.deepEqual(
    readdirSync(join(bed.stateDir, "tasks", task.id)).filter((name) => name.startsWith("exec-")),
    [],
  );
  t.deepEqual(
    cgroupFolders(bed.nodeId, task.id).flatMap((folder) => readdirSync(folder).filter((name) => /exec/.test(name))),
    [],
  );
});

test("what a command leaves running goes on within the task, and is not waited for", async (t) => {
  const bed = makeTaskBed(t);
  const task = await bed.started(["sleep", "600"]);
  t.deepEqual(await resultOf(await task.exec(shell("sleep 614 & echo begun"))), [0, "begun\n", ""]);
  const find = () => bed.pids(task.id).find((pid) => commandLine(pid).startsWith("sleep 614"));
  await until(() => find() !== undefined);
  const left = find()!;
  await task.shutdown();
  t.false(runs(left));
});

test("commands end with their task, and cannot start in a task that is not running", async (t) => {
  const bed = makeTaskBed(t);
  const task = await bed.started(["sleep", "600"]);
  const session = await task.exec(command(["sleep", "615"]));
  await task.terminate();
  t.is(await session.exit, 137);
  await t.throwsAsync(task.exec(command(["ls"])), { message: "web.1: the task is not running" });
});

test("a restarted agent kills orphaned commands", async (t) => {
  const bed = makeTaskBed(t);
  const task = await bed.started(["sleep", "600"]);
  await task.exec(command(["sleep", "616"]));
  const find = () => bed.pids(task.id).find((pid) => commandLine(pid).startsWith("sleep 616"));
  await until(() => find() !== undefined);
  const left = find();
  const other = new ProcessExecutor({ stateDir: bed.stateDir, nodeId: bed.nodeId, log: (text) => t.log(text) });
  t.teardown(() => other.stop());
  const adopted = other.controller(processTask(task.id, ["sleep", "600"]));
  void adopted.wait();
  await until(() => !runs(left!));
  t.deepEqual(await resultOf(await adopted.exec(shell("echo again"))), [0, "again\n", ""]);
});
