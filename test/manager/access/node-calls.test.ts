/** Tests calls from any manager to an agent that is connected to another manager, over real gRPC. */

import { PassThrough, Readable } from "node:stream";
import { setTimeout as pause } from "node:timers/promises";
import { type Client, type ClientDuplexStream, type ServiceError, status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { taskAccess } from "../../../src/agent/access/task-access.js";
import { CallServer } from "../../../src/agent/calls/call-server.js";
import type { ExecSession, ExecSpec, TaskController } from "../../../src/agent/runtime/contract.js";
import {
  type ExecInput,
  type ExecOutput,
  NodeCallsService,
  TaskAccessService,
} from "../../../src/api/generated/tswarm/v1/access.js";
import { openChannel } from "../../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../../src/security/transport.js";
import { agentIdentity } from "../admitted-nodes.js";
import { ManagerGroup, type ManagerHost, WITHOUT_HEARTBEATS } from "../manager-group.js";
import { openLink } from "../node-link.js";
import { nodeId } from "../test-cluster.js";

/** A task whose commands echo, or write without end, as their first word says. */
class EchoTask {
  readonly specs: ExecSpec[] = [];
  readonly told: string[] = [];
  closed = 0;
  written = 0;

  readonly exec = async (spec: ExecSpec): Promise<ExecSession> => {
    this.specs.push(spec);
    const stdin = new PassThrough();
    const chunk = Buffer.alloc(50_000);
    const endless = () =>
      new Readable({
        read: () => {
          this.written += chunk.length;
          endlessOutput.push(chunk);
        },
      });
    const endlessOutput = endless();
    const stdout = spec.command[0] === "endless" ? endlessOutput : stdin;
    return {
      stdin,
      stdout,
      stderr: Readable.from([Buffer.from("said\n")]),
      exit: new Promise((resolve) => stdout.once("end", () => resolve(42))),
      resize: async ({ rows, columns }) => void this.told.push(`${rows}x${columns}`),
      signal: async (name) => void this.told.push(name),
      close: () => {
        this.closed++;
        stdin.destroy();
        stdout.destroy();
      },
    };
  };
}

interface TestNode {
  readonly id: string;
  readonly task: EchoTask;
  readonly client: Client;
  readonly calls: CallServer;
  readonly stop: () => void;
}

/** Starts the part of an agent that serves calls, connected to the given manager. */
async function node(t: ExecutionContext, group: ManagerGroup, number: number, host: ManagerHost): Promise<TestNode> {
  await group.agent(number, host);
  const id = nodeId(number);
  const { store } = (await group.leader()).manager;
  const client = openChannel(grpcTarget(host.address), agentIdentity(store, id).channelCredentials(), true);
  const task = new EchoTask();
  const find = (taskId: string) => (taskId === "task" ? (task as unknown as TaskController) : undefined);
  const calls = new CallServer(taskAccess(find), (line) => t.log(line));
  const link = openLink(client, calls, { nodeId: id, hostname: `host${number}` });
  const stop = () => {
    link.cancel();
    client.close();
  };
  t.teardown(async () => {
    await calls.stop();
    stop();
  });
  return { id, task, client, calls, stop };
}

interface Exec {
  readonly stream: ClientDuplexStream<ExecInput, ExecOutput>;
  readonly stdout: () => Buffer;
  readonly stderr: () => string;
  readonly outputs: readonly ExecOutput[];
  /** Resolves with the command's exit status, or rejects with the call's gRPC error. */
  readonly ended: Promise<number>;
}

function exec(t: ExecutionContext, by: ManagerHost, to: string, command: readonly string[], taskId = "task"): Exec {
  const client = openChannel(grpcTarget(by.socket), skipVerifyCredentials(), true);
  t.teardown(() => client.close());
  const { path, requestSerialize, responseDeserialize } = TaskAccessService.exec;
  const stream = client.makeBidiStreamRequest<ExecInput, ExecOutput>(path, requestSerialize, responseDeserialize);
  const begin = { taskId, command, env: [], dir: "", user: "", stdin: true, terminal: undefined };
  stream.write({ nodeId: to, part: { $case: "begin", value: begin } });
  const outputs: ExecOutput[] = [];
  const data = ($case: "stdout" | "stderr") =>
    Buffer.concat(outputs.flatMap(({ part }) => (part?.$case === $case ? [part.value] : [])));
  stream.on("data", (output: ExecOutput) => outputs.push(output));
  const ended = new Promise<number>((resolve, reject) => {
    stream.on("error", reject);
    stream.on("end", () => {
      const last = outputs.at(-1)?.part;
      if (last?.$case === "exitStatus") resolve(last.value);
    });
  });
  ended.catch(() => undefined);
  return { stream, outputs, ended, stdout: () => data("stdout"), stderr: () => data("stderr").toString() };
}

const send = ({ stream }: Exec, part: ExecInput["part"]) => stream.write({ nodeId: "", part });

async function refusal(work: Promise<unknown>): Promise<readonly [number, string]> {
  const { code, details } = await work.then(
    () => ({ code: status.OK, details: "" }),
    (error: ServiceError) => error,
  );
  return [code, details];
}

test("any manager proxies a call to any node, and large streams arrive complete in both directions", async (t) => {
  const group = await ManagerGroup.start(t, 3, WITHOUT_HEARTBEATS);
  const [one, two] = await group.followers();
  const { id, task } = await node(t, group, 9, one!);
  const call = exec(t, two!, id, ["echo", "x"]);
  const sent = Buffer.alloc(5_000_000, "0123456789abcdefg");
  send(call, { $case: "size", value: { rows: 4, columns: 5 } });
  for (let at = 0; at < sent.length; at += 60_000) send(call, { $case: "data", value: sent.subarray(at, at + 60_000) });
  send(call, { $case: "signal", value: "SIGHUP" });
  send(call, { $case: "dataEnd", value: {} });
  t.is(await call.ended, 42);
  t.true(call.stdout().equals(sent));
  t.is(call.stderr(), "said\n");
  t.deepEqual(task.told, ["4x5", "SIGHUP"]);
  t.deepEqual(task.specs, [{ command: ["echo", "x"], env: [], dir: "", user: "", stdin: true }]);
  const { tasks } = await two!.call(TaskAccessService.usage, { nodeId: id, taskIds: ["task", "nosuch"] });
  t.deepEqual(
    tasks.map(({ taskId, error }) => [taskId, error]),
    [
      ["task", "this runtime does not report resource usage"],
      ["nosuch", "task nosuch is not on this node"],
    ],
  );
});

test("a command ends when its caller disconnects, and a call ends when its node or the leader is lost", async (t) => {
  const group = await ManagerGroup.start(t, 3, WITHOUT_HEARTBEATS);
  const [one, two] = await group.followers();
  const { id, task, stop } = await node(t, group, 9, one!);
  const left = exec(t, two!, id, ["echo"]);
  await group.until("it runs", () => left.outputs.length > 0);
  left.stream.cancel();
  await group.until("it is closed", () => task.closed === 1);
  const lost = exec(t, two!, id, ["echo"]);
  await group.until("it runs", () => lost.outputs.length > 0);
  stop();
  t.deepEqual(await refusal(lost.ended), [status.UNAVAILABLE, "node host9 disconnected during the request"]);
  const other = await node(t, group, 8, one!);
  const led = exec(t, two!, other.id, ["echo"]);
  await group.until("it runs", () => led.outputs.length > 0);
  await (await group.leader()).stop();
  t.is((await refusal(led.ended))[0], status.UNAVAILABLE);
  await group.until("the command is closed", () => other.task.closed === 1);
});

test("a slow reader applies backpressure to the writer, and little is buffered", async (t) => {
  const group = await ManagerGroup.start(t, 1, WITHOUT_HEARTBEATS);
  const { id, task } = await node(t, group, 9, group.hosts[0]!);
  const call = exec(t, group.hosts[0]!, id, ["endless"]);
  await group.until("it runs", () => call.outputs.length > 1);
  call.stream.pause();
  let before = -1;
  while (before !== task.written) {
    before = task.written;
    await pause(300);
  }
  t.true(task.written < 16_000_000, `${task.written} bytes`);
  call.stream.resume();
  await group.until("it goes on", () => task.written > before + 5_000_000);
  call.stream.cancel();
});

test("calls that cannot be taken are refused with the reason", async (t) => {
  const group = await ManagerGroup.start(t, 1, WITHOUT_HEARTBEATS);
  const [host] = group.hosts;
  const { id } = await node(t, group, 9, host!);
  const outcome = (to: string, taskId?: string) => refusal(exec(t, host!, to, ["echo"], taskId).ended);
  t.deepEqual(await outcome(""), [status.INVALID_ARGUMENT, "the request does not specify a node"]);
  t.deepEqual(await outcome("nosuch"), [status.NOT_FOUND, "node nosuch not found"]);
  t.deepEqual(await outcome(id, "other"), [status.NOT_FOUND, "task other is not on this node"]);
  // One after the other, since a node has ten seconds to take each call.
  for (let count = 1; count <= 64; count++) {
    const { outputs } = exec(t, host!, id, ["echo"]);
    await group.until(`${count} run`, () => outputs.length > 0);
  }
  t.deepEqual(await outcome(id), [
    status.RESOURCE_EXHAUSTED,
    "64 requests to node host9 are already in progress: try again later",
  ]);
});

test("a node answers the calls that it was told of, and no others", async (t) => {
  const group = await ManagerGroup.start(t, 1, WITHOUT_HEARTBEATS);
  const [host] = group.hosts;
  const told = await node(t, group, 9, host!);
  const other = await node(t, group, 8, host!);
  const heard: string[] = [];
  told.calls.take = ({ id }) => void heard.push(id);
  const call = exec(t, host!, told.id, ["echo"]);
  await group.until("the node was told", () => heard.length === 1);
  const { path, requestSerialize, responseDeserialize } = NodeCallsService.answer;
  for (const [client, callId] of [
    [other.client, heard[0]!],
    [told.client, "nosuch"],
  ] as const) {
    const stream = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    const ended = new Promise((_, reject) => stream.on("error", reject));
    stream.write({ part: { $case: "callId", value: callId } });
    t.deepEqual(await refusal(ended), [status.NOT_FOUND, "no pending call has this ID"]);
  }
  t.deepEqual(call.outputs, []);
});

test("a worker runs no command in tasks of others, and sees nothing of them", async (t) => {
  const group = await ManagerGroup.start(t, 1, WITHOUT_HEARTBEATS);
  const victim = await node(t, group, 9, group.hosts[0]!);
  const { client } = await node(t, group, 8, group.hosts[0]!);
  for (const { path } of Object.values(TaskAccessService)) {
    const stream = client.makeBidiStreamRequest<Buffer, Buffer>(
      path,
      (bytes) => bytes,
      (bytes) => bytes,
    );
    const ended = new Promise((_, reject) => stream.on("error", reject));
    stream.end(TaskAccessService.usage.requestSerialize({ nodeId: victim.id, taskIds: ["task"] }));
    t.is((await refusal(ended))[0], status.PERMISSION_DENIED, path);
  }
  t.deepEqual(victim.task.specs, []);
});
