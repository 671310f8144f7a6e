/** Lets a server on a unix socket answer clients that send the socket's path as their `:authority`. */
import { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import type { Server } from "@grpc/grpc-js";
import { AuthorityFilter } from "./authority-filter.js";
import { http2ServersOf } from "./transport-options.js";

const HOST_NAME = /^[\w.-]+$/;

/**
 * Passes connections through an {@link AuthorityFilter}. A client names its authority in the TLS handshake too; where that is a host's name, as
 * with all our own clients, HTTP/2 keeps reading from the socket directly.
 * @param server a server with TLS, after it was bound
 */
export function acceptAnyAuthority(server: Server): void {
  for (const one of http2ServersOf(server)) {
    const listeners = one.listeners("secureConnection");
    one.removeAllListeners("secureConnection");
    one.on("secureConnection", (socket: TLSSocket & { readonly servername?: string | false }) => {
      const isDirect = socket.alpnProtocol !== "h2" || HOST_NAME.test(socket.servername || "");
      const connection = isDirect ? socket : filtered(socket);
      for (const listener of listeners) listener.call(one, connection);
    });
  }
}

/** Returns a stream that reads through the filter, no faster than its reader, and ends with the socket. */
function filtered(socket: TLSSocket): Duplex {
  const filter = new AuthorityFilter();
  const stream = new Duplex({
    read: () => socket.resume(),
    write: (chunk: Buffer, _encoding, done) => socket.write(chunk, done),
    final: (done) => socket.end(() => done()),
    destroy: (error, done) => {
      socket.destroy();
      done(error);
    },
  });
  socket.on("data", (chunk: Buffer) => {
    let passed: Buffer;
    try {
      passed = filter.feed(chunk);
    } catch (error) {
      stream.destroy(error as Error);
      return;
    }
    if (!stream.push(passed)) socket.pause();
  });
  socket.on("end", () => stream.push(null));
  socket.on("error", (error) => stream.destroy(error));
  socket.on("close", () => stream.destroy());
  return stream;
}
