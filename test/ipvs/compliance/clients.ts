/** Clients that run in a test host. Errors are reported by code, so that tests can assert on them. */

import type { Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import type { Socket } from "node:net";
import { connectTcp, openUdpSocket } from "../../../netns/index.js";
import { anyAddress, nextSource, nextSourcePort } from "../../kernel/source-port.js";
import type { TestHost } from "./test-network.js";

/** The timeout is long enough for User-Mode Linux, which is twenty times slower than the machine. */
const ANSWER_TIMEOUT_MS = 20_000;

export interface Answer {
  /** Name of the server that answered. */
  readonly by: string;
  /** The client's address as the server saw it. */
  readonly saw: string;
}

/** Opens one connection and returns the server's greeting. @throws Error with `code` */
export async function ask(from: TestHost, address: string, port: number): Promise<Answer> {
  const conversation = await Conversation.open(from, address, port);
  conversation.close();
  return conversation.greeting;
}

/** The outcome of one connection: who answered, or the error's code. */
export async function outcome(from: TestHost, address: string, port: number): Promise<string> {
  try {
    return (await ask(from, address, port)).by;
  } catch (error) {
    return codeOf(error);
  }
}

/** How many of `count` connections, one after the other, each server answered. */
export async function spread(from: TestHost, address: string, port: number, count: number) {
  const counts: Record<string, number> = {};
  for (let index = 0; index < count; index++) {
    const by = await outcome(from, address, port);
    counts[by] = (counts[by] ?? 0) + 1;
  }
  return counts;
}

/** A TCP connection that stays open. */
export class Conversation {
  readonly #socket: Socket;
  #buffer = "";
  #error: unknown;
  greeting: Answer = { by: "", saw: "" };

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.setEncoding("utf8");
    socket.on("data", (text: string) => {
      this.#buffer += text;
      socket.emit("text");
    });
    socket.on("error", (error) => {
      this.#error = error;
    });
    socket.on("close", () => socket.emit("text"));
  }

  static async open(
    from: TestHost,
    address: string,
    port: number,
    sourceAddress = anyAddress(address),
  ): Promise<Conversation> {
    const source = { address: sourceAddress, port: nextSourcePort() };
    const socket = connectTcp(from.namespace, { address, port }, source);
    const conversation = new Conversation(socket);
    await within(once(socket, "connect"), `connection from ${from.name} to ${address}:${port}`, () => socket.destroy());
    conversation.greeting = parseAnswer(await conversation.#line());
    return conversation;
  }

  /** Sends a line and waits for the answer. @throws Error with `code` when the connection ends instead */
  async say(text: string): Promise<string> {
    this.#socket.write(`${text}\n`);
    return this.#line();
  }

  /** Waits for a line without sending anything. @throws as {@link say} */
  listen(): Promise<string> {
    return this.#line();
  }

  close(): void {
    this.#socket.destroy();
  }

  /** Closes the connection and waits until the server has done so too. No packet of it follows, as a repeated FIN can after {@link close}. */
  async end(): Promise<void> {
    await within(once(this.#socket.end(), "close"), "the end of a connection", () => this.#socket.destroy());
  }

  async #line(): Promise<string> {
    for (;;) {
      const end = this.#buffer.indexOf("\n");
      if (end >= 0) {
        const line = this.#buffer.slice(0, end);
        this.#buffer = this.#buffer.slice(end + 1);
        return line;
      }
      if (this.#error) throw this.#error;
      if (this.#socket.closed) throw Object.assign(new Error("the connection ended"), { code: "END" });
      await within(once(this.#socket, "text", { signal: undefined }), "a line", () => this.#socket.destroy());
    }
  }
}

/** A connected UDP socket, which also receives the errors that its peer causes. */
export class UdpCaller {
  private constructor(readonly socket: UdpSocket) {}

  static async open(from: TestHost, address: string, port: number): Promise<UdpCaller> {
    const socket = await openUdpSocket(from.namespace, nextSource(address));
    const connected = once(socket, "connect");
    socket.connect(port, address);
    await connected;
    return new UdpCaller(socket);
  }

  /** Sends one datagram and waits for the answer. @throws Error with `code` */
  async ask(text = "hello"): Promise<Answer> {
    const answer = once(this.socket, "message");
    this.socket.send(text);
    const [message] = (await within(answer, "a datagram", () => this.socket.close())) as [Buffer];
    return parseAnswer(message.toString());
  }

  async outcome(text?: string): Promise<string> {
    try {
      return (await this.ask(text)).by;
    } catch (error) {
      return codeOf(error);
    }
  }

  close(): void {
    this.socket.close();
  }
}

export function codeOf(error: unknown): string {
  return (error as { code?: string }).code ?? String(error);
}

function parseAnswer(line: string): Answer {
  const [by = "", saw = ""] = line.trim().split(" ");
  return { by, saw };
}

async function within<T>(work: Promise<T>, what: string, giveUp: () => void): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => {
      giveUp();
      reject(Object.assign(new Error(`${what}: nothing within ${ANSWER_TIMEOUT_MS} ms`), { code: "TIMEOUT" }));
    }, ANSWER_TIMEOUT_MS);
  });
  try {
    return await Promise.race([work, late]);
  } finally {
    clearTimeout(timer);
  }
}
