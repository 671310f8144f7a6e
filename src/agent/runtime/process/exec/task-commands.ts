/** Runs further commands in a running task, as the task's own user or another one, with no more privileges than the task has. */
import { randomBytes } from "node:crypto";
import { chownSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { type ExecSession, type ExecSpec, TaskError } from "../../contract.js";
import type { CgroupPlan } from "../cgroup-plan.js";
import { parseEnvironment, taskEnvironment } from "../environment.js";
import type { ForkServer } from "../fork-server.js";
import { readAccount } from "../host-check.js";
import type { ProcessTask } from "../process-task.js";
import type { Supervision } from "../supervision.js";
import { dissolveCgroup, emptyCgroups, innerCgroups } from "../task-cgroup.js";
import { CommandSession } from "./command-session.js";
import { type CommandStreams, openPipes, openTerminal } from "./command-streams.js";
import {
  ATTEND,
  attendScript,
  ENTER,
  type ExecFacts,
  enterScript,
  execRunScript,
  LOG,
  REPORTS,
  RUN,
} from "./exec-scripts.js";
import { Reports } from "./reports.js";

/** The prefix of the names of a command's folder and cgroup, both below the task's. */
const PREFIX = "exec-";
/** The timeout for starting a command. This runs some shells and programs of util-linux, which take time on a busy host. */
const START_DEADLINE_MS = 15_000;

export interface TaskCommandsDependencies {
  readonly task: ProcessTask;
  readonly supervision: Supervision;
  readonly cgroups: CgroupPlan;
  readonly starter: ForkServer;
  /** Whether the agent runs in a sandbox. */
  readonly isConfined: boolean;
}

export class TaskCommands {
  readonly #deps: TaskCommandsDependencies;
  /** The names of the commands that this agent process has started. */
  readonly #own = new Set<string>();
  #orphanCleanup: Promise<void> | undefined;

  constructor(dependencies: TaskCommandsDependencies) {
    this.#deps = dependencies;
  }

  /** Starts a command in the task. @throws TaskError when the task is not running, or the command needs something that does not exist */
  async start(spec: ExecSpec): Promise<ExecSession> {
    const { supervision, task, cgroups } = this.#deps;
    const name = PREFIX + randomBytes(6).toString("hex");
    const cgroup = cgroups.killable && join(cgroups.killable, name);
    const facts = this.#facts(spec, name, cgroup);
    const folder = supervision.files.path(name);
    let streams: CommandStreams | undefined;
    let reports: Reports | undefined;
    this.#own.add(name);
    try {
      mkdirSync(folder, { mode: 0o700 });
      const { uid } = facts.account;
      streams = spec.terminal ? openTerminal(spec.terminal, uid) : openPipes(folder, uid);
      reports = new Reports(join(folder, REPORTS));
      const command = await this.#launch({ ...facts, terminal: streams.terminal }, folder, reports);
      streams.taken();
      const session = new CommandSession({ label: task.label, folder, cgroup, command, streams, reports });
      void session.exit.finally(() => this.#own.delete(name));
      return session;
    } catch (error) {
      streams?.close();
      reports?.close();
      await this.#remove(name, cgroup);
      this.#own.delete(name);
      throw error;
    }
  }

  /**
   * Ends the commands that an earlier agent process started, because their clients are disconnected. Processes that survive this are
   * reported when the task is stopped.
   */
  endOthers(): Promise<void> {
    this.#orphanCleanup ??= this.#killOrphans().catch(() => undefined);
    return this.#orphanCleanup;
  }

  async #killOrphans(): Promise<void> {
    const { supervision, cgroups } = this.#deps;
    const groups = new Map(
      (cgroups.killable === undefined ? [] : innerCgroups(cgroups.killable)).map((path) => [basename(path), path]),
    );
    const names = new Set([...groups.keys(), ...readdirSync(supervision.files.folder)]);
    const others = [...names].filter((name) => name.startsWith(PREFIX) && !this.#own.has(name));
    await Promise.all(others.map((name) => this.#remove(name, groups.get(name))));
  }

  #facts(spec: ExecSpec, folder: string, cgroup: string | undefined): ExecFacts {
    const { task, supervision, cgroups } = this.#deps;
    const { files } = supervision;
    const fail = (reason: string): never => {
      throw new TaskError(`${task.label}: ${reason}`, true);
    };
    const supervisor = supervision.runningSupervisor() ?? fail("the task is not running");
    if (spec.command.length === 0) fail("no command specified");
    for (const text of [...spec.command, spec.dir, spec.user]) {
      if (text.includes("\0"))
        fail("the command, working directory or user contains a NUL character; remove that character");
    }
    if (spec.dir !== "" && !spec.dir.startsWith("/")) fail(`the working directory ${spec.dir} is not an absolute path`);
    const account = readAccount(spec.user || task.user, spec.user ? [] : task.groups, fail);
    return {
      taskFolder: files.folder,
      folder,
      supervisor,
      joinFirst: cgroups.joinFirst,
      joinLast: cgroups.joinLast,
      cgroup,
      account,
      boundingSet: task.boundingSet,
      limitOptions: task.limitOptions,
      hasInput: spec.stdin,
      env: new Map([
        ...taskEnvironment(task.env, files.hostname(), account.home),
        ...(spec.terminal && !task.env.has("TERM") ? [["TERM", "xterm"] as const] : []),
        ...files.secretValues(),
        ...parseEnvironment(spec.env, fail),
      ]),
      dir: spec.dir || task.dir,
      command: spec.command,
    };
  }

  async #launch(facts: ExecFacts, folder: string, reports: Reports) {
    const { starter, isConfined, task, supervision } = this.#deps;
    const write = (name: string, text: string) => writeFileSync(join(folder, name), text, { mode: 0o600 });
    write(ENTER, enterScript(facts));
    write(ATTEND, attendScript(facts));
    write(RUN, execRunScript(facts));
    chownSync(join(folder, RUN), facts.account.uid, facts.account.gid);
    await starter.leave(join(folder, ENTER), isConfined);
    const command = await reports.startedWithin(START_DEADLINE_MS);
    if (command === "late") throw new TaskError(`${task.label}: timed out starting the command`, false);
    if (command) return command;
    const why = supervision.files.firstLines(`${facts.folder}/${LOG}`) || "the task has ended";
    throw new TaskError(`${task.label}: the command cannot be started: ${why}`, false);
  }

  async #remove(name: string, cgroup: string | undefined): Promise<void> {
    const { task, supervision } = this.#deps;
    if (cgroup !== undefined) {
      await emptyCgroups([cgroup], task.label);
      await dissolveCgroup(cgroup);
    }
    rmSync(supervision.files.path(name), { recursive: true, force: true });
  }
}
