/** A server and a client that exchange messages of chosen sizes. A request begins with its size and that of its answer. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { connectTcp, inNamespace, listenTcp, openNamespace, openUdpSocket } from "../../../../netns/index.js";
import type { LocalAddress } from "../../../../netns/sockets.js";

export interface Exchange {
  readonly protocol: "tcp" | "udp";
  readonly from: LocalAddress;
  readonly to: LocalAddress;
  readonly requestBytes: number;
  readonly answerBytes: number;
}

const RESEND_MS = 50;

/** @returns a function that stops the server */
export async function serve(namespaceName: string, local: LocalAddress, onRequest?: () => void): Promise<() => void> {
  using namespace = openNamespace(namespaceName);
  const isWhole = (request: Buffer): boolean => request.length >= 8 && request.length === request.readUInt32BE(0);
  const answerTo = (request: Buffer): Buffer => {
    onRequest?.();
    return Buffer.alloc(request.readUInt32BE(4));
  };
  const stop = new AbortController();
  const tcp = await listenTcp(namespace, local, (connection) => {
    let request = Buffer.alloc(0);
    const end = () => connection.destroy();
    stop.signal.addEventListener("abort", end);
    connection.on("close", () => stop.signal.removeEventListener("abort", end)).on("error", end);
    connection.on("data", (chunk: Buffer) => {
      request = Buffer.concat([request, chunk]);
      if (isWhole(request)) connection.end(answerTo(request));
    });
  });
  const udp = await openUdpSocket(namespace, local);
  udp.on("message", (request, { port, address }) => isWhole(request) && udp.send(answerTo(request), port, address));
  return () => {
    stop.abort();
    tcp.close();
    udp.close();
  };
}

/** Sends a request; a datagram is repeated. @returns whether the whole answer has come from the called address */
export async function succeeds(namespaceName: string, exchange: Exchange, limitMs: number): Promise<boolean> {
  const { protocol, from, to, requestBytes, answerBytes } = exchange;
  using namespace = openNamespace(namespaceName);
  const request = Buffer.alloc(requestBytes);
  request.writeUInt32BE(requestBytes, 0);
  request.writeUInt32BE(answerBytes, 4);
  if (protocol === "tcp") {
    const connection = connectTcp(namespace, to, from).on("error", () => {});
    // A reset keeps the server from retransmitting during later exchanges.
    connection.setTimeout(limitMs, () => (connection.connecting ? connection.destroy() : connection.resetAndDestroy()));
    const answer = once(connection, "connect", { signal: AbortSignal.timeout(limitMs) }).then(() => {
      connection.write(request);
      return buffer(connection);
    });
    return (await answer.catch(() => undefined))?.length === answerBytes;
  }
  const socket = await openUdpSocket(namespace, from);
  await new Promise((sent) => socket.send(request, to.port, to.address, sent));
  const timer = setInterval(() => socket.send(request, to.port, to.address), RESEND_MS);
  const [answer, sender] = await once(socket, "message", { signal: AbortSignal.timeout(limitMs) }).catch(() => []);
  clearInterval(timer);
  await once(socket.close(), "close");
  return answer?.length === answerBytes && sender.address === to.address && sender.port === to.port;
}

/** Returns how many TCP segments a namespace has sent again. */
export function retransmissions(namespaceName: string): number {
  using namespace = openNamespace(namespaceName);
  const text = inNamespace(namespace, () => readFileSync("/proc/thread-self/net/snmp", "utf8"));
  const [names, values] = text.match(/^Tcp:.*/gm)!.map((line) => line.split(" "));
  return Number(values![names!.indexOf("RetransSegs")]);
}
