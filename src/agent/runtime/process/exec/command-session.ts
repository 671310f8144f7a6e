/** The session of a command in a running task. It lasts until the command has ended and its folder and cgroup are removed. */
import { rmSync } from "node:fs";
import type { Readable, Writable } from "node:stream";
import { type ExecSession, TaskError, type TerminalSize } from "../../contract.js";
import { LOST_SUPERVISOR_STATUS, parseSignal } from "../../exit-status.js";
import { findChild, signalProcess } from "../process-identity.js";
import { dissolveCgroup, emptyCgroups } from "../task-cgroup.js";
import type { CommandStreams } from "./command-streams.js";
import type { Reports, StartedCommand } from "./reports.js";

export interface SessionFacts {
  /** The name by which messages refer to the task, such as "web.1". */
  readonly label: string;
  /** The folder on the host that contains the scripts and FIFOs of this command alone. */
  readonly folder: string;
  readonly cgroup?: string | undefined;
  readonly command: StartedCommand;
  readonly streams: CommandStreams;
  readonly reports: Reports;
}

export class CommandSession implements ExecSession {
  readonly stdin: Writable;
  readonly stdout: Readable;
  readonly stderr: Readable;
  readonly exit: Promise<number>;
  readonly #facts: SessionFacts;

  constructor(facts: SessionFacts) {
    this.#facts = facts;
    const { stdin, stdout, stderr } = facts.streams;
    this.stdin = stdin;
    this.stdout = stdout;
    this.stderr = stderr;
    this.exit = this.#end();
  }

  async resize(size: TerminalSize): Promise<void> {
    this.#facts.streams.resize(size);
  }

  async signal(name: string): Promise<void> {
    const { label, command } = this.#facts;
    const signal = parseSignal(name);
    if (!signal) throw new TaskError(`${label}: no such signal: ${name}`, true);
    const process = findChild(command.attendant, command.pid);
    if (process) signalProcess(process, signal);
  }

  close(): void {
    const { streams, cgroup, label } = this.#facts;
    streams.close();
    // Processes that survive this are reported when the task itself is stopped.
    if (cgroup !== undefined) emptyCgroups([cgroup], label).catch(() => undefined);
    else void this.signal("SIGKILL");
  }

  async #end(): Promise<number> {
    const { streams, reports, cgroup, folder } = this.#facts;
    const status = (await reports.exit) ?? LOST_SUPERVISOR_STATUS;
    await streams.finish();
    reports.close();
    // Processes that the command left running continue as part of the task. What cannot be removed now is removed with the task.
    if (cgroup !== undefined) await dissolveCgroup(cgroup).catch(() => undefined);
    rmSync(folder, { recursive: true, force: true });
    return status;
  }
}
