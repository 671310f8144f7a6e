/** Clients of a proxy on loopback. They check no certificate, but tell which they were given. */
import { once } from "node:events";
import { type IncomingMessage, request as plainRequest } from "node:http";
import { type ClientHttp2Session, connect as connectHttp2, type OutgoingHttpHeaders } from "node:http2";
import { type RequestOptions, request as tlsRequest } from "node:https";
import type { Socket } from "node:net";
import { text } from "node:stream/consumers";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import type { RunningHaproxy } from "./running-haproxy.js";
import type { Seen } from "./tasks.js";

export interface Reply {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly body: string;
}

export type Options = RequestOptions & { readonly body?: string | Buffer };

/** Sends the Host and the path of a URL as they are written. */
export function open(proxy: RunningHaproxy, url: string, options: Options = {}): ReturnType<typeof plainRequest> {
  const [, scheme, host = "", path] = /^(https?):\/\/([^/]*)(.*)$/.exec(url) ?? [];
  const isTls = scheme === "https";
  return (isTls ? tlsRequest : plainRequest)({
    host: "127.0.0.1",
    port: isTls ? proxy.ports.https : proxy.ports.http,
    path: path || "/",
    agent: false,
    rejectUnauthorized: false,
    ...options,
    headers: { host, ...options.headers },
  });
}

export async function send(proxy: RunningHaproxy, url: string, options: Options = {}): Promise<Reply> {
  const [response] = (await once(open(proxy, url, options).end(options.body), "response")) as [IncomingMessage];
  return { status: response.statusCode ?? 0, headers: response.headers, body: await text(response) };
}

export function seenIn({ body }: Reply): Seen {
  return JSON.parse(body) as Seen;
}

/** Returns the task that has answered, or else the status. */
export async function answerer(proxy: RunningHaproxy, url: string, options?: Options): Promise<string | number> {
  const reply = await send(proxy, url, options);
  return reply.status === 200 ? seenIn(reply).task : reply.status;
}

export function http2Session(proxy: RunningHaproxy, host: string): ClientHttp2Session {
  return connectHttp2(`https://127.0.0.1:${proxy.ports.https}`, { servername: host, rejectUnauthorized: false });
}

export async function sendHttp2(
  session: ClientHttp2Session,
  headers: OutgoingHttpHeaders,
  body?: string | Buffer,
): Promise<Reply> {
  const stream = session.request({ ":method": body === undefined ? "GET" : "POST", ...headers }).end(body);
  const [response] = (await once(stream, "response")) as [Record<string, unknown>];
  return { status: Number(response[":status"]), headers: response, body: await text(stream) };
}

/** Returns the common name of the certificate that is served, or "none" if the handshake fails. */
export function servedCertificate(
  proxy: RunningHaproxy,
  servername: string,
  more?: ConnectionOptions,
): Promise<string> {
  const socket = connectTls({
    host: "127.0.0.1",
    port: proxy.ports.https,
    servername,
    rejectUnauthorized: false,
    ...more,
  });
  return once(socket, "secureConnect")
    .then(
      () => String(socket.getPeerCertificate().subject.CN),
      () => "none",
    )
    .finally(() => socket.destroy());
}

export class WebSocketClient {
  readonly #frames: AsyncIterator<Buffer>;

  private constructor(private readonly socket: Socket) {
    this.#frames = socket[Symbol.asyncIterator]();
  }

  static async open(proxy: RunningHaproxy, url: string, options?: Options): Promise<WebSocketClient> {
    const headers = {
      connection: "Upgrade",
      upgrade: "websocket",
      "sec-websocket-version": "13",
      "sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ==",
    };
    const request = open(proxy, url, { ...options, headers: { ...options?.headers, ...headers } }).end();
    request.on("response", ({ statusCode }) => request.destroy(new Error(`no upgrade, but status ${statusCode}`)));
    const [, socket] = (await once(request, "upgrade")) as [IncomingMessage, Socket];
    return new WebSocketClient(socket.on("error", () => socket.destroy()));
  }

  /** Sends a short text with a mask of zeros, and returns the next text that comes. */
  async echo(message: string): Promise<string | undefined> {
    this.socket.write(Buffer.concat([Buffer.from([0x81, 0x80 | message.length, 0, 0, 0, 0]), Buffer.from(message)]));
    const frame = await this.#frames.next();
    return frame.done ? undefined : frame.value.subarray(2).toString();
  }

  close(): void {
    this.socket.destroy();
  }
}
