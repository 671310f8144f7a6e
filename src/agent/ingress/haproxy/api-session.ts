/** A connection to the run-time API of HAProxy's master or worker, in its interactive mode. */

import { once } from "node:events";
import { closeSync, constants, fstatSync, openSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { oneLine } from "../../../log/one-line.js";
import type { Command } from "./commands.js";
import { HaproxyError } from "./haproxy-error.js";

const O_PATH = 0o10000000;
const REPLY_LIMIT_MS = 20_000;
const MAX_REPLY_BYTES = 64 << 20;
/** The worker's prompt is "> ", the master's such as "master> " or "master[ReloadFailed]> ". */
const PROMPT = /(?:^|\n)(?:master[^\s>]*)?> $/;
const MAX_PROMPT_LENGTH = 40;

/** HAProxy has answered, but not with success. */
export class CommandRefused extends HaproxyError {
  constructor(
    line: string,
    readonly reply: string,
  ) {
    super(`HAProxy refuses "${oneLine(line)}": ${reply}`);
  }
}

export class ApiSession {
  readonly #socket: Socket;
  readonly #chunks: AsyncIterator<string>;

  private constructor(socket: Socket) {
    this.#socket = socket.setEncoding("latin1");
    this.#chunks = socket[Symbol.asyncIterator]();
  }

  /** Runs the work with a connection of its own. @throws HaproxyError */
  static async with<Result>(path: string, work: (session: ApiSession) => Promise<Result>): Promise<Result> {
    const session = new ApiSession(await connectTo(path));
    try {
      await session.ask("prompt");
      return await work(session);
    } finally {
      session.#socket.destroy();
    }
  }

  /** Sends a command, and returns its reply. One command is under way at a time. @throws HaproxyError */
  async ask(line: string, payload?: string): Promise<string> {
    const timeout = () => this.#socket.destroy(new Error(`no reply within ${REPLY_LIMIT_MS / 1000} s`));
    const timer = setTimeout(timeout, REPLY_LIMIT_MS);
    try {
      this.#socket.write(payload === undefined ? `${line}\n` : `${line} <<\n${payload}\n`, "latin1");
      // Each line of a payload is answered with the prompt "+ ".
      return (await this.#reply()).replace(/^(?:\+ )+/, "").trim();
    } catch (error) {
      throw new HaproxyError(`HAProxy does not answer "${oneLine(line)}": ${(error as Error).message}`);
    } finally {
      clearTimeout(timer);
    }
  }

  /** @throws CommandRefused, HaproxyError */
  async run({ line, payload, success }: Command): Promise<void> {
    const reply = await this.ask(line, payload);
    if (!success.test(reply)) throw new CommandRefused(line, oneLine(reply));
  }

  async #reply(): Promise<string> {
    let reply = "";
    let tail = "";
    for (;;) {
      const chunk = await this.#chunks.next();
      if (chunk.done) throw new Error("it closed the connection");
      reply += chunk.value;
      if (reply.length > MAX_REPLY_BYTES) throw new Error("its reply has no end");
      tail = (tail + chunk.value).slice(-MAX_PROMPT_LENGTH);
      const prompt = PROMPT.exec(tail)?.[0];
      if (prompt !== undefined) return reply.slice(0, -prompt.length);
    }
  }
}

/** The socket's folder is HAProxy's, and the agent is root: it must not be led to another program's socket by a link. */
async function connectTo(path: string): Promise<Socket> {
  let fd: number | undefined;
  try {
    fd = openSync(path, O_PATH | constants.O_NOFOLLOW);
    if (!fstatSync(fd).isSocket()) throw new Error("not a socket");
    const socket = connect(`/proc/self/fd/${fd}`);
    await once(socket, "connect");
    return socket;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new HaproxyError(`HAProxy does not answer at ${path}: ${code ?? message}`);
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}
