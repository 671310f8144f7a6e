/**
 * Answers IPv6 clients on published ports, which the cluster itself balances over IPv4: each connection, and each client's
 * datagrams, are forwarded to this host's own port. Tasks see an IPv4 address that stands for the client.
 */

import { createSocket, type RemoteInfo, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import type { RelayEnds } from "../network/rules/host-relay-rules.js";
import { endsFor } from "./client-source.js";

export interface ProxiedPorts {
  readonly tcp: readonly number[];
  readonly udp: readonly number[];
  /** The ports that are published on some addresses only. */
  readonly bound?: readonly BoundPort[];
}

export interface BoundPort {
  readonly protocol: "tcp" | "udp";
  readonly port: number;
  readonly address: string;
  /** Admits only what arrives on this interface. */
  readonly interfaceIndex?: number;
}

/** The limit on connections to one TCP port. Each takes two of the agent's file descriptors, so remote clients must not open them without bound. */
const MAX_CONNECTIONS = 4096;
/** The limit on clients of one UDP port. Each needs a socket of its own, so this bounds the file descriptors that remote senders can use up. */
const MAX_CLIENTS = 1024;
/** The idle timeout of a UDP client, which lies between conntrack's defaults for UDP flows (30 and 120 seconds). */
const CLIENT_IDLE_MS = 60_000;

/** The address or its interface has just gone, or the kernel is too old to bind a socket to an interface. The other ports are still served. */
const STAYS_CLOSED: ReadonlySet<string | undefined> = new Set(["EADDRNOTAVAIL", "ENODEV", "ENOPROTOOPT"]);

interface Listener {
  close(): void;
}

export class PortProxy {
  readonly #listeners = new Map<string, Listener>();

  /** Listens on these ports and on no others. @returns those that another program uses, such as "tcp/80" */
  async update(ports: ProxiedPorts): Promise<readonly string[]> {
    const wanted = new Map<string, () => Promise<Listener>>([
      ...ports.tcp.map((port) => [`tcp/${port}`, () => listenTcp(port)] as const),
      ...ports.udp.map((port) => [`udp/${port}`, () => listenUdp(port)] as const),
      ...(ports.bound ?? []).map((one) => {
        const listen = one.protocol === "tcp" ? listenTcp : listenUdp;
        const zone = one.interfaceIndex === undefined ? "" : `%${one.interfaceIndex}`;
        return [`${one.protocol}/[${one.address}${zone}]:${one.port}`, () => listen(one.port, one)] as const;
      }),
    ]);
    for (const [key, listener] of this.#listeners) {
      if (wanted.has(key)) continue;
      listener.close();
      this.#listeners.delete(key);
    }
    const taken: string[] = [];
    for (const [key, listen] of wanted) {
      if (this.#listeners.has(key)) continue;
      try {
        this.#listeners.set(key, await listen());
      } catch (error) {
        const { code } = error as NodeJS.ErrnoException;
        if (code === "EADDRINUSE") taken.push(key);
        else if (!STAYS_CLOSED.has(code)) throw error;
      }
    }
    return taken;
  }

  close(): void {
    for (const listener of this.#listeners.values()) listener.close();
    this.#listeners.clear();
  }
}

let bindings: Promise<typeof import("../../../netns/sockets.js")> | undefined;

/** Loads the bindings for what Node.js cannot do with a socket. They cost the thread memory, so this waits until they are needed. */
function loadBindings(): NonNullable<typeof bindings> {
  bindings ??= import("../../../netns/sockets.js");
  return bindings;
}

async function descriptorOf({ protocol, address, port, interfaceIndex }: BoundPort): Promise<number> {
  const { boundDescriptor } = await loadBindings();
  return boundDescriptor(protocol, { address, port }, interfaceIndex);
}

async function listenTcp(port: number, bound?: BoundPort): Promise<Listener> {
  const connections = new Set<Socket>();
  const server: Server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    join(client, bound !== undefined, port, connections).catch(() => client.resetAndDestroy());
  });
  server.maxConnections = MAX_CONNECTIONS;
  if (bound?.interfaceIndex === undefined) server.listen({ port, host: bound?.address ?? "::", ipv6Only: true });
  else server.listen({ fd: await descriptorOf(bound) });
  await once(server, "listening");
  return {
    close() {
      server.close();
      for (const connection of connections) connection.destroy();
    },
  };
}

/** Connects a client with the host's own port. Either side may close its half before the other. */
async function join(client: Socket, isRestricted: boolean, port: number, connections: Set<Socket>): Promise<void> {
  const track = (socket: Socket) => {
    connections.add(socket);
    socket.on("close", () => connections.delete(socket)).on("error", () => socket.destroy());
  };
  track(client);
  // A client that has already reset its connection has no address.
  if (client.remoteAddress === undefined) {
    client.destroy();
    return;
  }
  const target = await connectBetween(endsFor(client.remoteAddress, isRestricted), port);
  track(target);
  if (client.destroyed) {
    target.destroy();
    return;
  }
  for (const [one, other] of [
    [client, target],
    [target, client],
  ] as const) {
    // A connection that is refused or reset on one side is reset on the other side too.
    one.on("error", () => other.resetAndDestroy());
    one.pipe(other);
  }
}

async function connectBetween({ source, destination }: RelayEnds, port: number): Promise<Socket> {
  if (source === undefined) return connect({ host: destination, port, allowHalfOpen: true, noDelay: true });
  const { connectOver, descriptorFrom } = await loadBindings();
  const target = connectOver(descriptorFrom(source), { address: destination, port });
  target.allowHalfOpen = true;
  return target.setNoDelay();
}

/** A client of a UDP port. Its socket is connected, so that it is not taken for a server on the loopback. */
interface UdpClient {
  readonly socket: UdpSocket;
  readonly connected: Promise<unknown>;
  readonly timer: NodeJS.Timeout;
}

async function listenUdp(port: number, bound?: BoundPort): Promise<Listener> {
  const fd = bound?.interfaceIndex === undefined ? undefined : await descriptorOf(bound);
  const server = createSocket({ type: "udp6", ipv6Only: true });
  const clients = new Map<string, UdpClient>();
  const forget = (key: string) => {
    const client = clients.get(key);
    if (!client) return;
    clearTimeout(client.timer);
    client.socket.close();
    clients.delete(key);
  };
  const clientOf = (key: string, from: RemoteInfo): UdpClient => {
    const known = clients.get(key);
    if (known) {
      known.timer.refresh();
      return known;
    }
    // At the limit, the oldest client is dropped.
    if (clients.size >= MAX_CLIENTS) forget(clients.keys().next().value!);
    const socket = createSocket("udp4");
    // Source port 0 means that no reply is expected (RFC 768), and Node throws when asked to send there.
    if (from.port !== 0) socket.on("message", (answer) => server.send(answer, from.port, from.address));
    socket.on("error", () => forget(key));
    const { source, destination } = endsFor(from.address, bound !== undefined);
    const connected = once(socket, "connect");
    socket.bind({ address: source, exclusive: true }, () => socket.connect(port, destination));
    const client = { socket, connected, timer: setTimeout(() => forget(key), CLIENT_IDLE_MS) };
    clients.set(key, client);
    return client;
  };
  server.on("message", (message, from) => {
    const { socket, connected } = clientOf(`${from.address} ${from.port}`, from);
    // The datagram is lost if its client's socket has failed, or was closed meanwhile.
    connected.then(() => socket.send(message)).catch(() => undefined);
  });
  // With a descriptor, the event comes within bind().
  const listening = once(server, "listening");
  server.bind(fd === undefined ? { port, address: bound?.address ?? "::" } : { fd });
  await listening;
  server.on("error", () => undefined);
  return {
    close() {
      server.close();
      for (const key of [...clients.keys()]) forget(key);
    },
  };
}
