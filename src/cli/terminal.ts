import type { WriteStream } from "node:tty";
import { readSecret } from "./secret-input.js";
import { type StandardInput, standardInput } from "./standard-input.js";

/** Provides a command's output, and its view of the environment. It is injected, so that commands can be tested. */
export interface Terminal {
  /** Writes text unchanged to standard output. */
  write(text: string): void;
  /** Writes text to standard error: progress, hints and errors. Tokens and keys in it are removed. */
  writeError(text: string): void;
  /** Writes the bytes of another program unchanged. Resolves when more can be written. */
  pass(bytes: Uint8Array, to: "output" | "error"): Promise<void>;
  /** Whether standard error is a screen, where progress may redraw its lines. */
  readonly isScreen: boolean;
  /** Whether standard output is a screen that shows colours. */
  readonly hasColour: boolean;
  /** Returns the width of the screen in cells. */
  columns(): number;
  /** Returns the width of standard output in cells; undefined when it is not a screen, or reports no width. */
  outputColumns(): number | undefined;
  /** Returns the height of the screen in lines. */
  rows(): number;
  /**
   * Reads one line that others must not see: typed without echo after the prompt, or read from standard input when that is not a terminal.
   * @throws CommandError when it is interrupted
   */
  readSecret(prompt: string): Promise<string>;
  readonly input: StandardInput;
  /** Whether standard output is a screen. */
  readonly isOutputScreen: boolean;
  /** Calls the listener whenever the size of the screen changes. @returns a function that stops that */
  onResize(listener: () => void): () => void;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Returns the present time in milliseconds since 1970. */
  now(): number;
  /** Calls the listener at each Ctrl-C, instead of ending the process. @returns a function that restores the default */
  onInterrupt(listener: () => void): () => void;
  /** Does the same for SIGTERM, which a pipeline sends to cancel a job. */
  onTerminate?(listener: () => void): () => void;
  /** Lets the command go on without output when its terminal or its reader disappears, as when an SSH connection is lost. */
  outlastHangUp?(): void;
}

/** The size that is assumed when no terminal reports one: the conventional 80 by 24. */
const FALLBACK_COLUMNS = 80;
const FALLBACK_ROWS = 24;

/** Returns the width of standard error in cells; undefined when it is not a screen. */
export function errorColumns(terminal: Pick<Terminal, "isScreen" | "columns">): number | undefined {
  return terminal.isScreen ? terminal.columns() : undefined;
}

/** Returns the terminal of this process. */
export function processTerminal(): Terminal {
  const output: Partial<WriteStream> = process.stdout;
  const error: Partial<WriteStream> = process.stderr;
  return {
    write: (text) => void process.stdout.write(text),
    writeError: (text) => void process.stderr.write(withoutSecrets(text)),
    pass: (bytes, to) => pass(to === "output" ? process.stdout : process.stderr, bytes),
    isScreen: error.isTTY === true && process.env.TERM !== "dumb",
    hasColour: output.isTTY === true && process.env.TERM !== "dumb" && !process.env.NO_COLOR,
    // A pseudo-terminal whose size nobody has set, as in many pipelines, reports 0.
    columns: () => error.columns || output.columns || FALLBACK_COLUMNS,
    outputColumns: () => output.columns || undefined,
    rows: () => error.rows || output.rows || FALLBACK_ROWS,
    readSecret: (prompt) => readSecret(process.stdin, process.stderr, prompt),
    input: standardInput(() => process.stdin),
    isOutputScreen: output.isTTY === true,
    onResize(listener) {
      // Node updates the size of standard error after that of standard output.
      const resized = () => void setImmediate(listener);
      process.stdout.on("resize", resized);
      return () => void process.stdout.off("resize", resized);
    },
    env: outerEnvironment(process.env),
    now: Date.now,
    onInterrupt(listener) {
      process.on("SIGINT", listener);
      return () => void process.off("SIGINT", listener);
    },
    onTerminate(listener) {
      process.on("SIGTERM", listener);
      return () => void process.off("SIGTERM", listener);
    },
    outlastHangUp() {
      process.on("SIGHUP", () => {});
      for (const stream of [process.stdout, process.stderr]) stream.removeAllListeners("error").on("error", () => {});
    },
  };
}

/** Returns the environment in which the command was typed: the installed program's launcher sets NODE_OPTIONS aside, which Node itself would use. */
function outerEnvironment(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const { TSWARM_OUTER_NODE_OPTIONS: nodeOptions, ...rest } = env;
  return nodeOptions === undefined ? env : { ...rest, NODE_OPTIONS: nodeOptions };
}

async function pass(stream: NodeJS.WriteStream, bytes: Uint8Array): Promise<void> {
  if (!stream.write(bytes)) await new Promise<void>((resolve) => stream.once("drain", resolve));
}

/** Matches join tokens, unlock keys and dashboard tokens, also those with a typing error in them. */
const SECRETS = /\b(SWMTKN|SWMKEY|SWMDSH)-[A-Za-z0-9+/=-]+/gi;
/** On a screen, a message may have been wrapped at any of these spaces. */
const PRIVATE_KEYS = /(-----BEGIN\s[A-Z\s]*PRIVATE\s+KEY-----)[\sA-Za-z0-9+/=\\]+(?=-----END)/g;

/** Removes secrets from a text for errors and progress, so that a secret typed in a wrong place is not repeated. */
export function withoutSecrets(text: string): string {
  return text.replace(SECRETS, "$1-…").replace(PRIVATE_KEYS, "$1…");
}
