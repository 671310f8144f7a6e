/** Makes connections between namespaces, to servers that answer each message and remember it. */
import { once } from "node:events";
import type { Socket } from "node:net";
import { connectTcp, listenTcp, openNamespace, openUdpSocket } from "../../../../netns/index.js";
import { anyAddress, nextSourcePort } from "../../../kernel/source-port.js";
import type { Teardown } from "../../dns/fake-upstream.js";

export type Protocol = "tcp" | "udp";

export interface Call {
  readonly namespace: string;
  readonly from?: string;
  readonly protocol: Protocol;
  readonly to: string;
  readonly port: number;
}

export class Calls {
  /** All that any server has received. */
  readonly received: string[] = [];
  /** The servers' ends of TCP connections, by the last message on them. */
  readonly accepted = new Map<string, Socket>();

  constructor(readonly t: Teardown) {}

  /** Sends a message on a new connection. @returns "answered", "silent", or the code of an error */
  async ask(call: Call, message = "?", patienceMs = 10_000): Promise<string> {
    const { socket, send } = await this.open(call);
    const answer = once(socket, call.protocol === "tcp" ? "data" : "message", {
      signal: AbortSignal.timeout(patienceMs),
    });
    send(message);
    try {
      return await answer.then(
        () => "answered",
        ({ code }: NodeJS.ErrnoException) => (code === "ABORT_ERR" ? "silent" : String(code)),
      );
    } finally {
      if ("destroy" in socket) socket.destroy();
      else socket.close();
    }
  }

  async open({ namespace: name, from, protocol, to, port }: Call) {
    using namespace = openNamespace(name);
    const local = { address: from ?? anyAddress(to), port: nextSourcePort() };
    if (protocol === "tcp") {
      const socket = connectTcp(namespace, { address: to, port }, local).on("error", () => {});
      return { socket, send: (message: string) => void socket.write(message) };
    }
    const socket = (await openUdpSocket(namespace, local)).on("error", () => {});
    const failure = await new Promise<Error | undefined>((done) => socket.connect(port, to, done as () => void));
    const fail = (error: Error | null | undefined) => error && socket.emit("error", error);
    return { socket, send: (message: string) => void (failure ? fail(failure) : socket.send(message, fail)) };
  }

  async serve(name: string, address: string, port: number): Promise<void> {
    using namespace = openNamespace(name);
    const sockets = new Set<Socket>();
    const tcp = await listenTcp(namespace, { address, port }, (socket) => {
      sockets.add(socket);
      socket.on("error", () => {}).on("close", () => sockets.delete(socket));
      socket.on("data", (message) => {
        this.received.push(String(message));
        this.accepted.set(String(message), socket);
        socket.write("!");
      });
    });
    const udp = await openUdpSocket(namespace, { address, port });
    udp.on("message", (message, peer) => {
      this.received.push(String(message));
      udp.send("!", peer.port, peer.address, () => {});
    });
    this.t.teardown(() => {
      for (const socket of sockets) socket.destroy();
      tcp.close();
      udp.close();
    });
  }
}
