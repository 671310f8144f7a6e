/**
 * Node's HTTP/2 stops reading while one of its writes waits (Http2Session::MaybeStopReading in node_http2.cc). When both
 * ends fill the socket, as a command does that copies its input to its output, neither ever reads again.
 */
import type { Socket } from "node:net";
import { Duplex } from "node:stream";

/** Wraps a socket so that no write waits. The peer's flow control window limits what is queued instead. */
export function writeBehind(socket: Socket): Duplex {
  const stream = new Duplex({
    read: () => void socket.resume(),
    write(chunk: Buffer, _encoding, done) {
      if (socket.writable) socket.write(chunk);
      done();
    },
    final(done) {
      socket.end();
      done();
    },
    destroy(error, done) {
      socket.destroy();
      done(error);
    },
  });
  socket.on("data", (chunk) => stream.push(chunk) || socket.pause());
  socket.on("end", () => stream.push(null));
  socket.on("error", (error) => stream.destroy(error));
  socket.on("connect", () => stream.emit("connect"));
  return stream;
}
