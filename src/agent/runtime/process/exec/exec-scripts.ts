/**
 * Generates the shell scripts that run another command in a task. This module is pure.
 *
 *     enter (on the host) → nsenter → attend (in the task's namespaces) → run → the command
 *
 * `enter` verifies which process it enters, joins the task's cgroups and becomes `attend`, which stays outside of the task's PID namespace:
 * only its child is inside, in a session of its own. That child joins a cgroup below the task's, through which all processes of the command
 * can be killed, drops its privileges, and becomes the command. `attend` waits for the command and reports its exit status.
 *
 * File descriptors: 2 receives errors until the command has its own, 3 is for the reports, and later the script `run`, 4 is the task's
 * supervisor in /proc, 5 is the cgroup that is joined last, 6 is the command's own cgroup.
 */
import { quote, SETUP_PATH } from "../../../shell.js";
import { refuseSecondStart } from "../../../single-start.js";
import type { Account } from "../accounts.js";
import { type CommandFacts, commandLines, groupsOption } from "../launch-scripts.js";
import type { ProcessIdentity } from "../process-identity.js";

export interface ExecFacts extends CommandFacts {
  /** The task's folder. */
  readonly taskFolder: string;
  /** The command's own folder, below the task's. Its name is a single word for the shell. */
  readonly folder: string;
  readonly supervisor: ProcessIdentity;
  readonly joinFirst: readonly string[];
  readonly joinLast: readonly string[];
  /** The command's own cgroup, below one of the task's; absent where there are none. */
  readonly cgroup?: string | undefined;
  readonly account: Account;
  /** The capability bounding set, see rights.ts. */
  readonly boundingSet: string;
  readonly limitOptions: readonly string[];
  /** The device that the command has as its terminal; without one it has pipes. */
  readonly terminal?: string | undefined;
  /** Whether the command has a pipe to read from. */
  readonly hasInput: boolean;
}

/** The names of the FIFOs in the command's folder. */
export const REPORTS = "reports";
export const INPUT = "in";
export const OUTPUT = "out";
export const ERRORS = "err";
/** The names of the scripts in the command's folder, and of the log for their errors. */
export const ENTER = "enter";
export const ATTEND = "attend";
export const RUN = "run";
export const LOG = "log";

export function enterScript({ taskFolder, folder, supervisor, joinFirst, joinLast, cgroup }: ExecFacts): string {
  const namespaces = ["mount=mnt", "uts=uts", "ipc=ipc", "net=net", "pid=pid"].map((pair) => {
    const [option, file] = pair.split("=");
    return `--${option}=/proc/self/fd/4/ns/${file}`;
  });
  return [
    refuseSecondStart(`${taskFolder}/${folder}/${LOG}`),
    "set -e",
    "umask 077",
    `cd -- ${quote(taskFolder)}`,
    `exec 2>>${folder}/${LOG} 3<>${folder}/${REPORTS}`,
    "echo here >&3",
    // The open folder refers to this one process, even if another one gets its process id later.
    `exec 4</proc/${supervisor.pid}`,
    "read -r _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ start _ </proc/self/fd/4/stat",
    `if [ "$start" != ${supervisor.startTicks} ]; then echo "the task has ended" >&2; exit 1; fi`,
    "read -r adjustment </proc/self/oom_score_adj",
    'if [ "$adjustment" -lt 0 ]; then echo 0 >/proc/self/oom_score_adj; fi',
    ...joinFirst.map((file) => `echo 0 >${quote(file)}`),
    ...joinLast.map((file) => `exec 5>${quote(file)}`),
    // Without -p, so that the cgroup of a task that was removed meanwhile is not created again.
    ...(cgroup === undefined ? [] : [`mkdir ${quote(cgroup)}`, `exec 6>${quote(`${cgroup}/cgroup.procs`)}`]),
    `exec env -i PATH=${SETUP_PATH} nsenter --no-fork ${namespaces.join(" ")} --wd=/proc/self/fd/4/cwd -- \\`,
    `  /bin/sh ./${folder}/${ATTEND}`,
    "",
  ].join("\n");
}

export function attendScript(facts: ExecFacts): string {
  const { folder, account, boundingSet, limitOptions, joinLast, cgroup, terminal } = facts;
  const setpriv = [
    `setpriv --reuid ${account.uid} --regid ${account.gid} ${groupsOption(account)}`,
    `--pdeathsig clear --inh-caps=-all --ambient-caps=-all --bounding-set=${boundingSet}`,
  ].join(" ");
  const limits = limitOptions.length > 0 ? `prlimit ${limitOptions.join(" ")} ` : "";
  return [
    "exec 4<&-",
    "(",
    "  set -e",
    ...(joinLast.length > 0 ? ["  echo 0 >&5"] : []),
    ...(cgroup === undefined ? [] : ["  echo 0 >&6"]),
    "  exec 5>&- 6>&-",
    "  read -r self _ </proc/self/stat",
    ...streamLines(facts).map((line) => `  ${line}`),
    '  echo "started $$ $self" >&3',
    // The script is read through its file descriptor, because the command's user has no access to the folder.
    `  exec 3<${folder}/${RUN}`,
    `  exec setsid ${terminal === undefined ? "" : "--ctty "}${limits}${setpriv} -- /bin/sh /proc/self/fd/3`,
    ")",
    'echo "exit $?" >&3',
    "",
  ].join("\n");
}

/**
 * Returns the lines that open the command's input and outputs. Each FIFO is first opened for reading and writing, which never blocks,
 * because nothing may hold the other end any more.
 */
function streamLines({ folder, terminal, hasInput }: ExecFacts): readonly string[] {
  if (terminal !== undefined) return [`exec 0<>${terminal} 1>&0 2>&0`];
  const open = (fd: string, name: string) => `exec 7<>${folder}/${name} ${fd}${folder}/${name} 7>&-`;
  return [hasInput ? open("0<", INPUT) : "exec 0</dev/null", open("1>", OUTPUT), open("2>", ERRORS)];
}

/**
 * Returns the script that becomes the command. If it cannot, it reports the reason and ends as `docker exec` does: with status 126 when the
 * command cannot be run, 127 when it does not exist.
 */
export function execRunScript(facts: ExecFacts): string {
  const [program = ""] = facts.command;
  const word = quote(program);
  const refuse = (status: number, text: string) => `{ printf '%s\\n' ${quote(text)} >&2; exit ${status}; }`;
  const missing = refuse(127, `${program}: command not found`);
  const checks = program.includes("/")
    ? [
        `[ -e ${word} ] || ${missing}`,
        `{ [ -f ${word} ] && [ -x ${word} ]; } || ${refuse(126, `${program}: cannot be run`)}`,
      ]
    : [`command -v -- ${word} >/dev/null || ${missing}`];
  return [
    `[ -d ${quote(facts.dir)} ] || ${refuse(126, `${facts.dir}: no such folder`)}`,
    ...commandLines(facts, "3<&-", checks),
  ].join("\n");
}
