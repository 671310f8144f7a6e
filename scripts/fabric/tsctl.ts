/** Runs command lines of tsctl within this process, since starting a program for each of hundreds would take minutes. */
import { once } from "node:events";
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from "node:worker_threads";
import { runCommandLine } from "../../src/cli/command-line.js";
import { withoutSecrets } from "../../src/cli/terminal.js";
import { BUILD } from "../../src/host/installation.js";

export interface Outcome {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface Request {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The width that tables have to fit, as on a screen. */
  readonly columns?: number;
  /** Whether the command takes its standard output for a screen. */
  readonly isOutputScreen?: boolean;
}

/**
 * Lets `stack deploy` watch its new tasks for one second instead of 15, unless the command line names a time. The
 * simulations of test/simulation-deployments/releases test the whole watch, in virtual time.
 */
export function withBriefWatch(args: readonly string[]): readonly string[] {
  const at = args.findIndex((word, index) => word === "deploy" && args[index - 1] === "stack");
  if (at < 0 || args.some((word) => word.startsWith("--verify"))) return args;
  return args.toSpliced(at + 1, 0, "--verify=1s");
}

/** Runs a command line in this thread, without a terminal and with an empty standard input. */
export async function runTsctl({ args, env, columns, isOutputScreen = false }: Request): Promise<Outcome> {
  const output: Uint8Array[] = [];
  const error: Uint8Array[] = [];
  const status = await runCommandLine(withBriefWatch(args), {
    write: (text) => void output.push(Buffer.from(text)),
    writeError: (text) => void error.push(Buffer.from(withoutSecrets(text))),
    pass: async (bytes, to) => void (to === "output" ? output : error).push(Buffer.from(bytes)),
    isScreen: false,
    hasColour: false,
    isOutputScreen,
    columns: () => 80,
    outputColumns: () => columns,
    rows: () => 24,
    readSecret: async () => "",
    input: { isTerminal: false, bytes: async function* () {}, raw: () => () => {} },
    onResize: () => () => {},
    env,
    now: Date.now,
    onInterrupt: () => () => {},
  });
  return { status, stdout: Buffer.concat(output).toString(), stderr: Buffer.concat(error).toString() };
}

/** A request to the worker thread, which sends the result through the port. */
export interface Question {
  readonly request: Request;
  readonly port: MessagePort;
  /** Becomes 1 when the result was sent, for callers that block. */
  readonly answered: Int32Array;
}

const LIMIT_MS = 5 * 60_000;
let thread: Worker | undefined;

function askThread(request: Request): Omit<Question, "request"> {
  thread ??= new Worker(`${BUILD}/scripts/fabric/tsctl-thread.js`);
  thread.unref();
  const { port1, port2 } = new MessageChannel();
  const answered = new Int32Array(new SharedArrayBuffer(4));
  thread.postMessage({ request, port: port2, answered } satisfies Question, [port2]);
  return { port: port1, answered };
}

/** Runs a command line in the worker thread, and blocks this thread until it has ended. */
export function tsctlNow(request: Request): Outcome {
  const { port, answered } = askThread(request);
  if (Atomics.wait(answered, 0, 0, LIMIT_MS) === "timed-out") {
    throw new Error(`tsctl ${request.args.join(" ")}: no end within ${LIMIT_MS / 60_000} minutes`);
  }
  const { message } = receiveMessageOnPort(port) as { readonly message: Outcome };
  port.close();
  return message;
}

/** Runs a command line in the worker thread without blocking this one. */
export async function tsctlMeanwhile(request: Request): Promise<Outcome> {
  const { port } = askThread(request);
  const [outcome] = (await once(port, "message")) as [Outcome];
  port.close();
  return outcome;
}
