/** Final passes that freeze real processes, with the real restic. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { freezerOf, isAtRest } from "../../../src/agent/backups/cgroup-freezer.js";
import { readHierarchies } from "../../../src/agent/runtime/process/task-cgroup.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Mount, Mount_Type as MountType, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { processTask } from "../runtime/task-bed.js";
import { MAPPED_WRITER, shell } from "../volumes/transfer-bed.js";
import { CREATE, LIST, NEVER, ResticBed, type Step } from "./restic-bed.js";

const WAIT = { limitMs: 120_000, intervalMs: 10 };
const PREPARE: Step = { $case: "prepare", value: { freezes: true } };

function frozenCopy(volumes: readonly string[] = ["data"], limitMs = 120_000): Step {
  return { $case: "copy", value: { freeze: { groupId: "group", volumes: [...volumes], limitMs } } };
}

interface Writer {
  readonly child: ChildProcessWithoutNullStreams;
  readonly id: string;
  isFrozen(): boolean;
}

/** Runs a command in the volume, as a task of the bed with a cgroup of its own. */
function startWriter(t: ExecutionContext, bed: ResticBed, command: readonly string[], volumes = ["data"]): Writer {
  t.timeout(300_000);
  const id = `tswarm-test-${randomBytes(8).toString("hex")}`;
  const { mountPoint } = readHierarchies().find(
    ({ version, controllers }) => version === 2 || controllers.has("freezer"),
  )!;
  const cgroup = join(mountPoint, id);
  mkdirSync(cgroup);
  const child = spawn(command[0]!, command.slice(1), { cwd: bed.data });
  const closed = once(child, "close");
  writeFileSync(join(cgroup, "cgroup.procs"), String(child.pid));
  t.teardown(async () => {
    await bed.steps.stop();
    child.kill("SIGKILL");
    await closed;
    rmdirSync(cgroup);
  });
  const mounts = volumes.map((source) => Mount.fromPartial({ type: MountType.VOLUME, source, target: `/${source}` }));
  const runtimeStatus = { $case: "container", value: { pid: child.pid! } } as const;
  const task = Task.fromPartial({
    ...processTask(id, command, { mounts }),
    status: { state: TaskState.RUNNING, runtimeStatus },
  });
  bed.tasks = [task];
  const freezer = freezerOf(task)!;
  return { child, id, isFrozen: () => isAtRest(freezer) };
}

test("writes through a mapping are in the backup, also those to a page that was dirty during the last freeze", async (t) => {
  const bed = await ResticBed.of(t, "printf 0 >pages");
  const { child } = startWriter(t, bed, ["perl", "-e", MAPPED_WRITER]);
  const write = async (letter: string): Promise<void> => {
    child.stdin.write(letter);
    await once(child.stdout, "data");
  };
  await bed.step("first", CREATE);
  while (!(await Promise.race([bed.step("first", PREPARE), pause(20)]))) await write("a");
  await write("b");
  const [first] = await bed.step("first", frozenCopy());
  await write("c");
  // A file that has changed in the last two seconds is read again anyway.
  const changedMs = Date.now();
  await until("the file has settled", () => Date.now() > changedMs + 3000, WAIT);
  const [second] = await bed.run(PREPARE, frozenCopy());
  t.true(first!.wasFrozen);
  t.is(readFileSync(join(await bed.restore(first!), "pages"), "utf8"), "b");
  t.is(readFileSync(join(await bed.restore(second!), "pages"), "utf8"), "c");
});

test("the volumes of a group are of one moment", async (t) => {
  const bed = await ResticBed.of(t);
  const { mountpoint: log } = await bed.volumes.create({ name: "log", driver: "", options: {}, labels: {} });
  const loop = `$| = 1; open L, ">", "$ARGV[0]/rows"; open D, ">", "rows"; while (1) { syswrite L, "x"; syswrite D, "x"; select undef, undef, undef, 0.01 }`;
  startWriter(t, bed, ["perl", "-e", loop, log], ["data", "log"]);
  await bed.run(CREATE);
  const backUp = async (volume: string): Promise<number> => {
    const request = { ...bed.request(volume, frozenCopy(["data", "log"])), volume };
    for (;;) {
      const [made] = (await bed.steps.step(request)).snapshots;
      if (made) return readFileSync(join(await bed.restore(made), "rows")).length;
    }
  };
  const [inData, inLog] = await Promise.all([backUp("data"), backUp("log")]);
  t.true(inData > 0 && [0, 1].includes(inLog - inData), `${inData} and ${inLog} rows`);
});

test("a pass that overruns, or that holds up a stop, thaws the writers and leaves no backup", async (t) => {
  const bed = await ResticBed.of(t);
  const { id, isFrozen } = startWriter(t, bed, ["sleep", "1000"]);
  await bed.step("slow", CREATE);
  await Promise.all([bed.step("slow", PREPARE), bed.step("stopped", PREPARE)]);
  shell(bed.data, "truncate -s 1T endless");
  await t.throwsAsync(bed.step("slow", frozenCopy(["data"], 2000)), { message: /did not finish within 2 seconds/ });
  t.false(isFrozen());

  const failed = t.throwsAsync(bed.step("stopped", frozenCopy()), { message: /task web.1 had to stop/ });
  await until("the task is frozen", isFrozen, WAIT);
  const check = bed.freezes.unfrozen(id, async () => isFrozen(), NEVER);
  await bed.freezes.beginStop(id, "web.1");
  t.false(isFrozen());
  t.false(await check, "a check waits for the thaw");
  await failed;
  t.deepEqual(await bed.run(LIST), []);
});
