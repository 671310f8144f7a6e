/** Runs a shell command on a host in a real terminal of 80 columns, and follows what that terminal shows. */
import { once } from "node:events";
import { stripVTControlCharacters } from "node:util";
import type { Cluster } from "./cluster.js";
import { CONTROL } from "./cluster.js";

export const COLUMNS = 80;
const ROWS = 40;

/** The lines of the terminal at one moment. They are not wrapped, so that a line that is too long can be found. */
export interface Frame {
  /** The time since the command has started. */
  readonly atMs: number;
  readonly lines: readonly string[];
}

export interface Session {
  readonly status: number;
  readonly frames: readonly Frame[];
  /** What the terminal shows in the end. */
  readonly lines: readonly string[];
}

/** @param command a line for the shell, in which `tsctl` calls the manager of the host */
export async function typeInTerminal(
  cluster: Cluster,
  host: string,
  folder: string,
  command: string,
): Promise<Session> {
  const shell = `stty cols ${COLUMNS} rows ${ROWS}; tsctl() { "$NODE" "$TSCTL" "$@"; }; ${command}`;
  const variables = { TERM: "xterm", SHELL: "/bin/sh", HOME: folder, NODE: process.execPath, TSCTL: CONTROL };
  const settings = Object.entries({ ...variables, TSWARM_HOST: cluster.socketOf(host) }).map((pair) => pair.join("="));
  const beganMs = Date.now();
  const child = cluster.spawn(host, ["env", "-C", folder, ...settings, "script", "-qec", shell, "/dev/null"]);
  const frames: Frame[] = [];
  let printed = "";
  child.stdout!.setEncoding("utf8").on("data", (text: string) => {
    printed += text;
    frames.push({ atMs: Date.now() - beganMs, lines: shownLines(printed) });
  });
  const [status] = (await once(child, "close")) as [number];
  return { status, frames, lines: shownLines(printed) };
}

/** Applies the controls that tsctl redraws its progress with: cursor up, and erase the line. Colours are dropped. */
function shownLines(printed: string): readonly string[] {
  const lines = [""];
  let row = 0;
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is interpreted
  for (const [text, count, control] of printed.matchAll(/\x1b\[(\d*)([AK])|\r*\n|\r|\x1b?[^\x1b\r\n]+/g)) {
    if (control === "A") row = Math.max(0, row - Number(count || 1));
    else if (control === "K" || text === "\r") lines[row] = "";
    else if (text.endsWith("\n")) lines[++row] ??= "";
    else lines[row] += stripVTControlCharacters(text);
  }
  return lines.slice(0, lines.findLastIndex((line) => line !== "") + 1);
}
