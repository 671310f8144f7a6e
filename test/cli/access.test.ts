/** Tests how tsctl finds the task that an argument names, and what it shows about running tasks. */

import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { TaskUsageRow } from "../../src/api/generated/tswarm/v1/access.js";
import { FlagReader } from "../../src/cli/flag-reader.js";
import { readStdioMode } from "../../src/cli/task/exec.js";
import { usageColumns, usageView } from "../../src/cli/task/usage-view.js";
import { withOneLine } from "../one-line.js";
import { HOST1, HOST2, id, processService, taskOf } from "./fixtures.js";
import { output } from "./output.js";
import { tsctl } from "./run.js";
import { json, test } from "./shop.js";

const api = processService("api", 1);
const agent = processService("agent");

test("a task is named by its id or a part of it, by slot, as in logs, by node, or by a service that has one", async (t) => {
  const { peer } = t.context;
  const [web] = peer.services;
  peer.services.push(agent);
  const one = taskOf(web!, 1);
  peer.tasks = () => [
    one,
    taskOf(web!, 2),
    taskOf(web!, 2, TaskState.FAILED, { id: id("old"), desiredState: TaskState.SHUTDOWN }),
    taskOf(api, 1),
    taskOf(api, 2, TaskState.PREPARING),
    taskOf(agent, 0, TaskState.RUNNING, { id: id("a1"), nodeId: HOST1.id }),
    taskOf(agent, 0, TaskState.RUNNING, { id: id("a2"), nodeId: HOST2.id }),
  ];
  peer.overrides.set("processes", () => ({ titles: ["PID", "CMD"], rows: [{ cells: ["7", "node server.js"] }] }));
  for (const [argument, taskId, nodeId] of [
    [one.id, one.id, HOST1.id],
    ["t1w", one.id, HOST1.id],
    ["web.1", one.id, HOST1.id],
    [`web.1.${one.id.slice(0, 12)}`, one.id, HOST1.id],
    [`web.1.${one.id}`, one.id, HOST1.id],
    ["api", taskOf(api, 1).id, HOST1.id],
    ["agent.host2", id("a2"), HOST2.id],
    [`agent.${HOST1.id}`, id("a1"), HOST1.id],
  ] as const) {
    t.is(await output(t, "task", "top", argument), "PID   CMD\n7     node server.js\n", argument);
    t.deepEqual(peer.requests("processes").at(-1), { nodeId, taskId }, argument);
  }
  t.deepEqual(await json(t, "task", "top", "web.1", "--format", "json"), [{ pid: "7", cmd: "node server.js" }]);
  for (const [argument, reason] of [
    ["old", "task web.2 is not running: its state is failed"],
    ["api.2", "task api.2 is not running: its state is preparing"],
    ["agent.host3", "no such task: agent.host3"],
    ["nosuch", "no such task: nosuch"],
  ] as const) {
    const { status, stderr } = await tsctl(peer, "exec", argument, "ls");
    t.deepEqual([status, stderr], [1, `tsctl: ${reason}\n`]);
  }
  t.like(withOneLine(await tsctl(peer, "task", "top", "web")), {
    status: 1,
    stderr: "tsctl: service web has 2 running tasks; specify one of web.1, web.2\n",
  });
  peer.tasks = () => [];
  t.is(
    (await tsctl(peer, "exec", "web", "ls")).stderr,
    "tsctl: service web has no running task\n  To see why:  tsctl why web\n",
  );
});

test("exec allocates a TTY when stdin and stdout are terminals, and decides whether to forward input", (t) => {
  const ends = (flags: Record<string, boolean>, input: boolean, output: boolean) => {
    const terminal = { input: { isTerminal: input }, isOutputScreen: output } as Parameters<typeof readStdioMode>[1];
    const { isTerminal, hasInput } = readStdioMode(new FlagReader(flags), terminal);
    return [isTerminal, hasInput];
  };
  t.deepEqual(ends({}, true, true), [true, true]);
  t.deepEqual(ends({ interactive: true, tty: true }, true, true), [true, true]);
  t.deepEqual(ends({ tty: false }, true, true), [false, true]);
  t.deepEqual(ends({}, false, false), [false, true], "what is piped in is for the command");
  t.deepEqual(ends({}, true, false), [false, false], "what is typed is for whoever reads the output");
  t.deepEqual(ends({ interactive: true }, true, false), [false, true]);
  t.deepEqual(ends({ tty: true }, false, false), [true, false]);
  t.throws(() => ends({ interactive: true, tty: true }, false, true), {
    message: /^-t: standard input is not a TTY/,
  });
});

test("usage rates are computed from two samples", (t) => {
  const task = taskOf(processService("web"), 1);
  const row = (more: Partial<TaskUsageRow>) => TaskUsageRow.fromPartial({ taskId: task.id, ...more });
  const nodes = { nodeOf: () => "host1", nodeStateOf: () => "" };
  const cells = (view: ReturnType<typeof usageView>) => usageColumns(nodes).map(({ value }) => value(view));
  const before = row({ atMs: 1000, cpuMicros: 500_000 });
  const now = row({
    atMs: 3000,
    cpuMicros: 1_500_000,
    memoryBytes: 12_345_678,
    memoryLimitBytes: 64 << 20,
    pids: 3,
    readBytes: 1500,
    writtenBytes: 0,
  });
  t.deepEqual(cells(usageView(task, now, before)), ["web.1", "host1", "50.0", "11.8MiB / 64MiB", "3", "1.46KiB / 0B"]);
  t.deepEqual(cells(usageView(task, { ...now, memoryLimitBytes: 0 }, undefined)).slice(2, 4), ["-", "11.8MiB / -"]);
  const lost = usageView(task, row({ error: "node host1 is down" }), before);
  t.deepEqual(cells(lost).slice(2), ["-", "-", "-", "-"]);
});

test("task stats calls each node once, and reports missing samples", async (t) => {
  const { peer } = t.context;
  let looks = 0;
  peer.overrides.set("usage", ({ nodeId, taskIds }: { nodeId: string; taskIds: string[] }) => ({
    tasks: taskIds.map((taskId) =>
      TaskUsageRow.fromPartial(
        nodeId === HOST2.id ? { taskId, error: "the task does not run" } : { taskId, atMs: ++looks, pids: 4 },
      ),
    ),
  }));
  const { status, stdout, stderr } = await tsctl(peer, "task", "stats", "--no-stream", "--service", "web");
  t.is(status, 0);
  t.is(stderr, "tsctl: warning: cannot show the usage of web.2: the task does not run\n");
  t.regex(
    stdout,
    /^NAME {4}NODE {4}CPU % {3}MEM USAGE \/ LIMIT {3}PIDS {3}BLOCK I\/O\nweb\.1 {3}host1 .* 4 .*\nweb\.2 {3}host2 .*-/,
  );
  t.is(peer.requests("usage").length, 4, "two nodes, two looks");
  const rows: { name: string; error: string; pids: number }[] = await json(
    t,
    "task",
    "stats",
    "web.1",
    "--no-stream",
    "--format",
    "json",
  );
  t.deepEqual(
    rows.map(({ name, error, pids }) => [name, error, pids]),
    [["web.1", "", 4]],
  );
  peer.tasks = () => [];
  t.is((await tsctl(peer, "task", "stats")).stderr, "tsctl: no task is running\n");
});
