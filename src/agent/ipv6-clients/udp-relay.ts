/** Relays the datagrams of IPv6 clients. A port has one socket for all addresses of the host, and so has each client. */
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { clientAddress, Udp6Server, type UdpPath } from "../../../native-bindings/udp6-server.js";
import { endsFor } from "./client-source.js";

/** The limit on clients of one port. */
const MAX_PORT_CLIENTS = 1024;
/** The limit on clients of all ports, each of which takes one of the host's 28,232 ephemeral ports. */
const MAX_CLIENTS = 16_384;
/** The idle timeout of a client, which lies between conntrack's defaults for UDP flows (30 and 120 seconds). */
const CLIENT_IDLE_MS = 60_000;

interface Port {
  readonly number: number;
  readonly isRestricted: boolean;
  readonly server: Udp6Server;
  readonly clients: Map<UdpPath, Client>;
}

interface Client {
  readonly port: Port;
  readonly path: UdpPath;
  /** It is connected, so that it is not taken for a server on the loopback. */
  readonly socket: Socket;
  readonly connected: Promise<unknown>;
  readonly timer: NodeJS.Timeout;
}

export class UdpRelay {
  /** Here and in each port, the client that has been silent for longest comes first. At a limit it is dropped. */
  readonly #clients = new Set<Client>();
  readonly #room: () => number;

  /** @param room returns how many clients the file descriptors suffice for */
  constructor(room: () => number) {
    this.#room = room;
  }

  /** Takes over a bound socket. */
  serve(
    fd: number,
    number: number,
    isRestricted: boolean,
    admits: (client: string) => boolean = () => true,
  ): { endRefused(): void; close(): void } {
    const server = new Udp6Server(fd, (datagram, path) => {
      if (!port.clients.has(path) && !admits(clientAddress(path))) return;
      const client = port.clients.get(path) ?? this.#connect(port, path);
      this.#touch(client);
      // The datagram is lost if its client's socket has failed, or was closed meanwhile.
      client.connected.then(() => client.socket.send(datagram)).catch(() => undefined);
    });
    const port: Port = { number, isRestricted, server, clients: new Map() };
    return {
      endRefused: () => {
        for (const client of port.clients.values()) if (!admits(clientAddress(client.path))) this.#forget(client);
      },
      close: () => {
        server.close();
        for (const client of port.clients.values()) this.#forget(client);
      },
    };
  }

  #connect(port: Port, path: UdpPath): Client {
    if (port.clients.size >= MAX_PORT_CLIENTS) this.#forget(port.clients.values().next().value!);
    if (this.#clients.size >= Math.min(MAX_CLIENTS, this.#room())) this.#forget(this.#clients.values().next().value!);
    const socket = createSocket("udp4", (answer) => {
      this.#touch(client);
      port.server.answer(answer, path);
    });
    socket.on("error", () => this.#forget(client));
    const timer = setTimeout(() => this.#forget(client), CLIENT_IDLE_MS);
    const client: Client = { port, path, socket, connected: once(socket, "connect"), timer };
    const { source, destination } = endsFor(clientAddress(path), port.isRestricted);
    socket.bind({ address: source, exclusive: true }, () => socket.connect(port.number, destination));
    return client;
  }

  #touch(client: Client): void {
    client.timer.refresh();
    client.port.clients.delete(client.path);
    client.port.clients.set(client.path, client);
    this.#clients.delete(client);
    this.#clients.add(client);
  }

  #forget(client: Client): void {
    if (!this.#clients.delete(client)) return;
    client.port.clients.delete(client.path);
    clearTimeout(client.timer);
    client.socket.close();
  }
}
