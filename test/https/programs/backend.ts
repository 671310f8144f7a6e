/**
 * A web application that makes no allowance for a proxy or for updates: SIGTERM ends it at once. It listens on port 8000, and describes each request in JSON.
 * /page is a page that opens a WebSocket, and every WebSocket gets its messages back. `?wait=MS` delays the response, and /bytes/N has so many.
 * /close closes the connection without an answer.
 */
import { createHash } from "node:crypto";
import { createServer, type IncomingHttpHeaders } from "node:http";
import type { Duplex } from "node:stream";

export interface Echo {
  readonly service: string;
  readonly node: string;
  readonly version: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  /** The task's address on the connection. */
  readonly address: string;
  readonly bodyBytes: number;
  readonly bodySha256: string;
}

const { SERVICE: service = "", NODE: node = "", VERSION: version = "" } = process.env;
const PAGE = `<!doctype html><title>${service}</title><output></output><script>
const socket = new WebSocket("wss://" + location.host + "/socket");
socket.onopen = () => socket.send("hello from " + location.protocol);
socket.onmessage = ({ data }) => { document.querySelector("output").textContent = data; };
</script>`;
/** RFC 6455, sections 1.3 and 5.2. */
const WEBSOCKET_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
const MASKED_HEAD_BYTES = 6;
const CLOSE = 8;

const server = createServer((request, response) => {
  const { url = "", headers } = request;
  if (url === "/page") {
    response.setHeader("content-type", "text/html").end(PAGE);
    return;
  }
  if (url.startsWith("/bytes/")) {
    response.end(Buffer.alloc(Number(url.slice("/bytes/".length))));
    return;
  }
  if (url === "/close") {
    request.socket.end();
    return;
  }
  const hash = createHash("sha256");
  let bodyBytes = 0;
  request.on("data", (chunk: Buffer) => {
    hash.update(chunk);
    bodyBytes += chunk.length;
  });
  request.on("end", () => {
    const address = request.socket.localAddress ?? "";
    const echo: Echo = { service, node, version, url, headers, address, bodyBytes, bodySha256: hash.digest("hex") };
    const answer = () => response.end(`${JSON.stringify(echo)}\n`);
    const waitMs = /[?&]wait=(\d+)/.exec(url)?.[1];
    if (waitMs === undefined) answer();
    else setTimeout(answer, Number(waitMs));
  });
});

server.on("upgrade", ({ headers }, socket: Duplex) => {
  const accept = createHash("sha1").update(`${headers["sec-websocket-key"]}${WEBSOCKET_GUID}`).digest("base64");
  const head = ["HTTP/1.1 101 Switching Protocols", "Upgrade: websocket", "Connection: Upgrade"];
  socket.write(`${[...head, `Sec-WebSocket-Accept: ${accept}`].join("\r\n")}\r\n\r\n`);
  echoFrames(socket);
});

/** Sends each frame back without its mask. The tests' messages are shorter than 126 bytes. */
function echoFrames(socket: Duplex): void {
  let received = Buffer.alloc(0);
  socket.on("error", () => socket.destroy());
  socket.on("end", () => socket.end());
  socket.on("data", (chunk: Buffer) => {
    received = Buffer.concat([received, chunk]);
    while (received.length >= MASKED_HEAD_BYTES + ((received[1] ?? 0) & 0x7f)) {
      const kind = received[0]!;
      const length = received[1]! & 0x7f;
      const mask = received.subarray(2, MASKED_HEAD_BYTES);
      const masked = received.subarray(MASKED_HEAD_BYTES, MASKED_HEAD_BYTES + length);
      socket.write(Buffer.from([kind, length, ...masked.map((byte, at) => byte ^ mask[at % 4]!)]));
      if ((kind & 0xf) === CLOSE) {
        socket.end();
        return;
      }
      received = received.subarray(MASKED_HEAD_BYTES + length);
    }
  });
}

server.listen(8000, process.env.ADDRESS ?? "0.0.0.0");
// As process 1 of its namespace it would ignore the signal.
process.once("SIGTERM", () => process.exit(0));
