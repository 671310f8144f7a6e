/** Runs tsctl as a person does, or its command lines within this process where a test needs many. */
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { ExecutionContext } from "ava";
import { type Outcome, runTsctl, withBriefWatch } from "../../scripts/fabric/tsctl.js";
import { Semaphore } from "../../src/agent/concurrency.js";
import type { Peer } from "./peer.js";

const MAIN = fileURLToPath(new URL("../../src/cli/main.js", import.meta.url));

export type { Outcome };

/** A running tsctl process. */
export interface Running {
  readonly pid: number;
  readonly outcome: Promise<Outcome>;
  /** Resolves once standard error contains the text. @throws when the process exits first */
  untilError(text: string): Promise<void>;
  /** Repeats `act` until standard output matches. @throws when the process exits first */
  untilOutput(act: () => Promise<void>, wanted: RegExp): Promise<void>;
  signal(signal: NodeJS.Signals): void;
}

export interface StartOptions {
  /** The user to run as. */
  readonly uid?: number;
  /** The standard input, empty by default. */
  readonly input?: string;
  readonly cwd?: string;
}

/** Starts tsctl with an environment of its own. */
export function start(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
  { uid, input, cwd }: StartOptions = {},
): Running {
  const child = spawn(process.execPath, [MAIN, ...withBriefWatch(args)], {
    env: { PATH: process.env.PATH, ...env },
    stdio: ["pipe", "pipe", "pipe"],
    cwd,
    ...(uid === undefined ? {} : { uid }),
  });
  // The process may exit without reading its input.
  child.stdin.on("error", () => undefined);
  child.stdin.end(input ?? "");
  let stdout = "";
  let stderr = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    stdout += text;
  });
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    stderr += text;
  });
  const outcome = new Promise<Outcome>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (status) => resolve({ status, stdout, stderr }));
  });
  return {
    pid: child.pid!,
    outcome,
    untilError: (text) =>
      new Promise((resolve, reject) => {
        const look = () => {
          if (stderr.includes(text)) resolve();
        };
        child.stderr.on("data", look);
        child.once("close", () => reject(new Error(`tsctl ended without "${text}": ${stderr}`)));
        look();
      }),
    async untilOutput(act, wanted) {
      while (!wanted.test(stdout)) {
        if (child.exitCode !== null) throw new Error(`tsctl ended without ${wanted}: ${stdout}${stderr}`);
        await act();
        await new Promise((resolve) => setTimeout(resolve, 50));
      }
    },
    signal: (signal) => void child.kill(signal),
  };
}

/** AVA begins all tests of a file together: dozens of commands at once would keep the peers from answering in time. */
const slots = new Semaphore(8);

/** Runs a command line of tsctl to its end against a peer. */
export function tsctl(peer: Peer | undefined, ...args: readonly string[]): Promise<Outcome> {
  return execute(args, peer ? { SWARM_SOCKET: peer.socket } : {});
}

/** Runs a command line of tsctl to its end, in this process: starting a program for each would take minutes over all tests. */
export function execute(args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<Outcome> {
  return slots.run(() => runTsctl({ args, env }));
}

/** Runs tsctl against a cluster, and checks its exit status. @returns both outputs */
export async function expectStatus(t: ExecutionContext, socket: string, args: string[], status = 0, env = {}) {
  const outcome = await execute(["-s", socket, ...args], env);
  t.is(outcome.status, status, `${args.join(" ")}: ${outcome.stderr}`);
  return outcome.stdout + outcome.stderr;
}

/** Presses Ctrl-C once the standard error contains a text. */
export async function interrupted(running: Running, text: string): Promise<Outcome> {
  await running.untilError(text);
  running.signal("SIGINT");
  return running.outcome;
}
