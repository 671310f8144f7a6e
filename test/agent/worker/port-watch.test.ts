import test from "ava";
import { PortWatch } from "../../../src/agent/worker/port-watch.js";
import { reportedStep } from "../../../src/agent/worker/status-texts.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, TaskStatus } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { portNoteOf } from "../../../src/model/status/task-facts.js";
import { writeReport } from "../../../src/model/status/task-report.js";
import { FakeClock } from "./fakes.js";

const SILENT = { silent: ["80/tcp", "53/udp"], listening: ["3000/tcp"], loopback: ["80/tcp"] };
const NOTE = writeReport({ ports: SILENT }).message;

test("only a running task has a note, which stays until this agent has looked", (t) => {
  const message = (state: TaskState, note: string | undefined) =>
    reportedStep({ state, message: `started${NOTE}`, err: "" }, Task.fromPartial({}), undefined, note).message;
  t.is(message(TaskState.RUNNING, undefined), `started${NOTE}`);
  t.is(message(TaskState.RUNNING, NOTE), `started${NOTE}`);
  t.is(message(TaskState.RUNNING, ""), "started");
  t.is(message(TaskState.FAILED, NOTE), "started");
  const status = TaskStatus.fromPartial({ state: TaskState.RUNNING, message: `started${NOTE}` });
  t.deepEqual(portNoteOf({ status }), SILENT);
});

test("the watch reports changes, and ends when the task listens", async (t) => {
  const clock = new FakeClock();
  const looks = [NOTE, NOTE, "", NOTE];
  const reported: (string | undefined)[] = [];
  const watch = new PortWatch({ clock, random: () => 0, log: (line) => t.fail(line) }, "web.1", () =>
    reported.push(watch.note),
  );
  watch.start(() => looks.shift()!, "now");
  while (clock.pauses.length > 0) {
    clock.advance(1000);
    await new Promise(setImmediate);
  }
  t.deepEqual(reported, [NOTE, ""]);
  t.deepEqual(looks, [NOTE]);
});
