/**
 * Sends one query to one upstream server over real sockets. Every UDP query has a socket, and so a port,
 * of its own, which is connected so that only the queried server can answer.
 */

import { randomInt } from "node:crypto";
import dgram from "node:dgram";
import { closeSync, openSync } from "node:fs";
import net from "node:net";
import { connectTcp, openUdpSocket } from "../../../netns/index.js";
import { setTimer } from "../../async/timeout.js";
import type { Query } from "./query.js";
import { seenFromHost, type Upstream } from "./resolv-conf.js";
import type { DnsTransport } from "./resolver.js";
import { FrameReader, frame } from "./tcp-framing.js";
import { readUpstreamAnswer, type UpstreamAnswer, upstreamQuery } from "./upstream-message.js";

/** The reason why there is no answer. */
export interface NoAnswer {
  readonly failure: "timeout" | "unreachable";
  readonly detail: string;
}

/** Asks `server` once, and gives up after `timeoutMs`. */
export type UpstreamExchange = (
  query: Query,
  server: Upstream,
  transport: DnsTransport,
  timeoutMs: number,
) => Promise<UpstreamAnswer | NoAnswer>;

export const exchange: UpstreamExchange = async (query, server, transport, timeoutMs) => {
  const id = randomInt(0x10000);
  const message = upstreamQuery(query, id);
  const accept = (bytes: Buffer) => readUpstreamAnswer(bytes, query, id);
  const result = await (transport === "udp"
    ? overUdp(await udpSocketFor(server), message, server, timeoutMs, accept)
    : overTcp(message, server, timeoutMs, accept));
  const isLeftToHost = server.fromHost === "if-unreachable" && "failure" in result && result.failure === "unreachable";
  return isLeftToHost ? exchange(query, seenFromHost(server), transport, timeoutMs) : result;
};

type Accept = (bytes: Buffer) => UpstreamAnswer | undefined;

async function udpSocketFor({ address, namespacePath }: Upstream): Promise<dgram.Socket> {
  if (namespacePath === undefined) return dgram.createSocket(net.isIPv6(address) ? "udp6" : "udp4");
  return withNamespace(namespacePath, (fd) =>
    openUdpSocket(fd, { address: net.isIPv6(address) ? "::" : "0.0.0.0", port: 0 }),
  );
}

function tcpSocketFor({ address, namespacePath, ...ports }: Upstream): net.Socket {
  const port = ports.tcpPort ?? ports.port;
  if (namespacePath === undefined) return net.connect({ host: address, port });
  return withNamespace(namespacePath, (fd) => connectTcp(fd, { address, port }));
}

/** @param open must create its socket before it returns */
function withNamespace<Result>(path: string, open: (fd: number) => Result): Result {
  const fd = openSync(path, "r");
  try {
    return open(fd);
  } finally {
    closeSync(fd);
  }
}

function overUdp(socket: dgram.Socket, message: Buffer, server: Upstream, timeoutMs: number, accept: Accept) {
  return new Promise<UpstreamAnswer | NoAnswer>((settle) => {
    const end = (result: UpstreamAnswer | NoAnswer): void => {
      clearTimeout(timer);
      socket.removeAllListeners();
      socket.on("error", ignoreAfterEnd);
      socket.close();
      settle(result);
    };
    const timer = setTimer(() => end(timedOut(server, timeoutMs)), timeoutMs);
    socket.on("error", (error) => end(unreachable(server, error)));
    // A message that does not match the query may be forged, so the right answer may still come.
    socket.on("message", (bytes) => {
      const answer = accept(bytes);
      if (answer) end(answer);
    });
    socket.on("connect", () => socket.send(message));
    socket.connect(server.port, server.address);
  });
}

function overTcp(message: Buffer, server: Upstream, timeoutMs: number, accept: Accept) {
  return new Promise<UpstreamAnswer | NoAnswer>((settle) => {
    const reader = new FrameReader();
    const socket = tcpSocketFor(server);
    const end = (result: UpstreamAnswer | NoAnswer): void => {
      clearTimeout(timer);
      socket.removeAllListeners();
      socket.on("error", ignoreAfterEnd);
      socket.destroy();
      settle(result);
    };
    const timer = setTimer(() => end(timedOut(server, timeoutMs)), timeoutMs);
    socket.on("error", (error) => end(unreachable(server, error)));
    socket.on("close", () => end(unreachable(server, new Error("connection closed before a response arrived"))));
    socket.on("connect", () => socket.write(frame(message)));
    socket.on("data", (chunk: Buffer) => {
      const [first] = reader.push(chunk);
      if (!first) return;
      end(accept(first) ?? unreachable(server, new Error("the response does not match the query")));
    });
  });
}

/** The result is settled, so errors of the closing socket are ignored. */
function ignoreAfterEnd(): void {}

function timedOut(server: Upstream, timeoutMs: number): NoAnswer {
  return { failure: "timeout", detail: `${server.address}: no response within ${timeoutMs} ms` };
}

function unreachable(server: Upstream, error: Error): NoAnswer {
  return { failure: "unreachable", detail: `${server.address}: ${error.message}` };
}
