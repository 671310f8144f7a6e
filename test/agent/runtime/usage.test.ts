/** Tests the resource usage and process lists of tasks. */
import { join } from "node:path";
import test from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { processRow } from "../../../src/agent/runtime/process/process-list.js";
import { parseProcess } from "../../../src/agent/runtime/process/procfs.js";
import { readHierarchies } from "../../../src/agent/runtime/process/task-cgroup.js";
import { cpuNanos, droppableBytes, ioBytes, sumProcessUsage } from "../../../src/agent/runtime/process/task-usage.js";
import { makeTaskBed } from "./task-bed.js";

test("usage counters are parsed from cgroup files", (t) => {
  t.is(cpuNanos("usage_usec 1500\nuser_usec 1000\n"), 1_500_000);
  t.is(cpuNanos("nr_periods 0\nnr_throttled 0\n"), undefined, "version 1");
  t.is(droppableBytes("cache 9\ninactive_file 3\ntotal_inactive_file 5\n"), 5, "version 1");
  t.is(droppableBytes("anon 9\ninactive_file 3\n"), 3, "version 2");
  t.deepEqual(ioBytes("8:0 rbytes=100 wbytes=7 rios=1 wios=1 dbytes=9 dios=0\n253:1 rbytes=20 wbytes=1\n"), {
    readBytes: 120,
    writtenBytes: 8,
  });
  t.deepEqual(ioBytes(""), { readBytes: 0, writtenBytes: 0 });
});

test("a row of the process list has the format of ps -ef", (t) => {
  const fields = "S 7 7 7 34818 7 0 1 2 3 4 25000 1000 9 9 20 0 1 0 360000 1 1".split(" ");
  const found = parseProcess(`42 (odd) name) ${fields.join(" ")}`, 33)!;
  t.like(found, { pid: 42, parentPid: 7, program: "odd) name", cpuTicks: 26_000, childrenCpuTicks: 18 });
  const noon = new Date(2026, 0, 31, 12, 0).getTime();
  const facts = { bootMs: noon - 3_600_000, nowMs: noon + 600_000, userName: (uid: number) => `u${uid}` };
  t.deepEqual(processRow(found, "node x", facts), ["u33", "42", "7", "43", "12:00", "pts/2", "00:04:20", "node x"]);
  t.is(processRow(found, "", { ...facts, nowMs: noon + 3 * 86_400_000 })[4], "Jan31");
});

test("usage and the process list include exec commands and exclude the agent's helpers", async (t) => {
  const bed = makeTaskBed(t);
  const file = join(bed.stateDir, "blob");
  const work = `head -c 30000000 /dev/urandom >${file}; sync ${file}; i=0; while [ $i -lt 100000 ]; do i=$((i+1)); done; echo done`;
  // The shell holds a 20 MB string. Its background `sleep` starts before it prints "held".
  const isLimited = readHierarchies().some(({ controllers }) => controllers.has("memory"));
  const task = await bed.started(
    ["sh", "-c", `sleep 620 & ${work}; x=$(head -c 20000000 /dev/zero | tr '\\0' x); echo held; wait`],
    {
      healthcheck: { test: ["CMD", "true"] },
    },
    isLimited ? { limits: { memoryBytes: 400_000_000 } } : undefined,
  );
  await bed.said(task.id, "held");
  const usage = await task.usage();
  t.true(usage.cpuNanos > 5e6 && usage.cpuNanos < 60e9, `${usage.cpuNanos}`);
  t.true(usage.memoryBytes > 20e6 && usage.memoryBytes < 300e6, `${usage.memoryBytes}`);
  t.is(usage.memoryLimitBytes, isLimited ? 400_000_000 : 0);
  t.is(usage.pids, 2);
  t.true(usage.writtenBytes >= 30e6 && usage.writtenBytes < 90e6, `${usage.writtenBytes}`);
  const sums = sumProcessUsage(bed.pids(task.id));
  t.true(sums.memoryBytes > 20e6);
  t.true(Math.abs(sums.cpuNanos - usage.cpuNanos) < 0.5 * usage.cpuNanos, `${sums.cpuNanos} by the processes`);

  const session = await task.exec({ command: ["sleep", "621"], env: [], dir: "", user: "nobody", stdin: false });
  const commands = async () => {
    const { titles, rows } = await task.processes();
    return rows.map((row) => [row[titles.indexOf("UID")], row[titles.indexOf("CMD")]]);
  };
  let seen = await commands();
  // Between fork and exec, a process shows its parent's command line.
  await until("both commands run", async () => {
    seen = await commands();
    return seen.filter(([, command]) => /^sleep 62[01]$/.test(command!)).length === 2;
  });
  // The list is in the order of the pids, which wrap around.
  t.deepEqual(seen.map(([user, command]) => [user, command!.slice(0, 12)]).sort(), [
    ["nobody", "sleep 621"],
    ["root", "sh -c sleep "],
    ["root", "sleep 620"],
  ]);
  session.close();
  await task.terminate();
  await t.throwsAsync(task.usage(), { message: "web.1: the task is not running" });
  await t.throwsAsync(task.processes(), { message: "web.1: the task is not running" });
});
