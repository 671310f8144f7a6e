/**
 * Finds the reason of a failure in the words of nodes, engines and shells. Nodes of all releases use these words, so
 * they must not change. The groups of each pattern are its free text: see own-words.ts. This module is pure.
 */
import { PHRASE } from "./sentences.js";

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

const NO_ENGINE = String.raw`the Docker Engine at (\S+) does not (?:run|answer): `;

/** The reason of a task whose process has ended unseen by its engine. It begins as {@link NO_ENGINE} requires. */
export function unknownExitText(socketPath: string): string {
  return `the Docker Engine at ${socketPath} does not answer: the process has ended, and its exit status is unknown`;
}

/** The first match counts. */
export const REASONS = [
  // These words follow the exit status or the task's name. What a program has written never stands there.
  [
    "outside",
    new RegExp(
      String.raw`^(?:task: non-zero exit \(\d+\)|(\S+)): (?:(?:${Object.values(OUTSIDE_ENDS).join("|")})$|${NO_ENGINE})`,
    ),
  ],
  // Docker's nodes end an unhealthy task with these words.
  ["unhealthy", /unhealthy container$/],
  ["probably-out-of-memory", new RegExp(`probably ${PHRASE.outOfMemory}`)],
  ["out-of-memory", new RegExp(PHRASE.outOfMemory)],
  ["rival-container", new RegExp(PHRASE.rivalContainer)],
  ["missing-volume", new RegExp(String.raw`\bvolume (?<volume>\S+) ${PHRASE.volumeMissing}`)],
  ["pull-never", new RegExp(PHRASE.pullNever)],
  ["push-again", new RegExp(PHRASE.pushAgain)],
  // A registry also denies access to an image that does not exist.
  ["missing-image", new RegExp(PHRASE.checkImageName)],
  ["registry-login", new RegExp(PHRASE.pullDenied)],
  ["missing-image", new RegExp(`${PHRASE.pullFailed}|No such image`)],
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
  /status 127: (.*?)'?(?<program>[^\s:']+)'?: No such file/,
  /exited with status 127$/,
];

export const WRITE_ERROR = /no space left on device|read-only file system/i;

/** A health check lacks a shell also when its whole command line is taken for the name of a program. */
export type Reason = (typeof REASONS)[number][0] | "missing-program" | "missing-shell";

export interface KnownReason {
  readonly reason?: Reason;
  /** The volume or the program that is missing, if its name is known. */
  readonly missing?: string;
}

/** @param text an error without a program's output */
export function readReason(text: string): KnownReason {
  for (const [reason, pattern] of REASONS) {
    const found = pattern.exec(text);
    if (found) return { reason, missing: found.groups?.volume };
  }
  return {};
}

/** @param err the error of a health check, with its output */
export function readCheckReason(err: string): KnownReason {
  const [found] = MISSING_PROGRAM.map((pattern) => pattern.exec(err)).filter((match) => match !== null);
  if (!found) return {};
  const missing = found.groups?.program;
  return { reason: missing === "/bin/sh" || missing?.includes(" ") ? "missing-shell" : "missing-program", missing };
}
