/** Tests the supervision of the manager's process, with a program that behaves as the test says. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import test, { type ExecutionContext } from "ava";
import { ManagerSupervisor } from "../../src/daemon/manager/manager-supervisor.js";
import type { ManagerStart } from "../../src/daemon/node/start-plan.js";

const PROGRAM = resolve(import.meta.dirname, "../../../test/daemon/scripted-manager.mjs");
const FIRST: ManagerStart = { join: ["first:1"], forceNewCluster: false };

/** @param runs what each run of the program does */
function keep(t: ExecutionContext, ...runs: readonly string[]) {
  const directory = mkdtempSync(join(tmpdir(), "tswarm-supervisor-"));
  const script = join(directory, "script");
  writeFileSync(script, runs.join("\n"));
  const events: string[] = [];
  const waiting = new Map<string, () => void>();
  const note = (event: string) => {
    events.push(event);
    for (const [text, wake] of waiting) if (event.includes(text)) wake();
  };
  const supervisor = new ManagerSupervisor({
    program: PROGRAM,
    flags: (start) => [script, ...start.join],
    restart: () => ({ join: ["again:1"], forceNewCluster: false }),
    onServing: (serving) => note(serving ? "serving" : "not serving"),
    onRemoved: () => note("removed"),
    log: note,
    managerLog: (line) => note(`manager: ${line}`),
    pauses: { firstMs: 1, lastMs: 4, goodRunMs: 60_000 },
  });
  t.teardown(async () => {
    await supervisor.stop();
    rmSync(directory, { recursive: true, force: true });
  });
  return {
    supervisor,
    events,
    /** The flags of each run. */
    runs: () => readFileSync(`${script}.runs`, "utf8").trimEnd().split("\n"),
    until: (text: string, times = 1) =>
      new Promise<void>((wake) => {
        const look = () => {
          if (events.filter((event) => event.includes(text)).length >= times) wake();
        };
        waiting.set(text, look);
        look();
      }),
  };
}

test("a failed first start throws the manager's error, and is not retried", async (t) => {
  const { supervisor, events } = keep(t, "fail");
  await t.throwsAsync(supervisor.begin(FIRST), { message: "the disk is full" });
  t.false(supervisor.isKept);
  t.deepEqual(events, ["manager: tswarm-manager: the disk is full"]);
});

test("a manager that exits later is restarted with backoff, whatever the cause", async (t) => {
  const { supervisor, events, runs, until } = keep(t, "ready die", "fail", "ready fail", "die", "ready");
  await supervisor.begin(FIRST);
  await until("serving", 5);
  await until("restarting in", 4);
  t.deepEqual(
    events.filter((event) => event.startsWith("the manager exited")),
    [
      "the manager exited: killed by SIGKILL; restarting in 1 ms",
      "the manager exited: the disk is full; restarting in 2 ms",
      "the manager exited: the disk is full; restarting in 4 ms",
      "the manager exited: killed by SIGKILL; restarting in 4 ms",
    ],
  );
  t.true(supervisor.isKept);
  await until("serving", 7);
  t.deepEqual(runs(), ["first:1", "again:1", "again:1", "again:1", "again:1"]);
});

test("a manager that was removed from the cluster is not restarted", async (t) => {
  const { supervisor, events, runs, until } = keep(t, "ready removed", "ready");
  await supervisor.begin(FIRST);
  await until("removed", 2);
  await supervisor.stop();
  t.false(supervisor.isKept);
  t.is(events.at(-1), "removed");
  t.is(runs().length, 1);
  supervisor.promote(FIRST);
  await until("serving", 3);
  t.is(runs().length, 2, "unless the node is made a manager again");
});

test("a manager that was removed while it was down does not fail the start", async (t) => {
  const { supervisor, until } = keep(t, "removed");
  await supervisor.begin(FIRST);
  await until("removed");
  t.false(supervisor.isKept);
});

test("a locked manager counts as serving, and the unlock command is logged", async (t) => {
  const { supervisor, events } = keep(t, "locked");
  await supervisor.begin(FIRST);
  t.regex(events.join("\n"), /the manager is locked: run "tsctl unlock"[^\n]*\nserving/);
});

test("a node that is made a manager while it runs tries again until the manager comes up", async (t) => {
  const { supervisor, runs, until } = keep(t, "fail", "fail", "ready");
  supervisor.promote(FIRST);
  supervisor.promote(FIRST);
  await until("not serving", 2);
  await until("serving", 3);
  t.deepEqual(runs(), ["first:1", "again:1", "again:1"]);
});

test("stopped and made a manager again at once: the first run has ended before the second begins", async (t) => {
  const { supervisor, events, until } = keep(t, "ready", "ready");
  await supervisor.begin(FIRST);
  const stopped = supervisor.stop();
  supervisor.promote(FIRST);
  await stopped;
  await until("serving", 3);
  t.deepEqual(events, ["serving", "not serving", "serving"]);
});
