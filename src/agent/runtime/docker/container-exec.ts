/** Runs another command in a container, through the engine's exec. */
import { once } from "node:events";
import { type Duplex, PassThrough, Writable } from "node:stream";
import { setTimeout as pause } from "node:timers/promises";
import type { EngineClient } from "../../engine/engine-client.js";
import { ignoreGone } from "../../engine/engine-error.js";
import type { ExecSession, ExecSpec, TerminalSize } from "../contract.js";
import { type ProcessIdentity, readStat } from "../process/process-identity.js";
import { OutputSplitter } from "./output-splitter.js";
import { type RunningCommand, runningCommand } from "./running-commands.js";

interface ExecDetails {
  readonly Running: boolean;
  readonly ExitCode: number | null;
  /** The command's process id on the host. */
  readonly Pid: number;
}

/** The initial interval for polling the exit status. It is short because the engine usually records the status right after the outputs end. */
const INITIAL_POLL_MS = 20;
/** The longest polling interval, which keeps the load low for a command that closes its outputs long before it exits. */
const MAX_POLL_MS = 1000;
/** How long the engine may take to start a command. It allows its own health checks as much. */
const START_DEADLINE_MS = 30_000;
/** The exit status of a command that was killed with its container: 128 + SIGKILL. */
export const KILLED = 137;

/** Starts a command in a running container. @throws EngineError */
export async function execInContainer(
  client: EngineClient,
  containerId: string,
  spec: ExecSpec,
  track: (root: ProcessIdentity) => RunningCommand = runningCommand,
): Promise<ExecSession> {
  const { command, env, dir, user, stdin, terminal } = spec;
  const { Id: id } = await client.json<{ readonly Id: string }>({
    method: "POST",
    path: `/containers/${containerId}/exec`,
    body: {
      Cmd: command,
      Env: env,
      WorkingDir: dir,
      User: user,
      Tty: terminal !== undefined,
      AttachStdin: stdin,
      AttachStdout: true,
      AttachStderr: true,
      ...(spec.privileged && { Privileged: true }),
    },
  });
  const details = () => client.json<ExecDetails>({ path: `/exec/${id}/json` });
  const resize = async ({ rows, columns }: TerminalSize) => {
    const query = { h: String(rows), w: String(columns) };
    // The engine refuses this once the command has ended. That must not replace its output and exit status.
    await client.json({ method: "POST", path: `/exec/${id}/resize`, query }).catch(() => {});
  };
  const connection = await client.hijack({
    method: "POST",
    path: `/exec/${id}/start`,
    body: { Detach: false, Tty: terminal !== undefined },
  });
  if (terminal) await resize(terminal);
  const closed = new AbortController();
  const { stdout, stderr, ended } = outputsOf(connection, terminal !== undefined, closed.signal);
  const started = processOf(details, connection).then((found) => found && track(found));
  started.catch(() => {});
  const exit = ended.then(() => exitCode(details, () => closed.signal.aborted));
  const forget = async () => (await started)?.forgetIfEnded();
  // A caller that reads the outputs first awaits this promise late, so a rejection must not count as unhandled.
  exit.then(forget).catch(() => {});
  return {
    stdin: inputOf(connection),
    stdout,
    stderr,
    exit,
    resize,
    signal: async (name) => (await started)?.signal(name as NodeJS.Signals),
    close() {
      if (closed.signal.aborted) return;
      closed.abort();
      // The engine keeps a command running after its connection was closed. Until the command has ended, its outputs are read, so that no write fails.
      void started
        .then((found) => found?.kill())
        .catch(() => {})
        .finally(() => connection.destroy());
    },
  };
}

/** Starts a command that the engine keeps running, and whose output it drops. @throws EngineError */
export async function execDetached(client: EngineClient, containerId: string, spec: ExecSpec): Promise<void> {
  const body = { Cmd: spec.command, Env: spec.env, WorkingDir: spec.dir, User: spec.user };
  const path = `/containers/${containerId}/exec`;
  const { Id: id } = await client.json<{ readonly Id: string }>({ method: "POST", path, body });
  await client.json({ method: "POST", path: `/exec/${id}/start`, body: { Detach: true } });
}

/** Waits until the engine, which answers first, has started the command. @returns undefined when it has ended already */
async function processOf(
  details: () => Promise<ExecDetails>,
  connection: Duplex,
): Promise<ProcessIdentity | undefined> {
  const deadline = performance.now() + START_DEADLINE_MS;
  while (!connection.destroyed && performance.now() < deadline) {
    const { Running: isRunning, ExitCode: code, Pid: pid } = await details();
    if (isRunning && pid > 0) return readStat(pid);
    if (!isRunning && code !== null) break;
    await pause(INITIAL_POLL_MS);
  }
  return undefined;
}

/**
 * @param closed once it is aborted, the outputs are dropped
 * @param urgent once it is aborted, the connection is read without waiting for the readers of the outputs
 */
export function outputsOf(connection: Duplex, hasTerminal: boolean, closed: AbortSignal, urgent = closed) {
  const stdout = new PassThrough();
  const stderr = new PassThrough();
  const splitter = new OutputSplitter(hasTerminal);
  const ended = (async () => {
    try {
      for await (const chunk of connection as AsyncIterable<Buffer>) {
        for (const { isError, data } of splitter.add(chunk)) {
          const output = isError ? stderr : stdout;
          if (closed.aborted || output.destroyed || output.write(data)) continue;
          await once(output, "drain", { signal: urgent }).catch(() => {});
        }
      }
    } catch {
      // A broken connection ends the outputs; the exit status is still requested from the engine.
    }
    stdout.end();
    stderr.end();
  })();
  return { stdout, stderr, ended };
}

/** The command's standard input. Its end closes the input, and leaves the outputs open. */
export function inputOf(connection: Duplex): Writable {
  return new Writable({
    write(chunk: Buffer, _encoding, done) {
      // A failed write is no error: a command that has ended no longer reads.
      connection.write(chunk, () => done());
    },
    final(done) {
      connection.end();
      done();
    },
  });
}

async function exitCode(details: () => Promise<ExecDetails>, isClosed: () => boolean): Promise<number> {
  for (let pauseMs = INITIAL_POLL_MS; ; pauseMs = Math.min(2 * pauseMs, MAX_POLL_MS)) {
    const found = await details().catch(ignoreGone);
    // The engine forgets the commands of a container that has ended.
    if (!found) return KILLED;
    if (!found.Running && found.ExitCode !== null) return found.ExitCode;
    if (isClosed()) return KILLED;
    await pause(pauseMs);
  }
}
