/** Implements tswarm.v1.TaskCapture on the node that runs the task. */
import { closeSync, fstatSync, openSync, statSync } from "node:fs";
import { isIP } from "node:net";
import { ipToBytes } from "../../../../native-bindings/address-text.js";
import { PacketSocket } from "../../../../native-bindings/packet-socket.js";
import { SystemCallError } from "../../../../native-bindings/system-call-error.js";
import { inNamespace } from "../../../../netns/index.js";
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type CaptureBegin,
  CaptureOutput_End as CaptureEnd,
  type CaptureInput,
  type CaptureOutput,
  TaskCaptureService,
} from "../../../api/generated/tswarm/v1/task_capture.js";
import { attempt } from "../../../async/attempt.js";
import { abortable, pause } from "../../../async/timeout.js";
import { unlessMissing } from "../../../host/missing-file.js";
import { taskLabel } from "../../../model/labels/task-label.js";
import { CAPTURE_LIMITS } from "../../../model/network/capture-limits.js";
import { assignedPorts } from "../../../model/ports/publish-rows.js";
import { ownerTaskId } from "../../../model/sidecars.js";
import { formatBytes } from "../../../model/text/format.js";
import {
  aborted,
  failedPrecondition,
  invalidArgument,
  notFound,
  resourceExhausted,
} from "../../../rpc/status-error.js";
import { type CallHandler, type CallStream, streamHandler } from "../../calls/call-handler.js";
import type { TaskController } from "../../runtime/contract.js";
import { namespaceOf } from "../forward-call.js";
import { captureFilter, MAX_FILTER_PORTS } from "./filter.js";
import { SNAPSHOT_BYTES } from "./pcap.js";
import { sendPackets } from "./send-packets.js";

export interface TaskCaptureOptions {
  readonly tasks: () => readonly Task[];
  readonly controller: (taskId: string) => TaskController | undefined;
  readonly noHostAccess: boolean;
  /** Returns the managers' addresses, as HOST:PORT. */
  readonly managers: () => readonly string[];
}

const MAX_CAPTURES = 4;
const BUFFER_BYTES = 4 * 2 ** 20;
const TASK_POLL_MS = 1000;
/** How long the caller may take to read the rest, after the capture has ended. */
const REST_TIMEOUT_MS = 60_000;
const SSH_PORT = 22;

export function taskCapture(options: TaskCaptureOptions): CallHandler {
  let running = 0;
  const handler = streamHandler(TaskCaptureService.capture, async (stream) => {
    if (running >= MAX_CAPTURES)
      throw resourceExhausted(`the task's node already runs ${MAX_CAPTURES} captures; end one of these captures first`);
    running++;
    await serveCapture(stream, options).finally(() => running--);
  });
  return { ...handler, isBulk: true };
}

async function serveCapture(
  { requests, send, over }: CallStream<CaptureInput, CaptureOutput>,
  options: TaskCaptureOptions,
): Promise<void> {
  const inputs = requests[Symbol.asyncIterator]();
  const first: IteratorResult<CaptureInput, unknown> = await inputs.next();
  if (first.done || first.value.part?.$case !== "begin")
    throw invalidArgument(
      "cannot capture, because the client did not name a task; if the client is tsctl, report this as a bug",
    );
  const begin = withLimits(first.value.part.value);
  await using socket = await openSocket(begin, options);
  const stop = new AbortController();
  const giveUp = new AbortController();
  const end = (reason: CaptureEnd): void => stop.abort(reason);
  stop.signal.addEventListener("abort", async () => {
    // A socket that takes no new filter is still bounded by the limit of size.
    attempt(() => socket.stop());
    await pause(REST_TIMEOUT_MS, giveUp.signal);
    giveUp.abort(
      aborted(
        `the capture is incomplete, because the client did not read the last packets within ${REST_TIMEOUT_MS / 1000} s`,
      ),
    );
  });
  over.addEventListener("abort", () => end(CaptureEnd.STOPPED));
  void pause(begin.durationMs, stop.signal).then(() => end(CaptureEnd.TIME_LIMIT));
  void untilEnded(begin.taskId, options, stop.signal).then(() => end(CaptureEnd.TASK_ENDED));
  inputs.next().then(
    ({ done }) => done || end(CaptureEnd.STOPPED),
    () => end(CaptureEnd.STOPPED),
  );
  try {
    if (over.aborted) return;
    await sendPackets(socket, begin.maxBytes, stop.signal, (output) => abortable(send(output), giveUp.signal));
  } finally {
    giveUp.abort();
    end(CaptureEnd.STOPPED);
  }
}

/** Fills in the defaults. @throws StatusError */
function withLimits(begin: CaptureBegin): CaptureBegin {
  const { defaultMs, maxMs, defaultBytes, minBytes, maxBytes, ports, peers } = CAPTURE_LIMITS;
  const filled = { ...begin, durationMs: begin.durationMs || defaultMs, maxBytes: begin.maxBytes || defaultBytes };
  if (filled.durationMs > maxMs) throw invalidArgument(`a capture lasts at most ${maxMs / 60_000} minutes`);
  if (filled.maxBytes < minBytes || filled.maxBytes > maxBytes)
    throw invalidArgument(`a capture's size must be between ${formatBytes(minBytes)} and ${formatBytes(maxBytes)}`);
  if (begin.ports.length > ports || begin.ports.some((port) => port < 1 || port > 65_535))
    throw invalidArgument(
      `cannot start the capture; specify at most ${ports} ports with --port, each between 1 and 65535`,
    );
  if (begin.peers.length > peers || begin.peers.some((peer) => isIP(peer) === 0 || peer.includes("%")))
    throw invalidArgument(
      `cannot start the capture; specify at most ${peers} addresses with --peer, each an IP address without a zone suffix such as %eth0`,
    );
  return filled;
}

/** @throws StatusError */
async function openSocket({ taskId, ports, peers }: CaptureBegin, options: TaskCaptureOptions): Promise<PacketSocket> {
  const task = options.tasks().find(({ id }) => id === taskId);
  const controller = options.controller(taskId);
  const path = task && (await controller?.isRunning()) && (await namespaceOf(task, controller!));
  const namespace = path ? unlessMissing(() => openSync(path, "r")) : undefined;
  if (!task || namespace === undefined) throw notFound(`task ${task ? taskLabel(task) : taskId} is not running`);
  try {
    const isOnHost = fstatSync(namespace).ino === statSync("/proc/self/ns/net").ino;
    if (isOnHost) checkOnHost(task, ports, options);
    // A sidecar gets the clients of the task whose namespace it shares.
    const owner = options.tasks().find(({ id }) => id === ownerTaskId(task)) ?? task;
    const filter = captureFilter(isOnHost ? ports : withBothNumbers(ports, owner), peers.map(ipToBytes));
    return inNamespace(namespace, () =>
      PacketSocket.open({ filter, snapshotBytes: SNAPSHOT_BYTES, bufferBytes: BUFFER_BYTES }),
    );
  } catch (error) {
    if (!(error instanceof SystemCallError)) throw error;
    throw failedPrecondition(`the node cannot capture the packets of ${taskLabel(task)}: ${error.message}`);
  } finally {
    closeSync(namespace);
  }
}

/**
 * Adds the other number of each port that the task publishes. The mesh's clients have the published port on the task's
 * links, because the sandbox translates it later, while all other clients have the target port.
 * @throws StatusError
 */
function withBothNumbers(ports: readonly number[], task: Task): readonly number[] {
  const pairs = assignedPorts(task).map(({ publishedPort, targetPort }) => [publishedPort || targetPort, targetPort]);
  const all = [...new Set([...ports, ...pairs.filter((pair) => pair.some((port) => ports.includes(port))).flat()])];
  if (all.length <= MAX_FILTER_PORTS) return all;
  throw invalidArgument(
    `a capture takes at most ${MAX_FILTER_PORTS} ports, but this capture needs ${all.length}; a published port and its target port count as two; specify fewer ports`,
  );
}

/**
 * The capture itself crosses the host's links, to a manager and on to the user, perhaps within SSH or a VPN. No filter
 * can know all these ways, so the user has to name the ports that are wanted.
 */
function checkOnHost(task: Task, ports: readonly number[], { noHostAccess, managers }: TaskCaptureOptions): void {
  const where = `${taskLabel(task)} is in the host's network`;
  if (noHostAccess)
    throw failedPrecondition(
      `${where}, so a capture would record the host's traffic; the node refuses that, because its tswarmd runs with --no-host-access; use tcpdump on the node instead`,
    );
  if (ports.length === 0)
    throw failedPrecondition(
      `${where}, so a capture of all ports would also record the connection that delivers the capture; choose the task's ports with --port`,
    );
  const own = ports.find((port) => port === SSH_PORT || managers().some((address) => address.endsWith(`:${port}`)));
  if (own)
    throw failedPrecondition(
      `${where}, so a capture of port ${own} may also record the connection that delivers the capture; use tcpdump on the node instead`,
    );
}

async function untilEnded(taskId: string, { controller }: TaskCaptureOptions, signal: AbortSignal): Promise<void> {
  // A container runs on while its engine does not answer.
  const isRunning = (): Promise<boolean> | undefined =>
    controller(taskId)
      ?.isRunning()
      .catch(() => true);
  do await pause(TASK_POLL_MS, signal);
  while (!signal.aborted && (await isRunning()));
}
