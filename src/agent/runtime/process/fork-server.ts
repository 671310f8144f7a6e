/**
 * A small shell that forks for the agent. Node forks its whole process for each child, which takes milliseconds of its only thread and
 * grows with its memory; a shell of a megabyte does it in a fraction of a millisecond. The shell ends with the agent; what it started keeps
 * running.
 *
 * The shell makes mounts in tasks. If the agent runs in a sandbox, the shell also asks systemd to run what must be outside of it.
 *
 * Requests are lines of words that are separated by tabs. Each is answered by a line with an exit status, in order.
 */

import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { createInterface } from "node:readline";
import type { Log } from "../../../log/log.js";
import { SETUP_PATH } from "../../shell.js";
import { TaskError } from "../contract.js";
import { STOP_SCRIPT, stopTimeout, TASK_SLICE, unitOptions } from "./task-unit.js";

/** The exit status of systemctl(1) for a unit that is not loaded. */
export const NO_SUCH_UNIT = 5;

/** The options of systemd-run(1) for commands that run beside a task for a while. */
const COMMAND_UNIT = `--quiet --collect --slice=${TASK_SLICE} --property=IgnoreSIGPIPE=no --property=StandardOutput=null`;

const SCRIPT = `
umask 077
tab=$(printf '\\t')
while IFS=$tab read -r verb a b c d; do
  case $verb in
    unit) systemd-run ${unitOptions().join(" ")} --unit="$a" --description="$b" --property=TimeoutStopSec="$d" \\
      --property=WorkingDirectory="-\${c%/*}" --property="ExecStop=-/bin/sh ./${STOP_SCRIPT}" -- /bin/sh "$c" </dev/null >&2 ;;
    once) systemd-run --quiet --collect --property=Type=oneshot --property=StandardOutput="file:$b" -- /bin/sh "$a" \\
      </dev/null >&2 ;;
    leave) setsid --fork /bin/sh "$a" </dev/null >/dev/null 2>&1 ;;
    leave-outside) systemd-run ${COMMAND_UNIT} -- /bin/sh "$a" </dev/null >&2 ;;
    kill) systemctl --quiet kill --signal=SIGKILL -- "$a" </dev/null >/dev/null 2>&1 ;;
    stop) systemctl --quiet stop -- "$a" </dev/null >/dev/null 2>&1 ;;
    bind) nsenter --mount="$a" --wd="$b" -- mount --no-canonicalize --bind "$c" "$d" </dev/null ;;
  esac
  echo "$?"
done
`;

interface Pending {
  readonly resolve: (status: number) => void;
  readonly reject: (error: Error) => void;
}

export class ForkServer {
  readonly #log: Log;
  #shell: ChildProcess | undefined;
  #pending: Pending[] = [];

  constructor(log: Log) {
    this.#log = log;
  }

  /**
   * Mounts a file over another one in a task's mount namespace.
   * @param folder the folder of the file, as a file descriptor from within that namespace
   * @throws TaskError
   */
  async bindFile(mountNamespace: string, folder: string, name: string, target: string): Promise<void> {
    const status = await this.#ask("bind", mountNamespace, folder, name, target);
    if (status !== 0)
      throw new TaskError(
        `cannot mount the task's ${name} over ${target}: mount exited with status ${status}; the task may see the host's ${name} instead of its own`,
        false,
      );
  }

  /**
   * Has systemd run a script as a task's unit, see task-unit.ts. If an interrupted attempt left a unit of that name, it is killed first.
   * @param script a file in the task's folder
   * @param graceMs how long the task may take to end when systemd stops the unit
   * @returns once the script has ended
   * @throws TaskError
   */
  async startUnit(unit: string, label: string, script: string, graceMs = 10_000): Promise<void> {
    const start = () => this.#ask("unit", unit, label, script, stopTimeout(graceMs));
    let status = await start();
    if (status !== 0) {
      await this.killUnit(unit);
      await this.stopUnit(unit);
      status = await start();
    }
    if (status !== 0) throw new TaskError(`cannot start ${unit}: systemd-run exited with status ${status}`, false);
  }

  /** Sends SIGKILL to all processes of an existing unit. */
  async killUnit(unit: string): Promise<void> {
    await this.#ask("kill", unit);
  }

  /** Stops a unit; if there is none of that name, this succeeds too. @throws TaskError */
  async stopUnit(unit: string): Promise<void> {
    const status = await this.#ask("stop", unit);
    if (status !== 0 && status !== NO_SUCH_UNIT)
      throw new TaskError(`cannot stop ${unit}: systemctl exited with status ${status}`, false);
  }

  /** Has systemd run a script to its end, and writes the script's standard output to a file. @throws TaskError */
  async runOutside(script: string, output: string): Promise<void> {
    const status = await this.#ask("once", script, output);
    if (status !== 0)
      throw new TaskError(
        `systemd could not run tswarm's helper script ${script}: systemd-run exited with status ${status}; the node's journal may show why`,
        false,
      );
  }

  /**
   * Starts a script without waiting for its end.
   * @param outside whether systemd runs it, outside of the agent's sandbox
   * @throws TaskError
   */
  async leave(script: string, outside: boolean): Promise<void> {
    const status = await this.#ask(outside ? "leave-outside" : "leave", script);
    if (status !== 0) throw new TaskError(`${script} could not be started: status ${status}`, false);
  }

  stop(): void {
    this.#shell?.stdin?.end();
    this.#shell = undefined;
  }

  async #ask(...words: readonly string[]): Promise<number> {
    const invalid = words.find((word) => /[\t\n]/.test(word));
    if (invalid !== undefined)
      throw new TaskError(
        `the path ${JSON.stringify(invalid)} cannot be used for a process task, because a path must not contain tabs or line breaks`,
        true,
      );
    const shell = this.#shell ?? this.#spawn();
    answersOf(shell).ref();
    return await new Promise((resolve, reject) => {
      this.#pending.push({ resolve, reject });
      shell.stdin!.write(`${words.join("\t")}\n`);
    });
  }

  #spawn(): ChildProcess {
    const shell = spawn("/bin/sh", ["-c", SCRIPT, "tswarm-starter"], {
      env: { PATH: SETUP_PATH },
      cwd: "/",
      detached: true,
      stdio: ["pipe", "pipe", "pipe"],
    });
    const pending: Pending[] = [];
    this.#shell = shell;
    this.#pending = pending;
    let hasEnded = false;
    const end = (reason: string) => {
      if (hasEnded) return;
      hasEnded = true;
      if (this.#shell === shell) this.#shell = undefined;
      for (const { reject } of pending.splice(0)) reject(new TaskError(`the shell that starts tasks ${reason}`, false));
    };
    createInterface({ input: shell.stdout! }).on("line", (line) => {
      pending.shift()?.resolve(Number(line));
      if (pending.length === 0) answersOf(shell).unref();
    });
    createInterface({ input: shell.stderr! }).on("line", (line) => this.#log(line, "warning"));
    shell.stdin!.on("error", (error) => end(`does not accept input: ${error.message}`));
    shell.on("error", (error) => end(`cannot be run: ${error.message}`));
    shell.on("exit", (code, signal) => end(`exited with ${signal ?? `status ${code}`}`));
    // Only a pending answer keeps the agent from exiting.
    shell.unref();
    for (const stream of shell.stdio) (stream as Socket | null)?.unref();
    return shell;
  }
}

/** Returns the shell's standard output. Node represents the pipes of a child process as sockets. */
function answersOf(shell: ChildProcess): Socket {
  return shell.stdout as Socket;
}
