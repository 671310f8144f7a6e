/** Runs the real tsctl in this process. Only the channel below its connection is replaced. */
import { join } from "node:path";
import type { Terminal } from "../../src/cli/terminal.js";
import type { Channel, Exchange } from "../../src/client/rpc/channel.js";
import { BUILD } from "../../src/host/installation.js";
import { StatusError, unavailable } from "../../src/rpc/status-error.js";

/** Yields the responses to a call. @throws StatusError */
export type Wire = (path: string, ...requests: Buffer[]) => AsyncGenerator<Buffer>;
/** @param interrupts collects what the command wants to be called at Ctrl-C */
export type Tsctl = (
  socket: string,
  words: readonly string[],
  print: (text: string) => void,
  interrupts?: Set<() => void>,
) => Promise<number>;

/** What answers at each socket. */
export const WIRES = new Map<string, Wire>();

/** Reading a module during a story would take real time. */
const LAZY_MODULES = [
  "cli/program",
  "cli/service/find-image",
  "cli/mistake-advice",
  "cli/several-reasons",
  "operations/image/declared-volumes",
];

export async function loadTsctl(): Promise<Tsctl> {
  const load = (name: string) => import(join(BUILD, "src", `${name}.js`));
  for (const name of LAZY_MODULES) await load(name);
  const { runCommandLine } = await load("cli/command-line");
  const { CallFailure } = await load("client/rpc/errors");
  async function* answers(where: string, path: string, requests: readonly Uint8Array[]): AsyncGenerator<Buffer> {
    try {
      const wire = WIRES.get(where);
      if (!wire) throw unavailable("this machine is no node");
      yield* wire(path, ...requests.map((one) => Buffer.from(one)));
    } catch (error) {
      throw error instanceof StatusError ? new CallFailure(error.code, error.message) : error;
    }
  }
  function stream(this: Channel, path: string, request: Buffer): AsyncGenerator<Buffer> {
    return answers(this.where, path, [request]);
  }
  /** The requests leave when the first response is awaited, which is enough for an upload. */
  async function exchange(this: Channel, path: string): Promise<Exchange> {
    const requests: Uint8Array[] = [];
    const send = async (request: Uint8Array): Promise<void> => void requests.push(request);
    return { messages: answers(this.where, path, requests), send, isBlocked: false, close: () => {} };
  }
  async function call(this: Channel, path: string, request: Buffer): Promise<unknown> {
    for await (const message of stream.call(this, path, request)) return { message, trailers: {} };
    throw new Error(`${path} has no response`);
  }
  Object.assign((await load("client/rpc/channel")).Channel.prototype, { call, stream, exchange });
  return (socket, words, print, interrupts = new Set()) => {
    const terminal: Partial<Terminal> = {
      write: print,
      writeError: print,
      env: { TSWARM_HOST: socket, DOCKER_HOST: "none", HOME: socket },
      input: { isTerminal: false } as Terminal["input"],
      now: Date.now,
      columns: () => 120,
      rows: () => 40,
      outputColumns: () => undefined,
      onInterrupt(handler) {
        interrupts.add(handler);
        return () => void interrupts.delete(handler);
      },
    };
    return runCommandLine(words, terminal);
  };
}
