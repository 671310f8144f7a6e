/** Tests how long a deployment pauses, and when a wait gives up on tasks that fail. */
import test from "ava";
import { Service, type Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { Deployment_State } from "../../../src/api/generated/tswarm/v1/deployments.js";
import { openConnection } from "../../../src/client/open-connection.js";
import { FailedAttempts } from "../../../src/operations/convergence/failed-attempts.js";
import type { ServiceView } from "../../../src/operations/convergence/view.js";
import { pauseAfter } from "../../../src/operations/poll.js";
import { deployInClient } from "../../../src/rollout/deploy-in-client.js";
import { deploymentOfFiles } from "../../../src/rollout/plan/deployment-plan.js";
import { id, processService, taskOf } from "../../cli/fixtures.js";
import { Peer } from "../../cli/peer.js";
import { EMPTY, plan, shop } from "./shop.js";

test("a deployment does not pause for the time that its writes took", async (t) => {
  const peer = await Peer.start();
  const connection = openConnection({ kind: "unix", path: peer.socket }, { timeoutMs: 60_000 });
  t.teardown(() => {
    connection.close();
    peer.stop();
  });
  peer.tasks = () => peer.services.map((service) => taskOf(service, 1));
  let nowMs = 0;
  const watcher = {
    now: () => nowMs,
    signal: AbortSignal.timeout(60_000),
    // Each write takes an hour by this clock.
    did() {
      nowMs += 3_600_000;
    },
    progress() {},
    warn() {},
    tell() {},
    async failed() {},
  };
  const files = plan(shop("services: { web: { image: nginx } }"), EMPTY);
  const { state } = await deployInClient(connection, deploymentOfFiles(files, EMPTY, [], {}), watcher);
  t.is(state, Deployment_State.SUCCEEDED);
});

test("a poll pauses briefly, and keeps a slow manager busy for half of the time at most", (t) => {
  t.deepEqual([1, 20, 150, 3000].map(pauseAfter), [50, 80, 200, 3000]);
});

const web = processService("web", 2);
const failed = (at: number, err = "exit status 1", slot = 1) =>
  taskOf(web, slot, TaskState.FAILED, { id: id(`f${at}`), err, desiredState: TaskState.SHUTDOWN });
const completed = (at: number) => taskOf(web, 1, TaskState.COMPLETE, { id: id(`c${at}`) });
const running = taskOf(web, 1);
const count = (length: number) => Array.from({ length }, (_, at) => at);
const changed = (more: object) => Service.fromPartial({ ...(web as object), ...more } as never);
const limited = (maxAttempts: number, mode = web.spec!.mode) =>
  changed({ spec: { ...web.spec, mode, task: { ...web.spec!.task, restart: { maxAttempts } } } });

/** The title, the tasks in each poll, the reason after the last one, and the service. */
const rows: readonly (readonly [string, readonly (readonly Task[])[], RegExp | undefined, Service?])[] = [
  ["two failures", [[failed(1)], [failed(1), failed(2)], [failed(1), failed(2)]], undefined],
  ["three, with a history of one", count(3).map((at) => [failed(at)]), /^task web\.1 failed 3 times: exit status 1$/],
  ["three in different slots", [count(3).map((at) => failed(at, "no", at + 1))], undefined],
  ["three that differ in an id", [count(3).map((at) => failed(at, `cannot mount /run/${id(`f${at}`)}`))], /3 times/],
  ["five different errors", [count(5).map((at) => failed(at, `status ${at}`))], undefined],
  ["six different errors", [count(6).map((at) => failed(at, `status ${at}`))], /failed 6 times: status 5/],
  ["a program that ends with 0", [count(3).map(completed)], /exited 3 times with status 0/],
  ["the fourth task runs", [[], [...count(3).map((at) => failed(at)), running]], undefined],
  ["each task runs for a moment", [[], ...count(6).map((at) => [failed(at), running])], /failed 6 times/],
  ["a slot that had recovered", [[...count(3).map((at) => failed(at)), running], [failed(3)]], undefined],
  [
    "failures before the last change",
    [count(3).map((at) => failed(at))],
    undefined,
    changed({ meta: { updatedAt: { seconds: 1_800_000_000 } } }),
  ],
  ["a service with four attempts", [count(3).map((at) => failed(at))], undefined, limited(4)],
  ["a service with a hundred attempts", [count(3).map((at) => failed(at))], /failed 3 times/, limited(100)],
  [
    "a job with ten attempts",
    [count(6).map((at) => failed(at))],
    undefined,
    limited(10, { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1 } }),
  ],
];
for (const [title, polls, expected, service = changed({ meta: {} })] of rows) {
  test(`a wait ${expected ? "ends" : "goes on"}: ${title}`, (t) => {
    const attempts = new FailedAttempts();
    const reasons = polls.map((tasks) => {
      const upToDate = new Set(tasks.map((task) => task.id));
      const view: ServiceView = { service, tasks, upToDate, readyNodes: new Set(), rollbackWanted: false };
      attempts.note(view);
      return attempts.reason(view);
    });
    t.deepEqual(reasons.slice(0, -1).filter(Boolean), []);
    if (expected) t.regex(reasons.at(-1) ?? "", expected);
    else t.is(reasons.at(-1), undefined);
  });
}
