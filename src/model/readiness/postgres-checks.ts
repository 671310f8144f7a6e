/**
 * Keeps a container's health check from crashing a PostgreSQL that is process 1. At a timeout the engine kills only the check's first process. PostgreSQL
 * adopts the others, and takes one that ends by a signal or with a status above 1 for a crashed server process. The module is pure.
 */
import type { ContainerSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { quote } from "../text/shell-quote.js";

type Container = Pick<ContainerSpec, "image" | "command" | "args" | "init">;

/** Matches the words by which an image, a command or a check suggests PostgreSQL. */
const HINT = /postgres|postmaster|postgis|timescale|pgvect|pgautoupgrade|pg_isready|psql/;
/** Matches the images whose own command is the server. */
const SERVER_IMAGE = /(^|\/)(postgres|postgresql|postgis|timescaledb|pgvector)(:[^/]*|@.*)?$/;
const SERVER = /(^|\/)(postgres|postmaster)$/;
const SHELL = /(^|\/)(sh|ash|dash|bash)$/;
/** Matches the programs that start no other one, or that one takes the place of. */
const CHILDLESS = /(^|\/)(pg_isready|psql|true|test|gosu|su-exec|curl|wget|nc)$/;

/** Whether process 1 may be PostgreSQL. A wrong guess does no harm, since a guarded check has the same result. */
export function mayNeedGuard({ image, command, args, init }: Container, test: readonly string[]): boolean {
  return !init && [image, ...command, ...args, ...test].some((text) => HINT.test(text));
}

/**
 * Returns a check that runs its shell line below a subshell. That one is all that process 1 can adopt, and it always exits with status 0: it passes the
 * line's status on through a pipe. @returns undefined for a check that is no shell line
 */
export function guardedTest(test: readonly string[]): readonly string[] | undefined {
  const [kind, shell = "", flag = ""] = test;
  if (kind === "CMD-SHELL" && test.length === 2) return [kind, guardedLine(`eval ${quote(shell)}`)];
  if (kind !== "CMD" || !SHELL.test(shell) || flag === "") return undefined;
  return [kind, shell, "-c", guardedLine('"$@"'), "check", ...test.slice(1)];
}

/** Returns the warning for a container that is PostgreSQL, and whose check cannot be guarded. */
export function unguardedCheckWarning(container: ContainerSpec | undefined): string | undefined {
  const test = container?.healthcheck?.test ?? [];
  const [kind, program] = test;
  if (!container || container.init || kind !== "CMD" || program === undefined) return undefined;
  if (!isServer(container) || guardedTest(test) || CHILDLESS.test(program)) return undefined;
  return `PostgreSQL may drop all sessions when the health check ${program} times out and leaves a child process behind; to prevent that, set "init: true" (--init), or use CMD-SHELL`;
}

function guardedLine(command: string): string {
  const traps = "trap : PIPE; trap 'echo $? 2>/dev/null || :; exit 0' EXIT";
  // bash drops the option -e of an image's SHELL in a command substitution.
  const subshell = `${traps}; case $options in *e*) set -e;; esac; (${command}) >&3 3>&-`;
  return `options=$-; { code=$(${subshell}); } 3>&1; exit "\${code:-1}"`;
}

function isServer({ image, command, args }: Container): boolean {
  const [program = "-"] = [...command, ...args];
  return SERVER.test(program) || (command.length === 0 && program.startsWith("-") && SERVER_IMAGE.test(image));
}
