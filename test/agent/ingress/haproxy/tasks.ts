/** HTTP servers that stand for tasks, and certificates for their names. */
import { createHash, createPrivateKey, createPublicKey, generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import type { ExecutionContext } from "ava";
import type { WantedServer } from "../../../../src/agent/ingress/wanted.js";
import { encodeName } from "../../../../src/security/pki/distinguished-name.js";
import { subjectAltNames } from "../../../../src/security/pki/extensions.js";
import { newPrivateKey } from "../../../../src/security/pki/new-key.js";
import { signCertificate } from "../../../../src/security/pki/sign-certificate.js";
import { ownLoopbackAddress } from "../../../loopback-address.js";
import type { TestCertificate } from "./wanted.js";

/** RFC 6455, section 1.3. */
const WEBSOCKET_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

export interface Seen {
  readonly task: string;
  readonly url: string;
  /** The lines of the request's header, with their names in lower case. */
  readonly headers: readonly string[];
  readonly bodyBytes: number;
}

/** Answers with what it has seen, and sends each short WebSocket frame back. */
export class Task implements WantedServer {
  readonly isH2c = false;
  port = 0;
  requests = 0;
  readonly connections = new Set<Socket>();
  /** Takes over the requests for a path. */
  readonly handlers = new Map<string, (request: IncomingMessage, response: ServerResponse) => void>();
  readonly isTls: boolean;
  readonly #server: Server;

  private constructor(
    readonly taskId: string,
    readonly address: string,
    pem: string | undefined,
  ) {
    const options = { keepAliveTimeout: 0, maxHeaderSize: 1 << 17 };
    this.isTls = pem !== undefined;
    this.#server = pem ? createTlsServer({ ...options, cert: pem, key: pem }) : createServer(options);
    this.#server.on("request", (...call) => this.#answer(...call));
  }

  /** @param at the address and the port that it takes, such as those of a stopped task @param pem the certificate and the key of a task that speaks HTTPS */
  static async start(
    t: Pick<ExecutionContext, "teardown">,
    id: string,
    at?: Partial<WantedServer>,
    pem?: string,
  ): Promise<Task> {
    const task = new Task(id, at?.address ?? ownLoopbackAddress(), pem);
    const server = task.#server.listen(at?.port ?? 0, task.address).on("upgrade", echoFrames);
    server.on("connection", (socket) =>
      task.connections.add(socket.on("close", () => task.connections.delete(socket))),
    );
    t.teardown(() => task.stop());
    await once(server, "listening");
    task.port = (server.address() as AddressInfo).port;
    return task;
  }

  stop(): void {
    this.#server.close();
    for (const socket of this.connections) socket.destroy();
  }

  #answer(request: IncomingMessage, response: ServerResponse): void {
    this.requests++;
    const { url = "", rawHeaders } = request;
    const handler = this.handlers.get(url);
    if (handler) {
      handler(request, response);
      return;
    }
    const headers = rawHeaders.flatMap((name, at) => (at % 2 ? [] : `${name.toLowerCase()}: ${rawHeaders[at + 1]}`));
    let bodyBytes = 0;
    request.on("data", (chunk: Buffer) => {
      bodyBytes += chunk.length;
    });
    request.on("end", () =>
      response.end(JSON.stringify({ task: this.taskId, url, headers, bodyBytes } satisfies Seen)),
    );
  }
}

function echoFrames(request: IncomingMessage, socket: Socket): void {
  const accept = createHash("sha1").update(`${request.headers["sec-websocket-key"]}${WEBSOCKET_GUID}`).digest("base64");
  socket.write(
    `HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: ${accept}\r\n\r\n`,
  );
  socket.on("error", () => socket.destroy()).on("end", () => socket.end());
  socket.on("data", (frame: Buffer) => {
    const text = frame.subarray(6).map((byte, at) => byte ^ frame.readUInt8(2 + (at % 4)));
    socket.write(Buffer.concat([Buffer.from([frame.readUInt8(0), text.length]), text]));
  });
}

/** Makes a certificate whose common name is its id. */
export function certificate(id: string, names: readonly string[], rsaBits?: number): TestCertificate {
  const key = rsaBits === undefined ? newPrivateKey() : createPrivateKey(rsaKey(rsaBits));
  const contents = {
    subject: encodeName({ commonName: id }),
    issuer: encodeName({ commonName: "issuer" }),
    notBeforeMs: Date.now() - 60_000,
    notAfterMs: Date.now() + 86_400_000,
    publicKey: createPublicKey(key).export({ type: "spki", format: "der" }),
    extensions: [subjectAltNames(names)],
  };
  return { id, pem: signCertificate(contents, newPrivateKey()) + key.export({ type: "pkcs8", format: "pem" }) };
}

function rsaKey(modulusLength: number): string {
  return generateKeyPairSync("rsa", {
    modulusLength,
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
    publicKeyEncoding: { type: "spki", format: "pem" },
  }).privateKey;
}
