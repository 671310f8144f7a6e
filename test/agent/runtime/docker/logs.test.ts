/** Tests how a node publishes the logs of containers. */

import { EventEmitter } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { ExecutionContext } from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import type { LogPublisher } from "../../../../src/agent/logs/log-publisher.js";
import { LogSubscription } from "../../../../src/agent/logs/log-subscription.js";
import type { TaskController } from "../../../../src/agent/runtime/contract.js";
import type { DockerExecutor } from "../../../../src/agent/runtime/docker/docker-executor.js";
import {
  type LogMessage,
  LogStream,
  SubscriptionMessage,
} from "../../../../src/api/generated/docker/swarmkit/v1/logbroker.js";
import type { Task } from "../../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../src/api/generated/docker/swarmkit/v1/types.js";
import { compareTimes } from "../../../../src/api/time.js";
import { isNotice, tailOf } from "../../../../src/model/logs/log-protocol.js";
import { slowTest } from "../../../slow-test.js";
import { type EngineBed, never, withEngineBed } from "../engine-bed.js";

let bed: EngineBed;
withEngineBed((started) => (bed = started), { "live-restore": true });

const joined = (messages: readonly LogMessage[]) => messages.map(({ data }) => String(data)).join("");

/** Stands in for a manager and collects the published messages. */
class Reader implements LogPublisher {
  readonly messages: LogMessage[] = [];
  batches = 0;
  /** Sending waits for this promise, which lets a test apply back-pressure. */
  brake: Promise<void> = Promise.resolve();
  readonly #changed = new EventEmitter();

  async send(messages: readonly LogMessage[]): Promise<void> {
    await this.brake;
    this.batches++;
    this.messages.push(...messages);
    this.#changed.emit("more");
  }

  async close(): Promise<void> {}

  cancel(): void {}

  get text(): string {
    return joined(this.messages);
  }

  async until(hasCome: () => boolean): Promise<void> {
    while (!hasCome()) await new Promise((resolve) => this.#changed.once("more", resolve));
  }
}

type Options = Parameters<typeof SubscriptionMessage.fromPartial>[0]["options"];

interface Read {
  readonly reader: Reader;
  readonly done: Promise<void>;
  readonly subscription: LogSubscription;
}

function read(t: ExecutionContext, { logs }: DockerExecutor, task: Task, options: Options = {}): Read {
  const reader = new Reader();
  const tasks = () => [{ ...task, status: { ...task.status!, state: TaskState.RUNNING } }];
  const message = SubscriptionMessage.fromPartial({ id: "s", selector: { taskIds: [task.id] }, options });
  const subscription = new LogSubscription(message, {
    nodeId: bed.nodeId,
    tasks,
    logsOf: () => logs,
    publisher: reader,
  });
  const over = new AbortController();
  const done = subscription.run(over.signal);
  t.teardown(async () => {
    over.abort();
    await done;
  });
  return { reader, done, subscription };
}

async function textOf(t: ExecutionContext, executor: DockerExecutor, task: Task, options: Options): Promise<string> {
  const { reader, done } = read(t, executor, task, options);
  await done;
  return reader.text;
}

interface Written {
  readonly executor: DockerExecutor;
  readonly task: Task;
  readonly controller: TaskController;
}

/** Prepares a container that runs a shell command. It is removed when the test ends. */
async function prepare(
  t: ExecutionContext,
  command: string,
  fields: Parameters<EngineBed["task"]>[0] = {},
  spec = {},
): Promise<Written> {
  const executor = bed.agent((line) => t.log(line));
  const task = bed.task({ args: ["sh", "-c", command], ...fields }, { status: {}, spec });
  const controller = executor.controller(task);
  await controller.prepare(never, () => {});
  t.teardown(async () => {
    await controller.terminate();
    await controller.remove();
  });
  return { executor, task, controller };
}

slowTest(
  "a container that has ended: both streams in order, one of them, the newest lines, and since a time",
  async (t) => {
    // The engine reads stdout and stderr concurrently, so each line is written only when the one before it is in the log.
    const say = 'say() { echo "$1"; until [ -e "/$1" ]; do sleep 0.01; done; }';
    const command = `${say}; for i in 1 2 3; do say "out $i"; say "error $i" >&2; done; printf 'no end'`;
    const lines = [1, 2, 3].flatMap((number) => [`out ${number}`, `error ${number}`]);
    const { executor, task, controller } = await prepare(t, command);
    const { pid, containerId } = await controller.start(bed.sandbox);
    const log = bed.docker("inspect", "--format", "{{.LogPath}}", containerId!);
    for (const line of lines) {
      await until(`${line} is in the log`, () => readFileSync(log, "utf8").includes(line));
      writeFileSync(`/proc/${pid}/root/${line}`, "");
    }
    await controller.wait();
    const { reader, done } = read(t, executor, task);
    await done;
    const { messages } = reader;
    t.is(reader.text, [...lines, "no end"].join("\n"));
    t.deepEqual(
      [...messages].sort((a, b) => compareTimes(a.timestamp, b.timestamp)),
      messages,
    );
    const { LOG_STREAM_STDOUT: stdout, LOG_STREAM_STDERR: stderr } = LogStream;
    t.is(joined(messages.filter(({ stream }) => stream === stdout)), "out 1\nout 2\nout 3\nno end");
    t.is(joined(messages.filter(({ stream }) => stream === stderr)), "error 1\nerror 2\nerror 3\n");
    t.is(await textOf(t, executor, task, { streams: [stderr] }), "error 1\nerror 2\nerror 3\n");
    t.is(await textOf(t, executor, task, { tail: tailOf(2) }), joined(messages.slice(-2)));
    t.is(await textOf(t, executor, task, { since: messages[5]!.timestamp! }), joined(messages.slice(5)));
  },
);

slowTest("a container with a terminal", async (t) => {
  const long = "x".repeat(40_000);
  const command = "echo one; head -c 40000 /dev/zero | tr '\\0' x; echo; printf 'no end' >&2";
  const { executor, task, controller } = await prepare(t, command, { tty: true });
  await controller.start(bed.sandbox);
  await controller.wait();
  t.is(await textOf(t, executor, task, {}), `one\r\n${long}\r\nno end`);
});

slowTest("a follower gets each line once, from before the start and across an engine restart", async (t) => {
  const { executor, task, controller } = await prepare(
    t,
    "for i in $(seq 1000); do echo $i; [ -e /end ] || sleep 0.05; done",
  );
  const { reader, done, subscription } = read(t, executor, task, { follow: true, tail: tailOf(0) });
  await reader.until(() => reader.batches > 0);
  await controller.start(bed.sandbox);
  subscription.wake();
  await reader.until(() => reader.text.includes("20\n"));
  await bed.engine.restart();
  const before = reader.messages.length;
  await reader.until(() => reader.messages.length > before + 20);
  const session = await controller.exec!({ command: ["touch", "/end"], env: [], dir: "", user: "", stdin: false });
  await session.exit;
  await done;
  t.is(reader.text, Array.from({ length: 1000 }, (_, at) => `${at + 1}\n`).join(""));
});

slowTest("an unreadable log is reported once, also to a follower", async (t) => {
  const { executor, task, controller } = await prepare(
    t,
    "echo lost; sleep 1000000",
    {},
    { logDriver: { name: "none" } },
  );
  await controller.start(bed.sandbox);
  for (const follow of [false, true]) {
    const { reader, done } = read(t, executor, task, { follow });
    await done;
    t.is(reader.messages.length, 1);
    t.true(isNotice(reader.messages[0]!));
    t.regex(
      reader.text,
      /^task web\.1 \(\w+\): its log cannot be read: its log driver does not support reading; .*journald$/,
    );
    t.deepEqual(reader.messages[0]!.context, { serviceId: task.serviceId, nodeId: bed.nodeId, taskId: task.id });
  }
});

/** Frees the buffers of earlier tests. V8 frees those of one collection in the background, and waits for that at the next. */
function collectGarbage(): void {
  setFlagsFromString("--expose-gc");
  runInNewContext("gc(); gc();");
}

slowTest("a reader who is slower than the writer holds no more than it reads", async (t) => {
  const lines = 30_000;
  // With the default limit the engine would discard lines before they are read.
  const spec = { logDriver: { name: "json-file", options: { "max-size": "1g" } } };
  const { executor, task, controller } = await prepare(t, `yes ${"x".repeat(999)} | head -n ${lines}`, {}, spec);
  await controller.start(bed.sandbox);
  const { reader, done } = read(t, executor, task, { follow: true });
  let release = () => {};
  // A subscription does not end while its reader is held.
  t.teardown(() => release());
  await reader.until(() => reader.messages.length > 0);
  reader.brake = new Promise((resolve) => {
    release = resolve;
  });
  await controller.wait();
  collectGarbage();
  const heldBytes = process.memoryUsage().arrayBuffers;
  t.true(heldBytes < 8 * 1024 * 1024, `${heldBytes} bytes of ${lines * 1000}`);
  release();
  await done;
  t.is(reader.messages.length, lines);
});
