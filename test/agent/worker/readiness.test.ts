/** Unhealthy tasks that are left running, and primary checks, with real processes and real time. */
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { HealthConfig, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { HOOK_LABEL } from "../../../src/model/hooks/lifecycle-hooks.js";
import { ON_UNHEALTHY_LABEL, PRIMARY_CHECK_LABEL } from "../../../src/model/readiness/readiness-checks.js";
import { MEANING_LABEL } from "../../../src/model/stacks/compose-meaning.js";
import { makeTaskBed, processTask } from "../runtime/task-bed.js";
import { complete, type Journal } from "./fakes.js";
import { startWorker } from "./process-worker.js";

const KEEP = `${ON_UNHEALTHY_LABEL}=no-traffic`;
const QUICK = `${PRIMARY_CHECK_LABEL}.interval=100ms`;
const PRIMARY = [`${PRIMARY_CHECK_LABEL}=echo >>roles; [ -e primary ]`, QUICK];
const HEALTH = HealthConfig.fromPartial({
  test: ["CMD-SHELL", "echo >>checks; [ -e healthy ] || { echo no quorum; exit 1; }"],
  interval: { nanos: 50e6 },
  retries: 2,
});
const UNHEALTHY = "task: unhealthy: 2 checks in a row failed, the last exited with status 1: no quorum";

/** Starts a worker with one task. @param files those that the checks find at first */
async function begin(
  t: ExecutionContext,
  env: readonly string[],
  files: readonly string[] = ["healthy"],
  more: Partial<Task> = {},
) {
  const bed = makeTaskBed(t);
  const path = (name: string) => join(bed.stateDir, name);
  const add = (name: string) => writeFileSync(path(name), "");
  const count = (name: string) => (existsSync(path(name)) ? readFileSync(path(name)).length : 0);
  files.forEach(add);
  const spec = { env: [...env], dir: bed.stateDir, healthcheck: HEALTH };
  const task: Task = { ...processTask("one", ["sleep", "611"], spec), desiredState: TaskState.RUNNING, ...more };
  const agent = await startWorker(t, bed);
  agent.worker.apply(complete([task]));
  return {
    ...agent,
    bed,
    add,
    remove: (name: string) => rmSync(path(name)),
    stopping: complete([{ ...task, desiredState: TaskState.SHUTDOWN }], "2"),
    says: (message: string) => until(() => agent.statuses.get("one")?.message === message),
    /** Waits for several more runs of the check that writes to this file. */
    async more(name: "checks" | "roles") {
      const before = count(name);
      await until(() => count(name) >= before + 5);
    },
  };
}

function told(journal: Journal): string {
  return journal
    .of("one")
    .filter((word) => /^(ready|primary|standby|unhealthy|activate|drain)$/.test(word))
    .filter((word, at, all) => word !== all[at - 1])
    .join(" ");
}

test("an unhealthy task keeps running without traffic, and returns", async (t) => {
  const { journal, statuses, add, remove, says, more } = await begin(t, [KEEP], []);
  await more("checks");
  t.like(statuses.get("one"), {
    state: TaskState.STARTING,
    err: "task: not healthy yet: the last check exited with status 1: no quorum",
  });
  add("healthy");
  await says("started");
  const { timestamp, runtimeStatus } = statuses.get("one")!;
  remove("healthy");
  await says("started; unhealthy");
  await more("checks");
  t.like(statuses.get("one"), { state: TaskState.RUNNING, err: UNHEALTHY, timestamp });
  add("healthy");
  await says("started");
  t.like(statuses.get("one"), { err: "", timestamp, runtimeStatus });
  t.is(told(journal), "ready activate unhealthy ready");
});

const COMPOSE = { serviceAnnotations: { name: "web", labels: { [MEANING_LABEL]: "compose" }, indices: [] } };

test("with Compose's meaning, a task runs and gets traffic whatever its check says", async (t) => {
  const { journal, statuses, add, remove, says } = await begin(t, [], [], COMPOSE);
  await says("started; unhealthy");
  t.like(statuses.get("one"), { state: TaskState.RUNNING, err: UNHEALTHY });
  add("healthy");
  await says("started");
  t.is(statuses.get("one")!.err, "");
  remove("healthy");
  await says("started; unhealthy");
  t.is(told(journal), "activate");
});

test("the label has an unhealthy task with Compose's meaning replaced", async (t) => {
  const { journal } = await begin(t, [`${ON_UNHEALTHY_LABEL}=restart`], [], COMPOSE);
  await journal.seen("FAILED one");
  t.is(told(journal), "");
});

test("a task is a standby until it passes, and unhealthy whatever its role", async (t) => {
  const { journal, statuses, add, remove, says, more } = await begin(t, [KEEP, ...PRIMARY]);
  await journal.seen("RUNNING one");
  await more("roles");
  t.like(statuses.get("one"), { message: "started; standby", err: "" });
  t.is(journal.of("one").filter((word) => word === "RUNNING").length, 1);
  add("primary");
  await says("started; primary");
  remove("healthy");
  await says("started; unhealthy");
  await more("roles");
  add("healthy");
  await says("started; primary");
  remove("primary");
  await says("started; standby");
  t.is(told(journal), "standby activate primary unhealthy primary standby");
});

test("without the label, an unhealthy primary is replaced", async (t) => {
  const { journal, statuses, remove, says } = await begin(t, PRIMARY, ["healthy", "primary"]);
  await says("started; primary");
  remove("healthy");
  await journal.seen("FAILED one");
  t.like(statuses.get("one"), { message: "started", err: UNHEALTHY });
});

for (const [check, err] of [
  ['["is-primary"]', /^task: the primary check exited with status 127: .*is-primary/],
  ["sleep 612", /^task: the primary check took longer than 1s$/],
] as const) {
  test(`a standby says why its check gives no answer: ${check}`, async (t) => {
    const times = [`${PRIMARY_CHECK_LABEL}.retries=1`, `${PRIMARY_CHECK_LABEL}.timeout=1s`];
    const { statuses } = await begin(t, [`${PRIMARY_CHECK_LABEL}=${check}`, ...times]);
    await until(() => err.test(statuses.get("one")?.err ?? ""));
    t.like(statuses.get("one"), { state: TaskState.RUNNING, message: "started; standby" });
  });
}

test("a primary that hands over in pre_stop loses its traffic at the first failure", async (t) => {
  const hook = `${HOOK_LABEL.pre_stop}=sh -c 'rm primary; until [ -e go ]; do sleep 0.02; done'`;
  const env = [...PRIMARY, `${PRIMARY_CHECK_LABEL}.retries=999`, hook];
  const { worker, journal, stopping, add, says } = await begin(t, env, ["healthy", "primary"]);
  await says("started; primary");
  worker.apply(stopping);
  await says("pre_stop is running; standby");
  add("go");
  await journal.seen("SHUTDOWN one");
  t.regex(told(journal), /primary (activate )?standby drain$/);
});

test("the check goes on while a primary drains", async (t) => {
  const { worker, network, journal, stopping, remove, says } = await begin(t, PRIMARY, ["healthy", "primary"]);
  await says("started; primary");
  network.drain = () => {
    remove("primary");
    return says("started; standby");
  };
  worker.apply(stopping);
  await journal.seen("SHUTDOWN one");
  t.regex(told(journal), /standby$/);
});

for (const [role, env, lost, expected] of [
  ["unhealthy", [KEEP], "healthy", "unhealthy activate"],
  ["standby", PRIMARY, "primary", "standby activate"],
  ["primary", [KEEP, ...PRIMARY], "other", "activate primary"],
] as const) {
  test(`the next agent finds a task ${role}, and leaves it so`, async (t) => {
    const first = await begin(t, env, ["healthy", "primary", "other"]);
    await first.journal.seen("RUNNING one");
    first.remove(lost);
    await first.says(`started; ${role}`);
    const before = first.statuses.get("one")!;
    await first.stop();
    const second = await startWorker(t, first.bed);
    await first.more(role === "unhealthy" ? "checks" : "roles");
    t.is(told(second.journal), expected);
    t.like(second.statuses.get("one") ?? before, { message: before.message, err: before.err });
    first.add(lost);
    await until(() => /(ready|primary)$/.test(told(second.journal)));
  });
}
