/**
 * The reasons of a task's failure on which managers and clients act, and how to find them in the words of engines,
 * shells and the kernel. The groups of each pattern are its free text: see own-words.ts. This module is pure.
 */

export type Reason =
  /** Something has happened to the task's container, its engine or its host. */
  | "outside"
  /** Only on Docker's nodes, which have no kind of failure for it. */
  | "unhealthy"
  | `${"probably-" | ""}out-of-memory`
  | "rival-container"
  | "pull-never"
  | "push-again"
  | "registry-login"
  | "unexecutable-command"
  /** A health check lacks a shell also when its whole command line is taken for the name of a program. */
  | `missing-${"volume" | "image" | "command" | "program" | "shell"}`;

export interface KnownReason {
  readonly reason?: Reason;
  /** The volume or the program that is missing, if its name is known. */
  readonly missing?: string;
}

/** How a node says that a task was ended from outside, and not by its program. */
export const OUTSIDE_ENDS = {
  containerStopped: "somebody stopped its container",
  containerRemoved: "its container is gone: somebody removed it",
  unitStopped: "somebody stopped its unit",
  processGone: "this node has no trace of the task's process",
  engineStopped: "the Docker Engine stopped and ended its containers: its setting live-restore keeps them",
  hostRestarted: "its host was restarted",
  hostShuttingDown: "its host is shutting down",
} as const;

/** Rewords those of the {@link OUTSIDE_ENDS} that are easy to misread, for logs and events. A status keeps its words. */
export function withPlainEnds(text: string): string {
  return text
    .replace(OUTSIDE_ENDS.processGone, "its process no longer exists")
    .replace(
      OUTSIDE_ENDS.engineStopped,
      "the Docker Engine stopped, which ended the container; to keep containers running next time, enable live-restore in daemon.json",
    );
}

/** Explains the end of a task whose process has ended unseen by its engine. */
export function unknownExitText(socketPath: string): string {
  return `the Docker Engine at ${socketPath} does not answer: the process has ended, and its exit status is unknown`;
}

/** What engines and runc say. The first match counts. */
export const ENGINE_REASONS = [
  ["out-of-memory", /out of memory/],
  ["missing-image", /No such image/],
  ["missing-command", /\bexec: "(.*)": (.*)(?:executable file not found|no such file or directory)/],
  ["unexecutable-command", /\bexec: "(.*)": /],
] as const;

/**
 * How runc, crun and shells name a program that does not exist. The exit status does not tell, since most checks end in
 * `|| exit 1`. The name of the shell may have been hidden.
 */
export const MISSING_PROGRAM: readonly RegExp[] = [
  /exec: "(?<program>[^"]+)": (?:executable file not found|stat (.*)no such file)/,
  /executable file `(?<program>[^`]+)` not found/,
  /(?:(?<=sh|\(hidden\))|exec|(?::|line) \d{1,3}): (?<program>[^\s:]+): (?:command )?not found/,
];
/** Names the program only in the output of a check that has ended with status 127. */
export const NO_SUCH_FILE = /'?(?<program>[^\s:']+)'?: No such file/;

export const WRITE_ERROR = /no space left on device|read-only file system/i;

/** @param isNotFound whether the health check has ended with status 127 */
export function checkReason(output: string | undefined, isNotFound = false): KnownReason {
  if (output === undefined) return { reason: isNotFound ? "missing-program" : undefined, missing: undefined };
  const patterns = isNotFound ? [...MISSING_PROGRAM, NO_SUCH_FILE] : MISSING_PROGRAM;
  const missing = patterns.map((pattern) => pattern.exec(output)?.groups?.program).find(Boolean);
  const reason = missing === "/bin/sh" || missing?.includes(" ") ? "missing-shell" : "missing-program";
  return { reason: missing ? reason : undefined, missing };
}
