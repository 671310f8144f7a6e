/** Implements `tsctl net capture SERVICE|TASK`. */
import {
  type CaptureBegin,
  CaptureOutput_End as CaptureEnd,
  type CaptureInput,
  type CaptureOutput,
  TaskCaptureService,
} from "../../../api/generated/tswarm/v1/task_capture.js";
import { CAPTURE_LIMITS } from "../../../model/network/capture-limits.js";
import { counted } from "../../../model/text/format.js";
import { type Exchange, RpcError } from "../../../operations/connection.js";
import { taskName } from "../../../operations/objects.js";
import { type CommandDefinition, repeated } from "../../command-maker.js";
import { CommandError, ExitCode, UsageError } from "../../failure.js";
import { FlagReader, nonEmpty } from "../../flag-reader.js";
import type { Action } from "../../invocation.js";
import { findAnyTask } from "../../task/running.js";
import type { Terminal } from "../../terminal.js";
import { formatRoughSize, formatSize, parseSize, parseWhole } from "../../values/amount.js";
import { durationMs, formatDuration, parseDuration } from "../../values/duration.js";
import { type CaptureFile, NOT_TO_A_TERMINAL, openCaptureFile, standardOutput } from "./output.js";
import { parsePeer, peerAddresses } from "./peers.js";

const PROGRESS_MS = 250;
const CLEAR_LINE = "\r\u001b[K";

const { defaultMs, maxMs, defaultBytes, minBytes, maxBytes } = CAPTURE_LIMITS;
const formatMs = (ms: number): string => formatDuration({ seconds: Math.floor(ms / 1000), nanos: (ms % 1000) * 1e6 });

const capture: Action = async (invocation) => {
  const { terminal } = invocation;
  const flags = new FlagReader(invocation.flags);
  const filters = readFilters(flags);
  const path = flags.value("--output", nonEmpty) ?? "-";
  if (invocation.settings.format === "json")
    throw new UsageError("--format: a capture is always written as pcap; leave this flag out");
  if (path === "-" && terminal.isOutputScreen) throw new UsageError(NOT_TO_A_TERMINAL);
  const connection = await invocation.connect();
  const task = await findAnyTask(connection, invocation.args[0] ?? "", terminal.writeError);
  const begin = { ...filters, taskId: task.id, peers: await peerAddresses(invocation, filters.peers, task) };
  const file = path === "-" ? standardOutput(terminal) : await openCaptureFile(path);
  try {
    const call = await connection.exchange(TaskCaptureService.capture);
    void call.send({ nodeId: task.nodeId, part: { $case: "begin", value: begin } });
    return await follow(call, begin, taskName(task), file, terminal);
  } finally {
    await file.close();
  }
};

export const NET_CAPTURE_COMMAND: CommandDefinition = {
  configure: (command) =>
    void command
      .option("-o, --output <file>", "Write to this file instead of standard output")
      .option("-p, --port <port>", "Only capture packets from or to this port (repeatable)", repeated)
      .option("--peer <address|service>", "Only capture packets from or to this peer (repeatable)", repeated)
      .option(
        "--duration <duration>",
        `Stop after this time (default ${defaultMs / 60_000}m, at most ${maxMs / 60_000}m)`,
      )
      .option(
        "--max-size <size>",
        `Stop at this size (default ${formatSize(defaultBytes)}, at most ${formatSize(maxBytes)})`,
      ),
  helpText: `
It writes the packets of all of a task's interfaces in the pcap format, until Ctrl-C or a limit. The image needs no tools. A SERVICE stands for one of its running tasks.

Examples:
  tsctl net capture web -o web.pcap
  tsctl net capture web.2 --peer db --port 5432 | wireshark -k -i -
  tsctl net capture web --port 53 --duration 30s | tcpdump -n -r -`,
  run: capture,
};

/** @throws UsageError */
function readFilters(flags: FlagReader): Omit<CaptureBegin, "taskId"> {
  const ports = [...new Set(flags.values("--port", (text, flag) => parseWhole(text, flag, 1, 65_535)))];
  if (ports.length > CAPTURE_LIMITS.ports) throw new UsageError(`--port: specify at most ${CAPTURE_LIMITS.ports}`);
  const ms = flags.value("--duration", (text, flag) => durationMs(parseDuration(text, flag))) ?? defaultMs;
  if (ms === 0 || ms > maxMs) throw new UsageError(`--duration: must be more than 0, and at most ${maxMs / 60_000}m`);
  const bytes = flags.value("--max-size", parseSize) ?? defaultBytes;
  if (bytes < minBytes || bytes > maxBytes)
    throw new UsageError(`--max-size: must be between ${formatSize(minBytes)} and ${formatSize(maxBytes)}`);
  return { ports, peers: flags.values("--peer", parsePeer), durationMs: ms, maxBytes: bytes };
}

/** Writes what the node sends until the capture ends. @returns the exit status */
async function follow(
  call: Exchange<CaptureInput, CaptureOutput>,
  begin: CaptureBegin,
  name: string,
  file: CaptureFile,
  terminal: Terminal,
): Promise<number> {
  let last: CaptureOutput | undefined;
  let bytes = 0;
  let isInterrupted = false;
  // The packets that are on their way are awaited. A second Ctrl-C ends the process.
  const restore = terminal.onInterrupt(() => {
    isInterrupted = true;
    restore();
    void call.send({ nodeId: "", part: { $case: "stop", value: {} } });
  });
  let shown = "";
  const progress = setInterval(() => {
    const text = last && terminal.isScreen ? totals(last, bytes).slice(0, (terminal.columns() || 80) - 1) : "";
    // The cursor returns, so that the lines of a reader such as tcpdump overwrite the text.
    if (text !== shown) terminal.writeError(`${CLEAR_LINE}${text}\r`);
    shown = text;
  }, PROGRESS_MS);
  try {
    for await (const output of call.responses) {
      if (!(await file.write(output.data))) return ExitCode.success;
      if (!last)
        terminal.writeError(
          `Capturing ${name} for up to ${formatMs(begin.durationMs)} or ${formatSize(begin.maxBytes)}\n`,
        );
      last = output;
      bytes += output.data.length;
      if (output.end !== CaptureEnd.NONE) return isInterrupted ? ExitCode.interrupted : ExitCode.success;
    }
    throw new CommandError("the connection closed before the capture ended");
  } catch (error) {
    throw last && error instanceof RpcError ? new CommandError(`the capture was aborted: ${error.message}`) : error;
  } finally {
    clearInterval(progress);
    restore();
    call.close();
    if (last) terminal.writeError(`${shown && CLEAR_LINE}${endLine(last.end, name)}${totals(last, bytes)}\n`);
  }
}

function endLine(end: CaptureEnd, name: string): string {
  if (end === CaptureEnd.TIME_LIMIT) return "Stopped at the limit of --duration\n";
  if (end === CaptureEnd.SIZE_LIMIT) return "Stopped at the limit of --max-size\n";
  return end === CaptureEnd.TASK_ENDED ? `Stopped because ${name} has ended\n` : "";
}

function totals({ packets, droppedByKernel, droppedForReader }: CaptureOutput, bytes: number): string {
  const dropped = droppedByKernel + droppedForReader;
  const causes = dropped > 0 ? ` (kernel ${droppedByKernel}, slow reader ${droppedForReader})` : "";
  return `${counted(packets, "packet")} captured (${formatRoughSize(bytes)}), ${dropped} dropped${causes}`;
}
