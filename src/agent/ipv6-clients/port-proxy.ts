/**
 * Answers IPv6 clients on published ports, which the cluster itself balances over IPv4: each connection, and each client's
 * datagrams, are forwarded to this host's own port. Tasks see an IPv4 address that stands for the client.
 */

import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { openFilesLimit } from "../../host/descriptor-limit.js";
import type { RelayEnds } from "../network/rules/host-relay-rules.js";
import { type Admits, admission, type ClientList } from "./client-lists.js";
import { endsFor } from "./client-source.js";
import type { UdpRelay } from "./udp-relay.js";

export interface ProxiedPorts {
  readonly tcp: readonly number[];
  readonly udp: readonly number[];
  /** The ports that are published on some addresses only. */
  readonly bound?: readonly BoundPort[];
  readonly lists?: readonly ClientList[];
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
/** The shares of the agent's file descriptors that the listeners may take, and that the whole proxy may take. */
const LISTENERS_SHARE = 0.6;
const PROXY_SHARE = 0.8;
/** After opening this many listeners, the thread serves the clients that it has. */
const LISTENERS_PER_TURN = 64;

/** The address or its interface has just gone, or the kernel is too old to bind a socket to an interface. The other ports are still served. */
const STAYS_CLOSED: ReadonlySet<string | undefined> = new Set(["EADDRNOTAVAIL", "ENODEV", "ENOPROTOOPT"]);

interface Listener {
  /** Ends the connections of the clients that are no longer admitted. */
  endRefused(): void;
  /** Takes no more clients. @returns a promise that resolves when the present ones have left */
  drain?(): Promise<void>;
  close(): void;
}

export class PortProxy {
  readonly #listeners = new Map<string, Listener>();
  /** The listeners of ports that are no longer published, while they have clients. */
  readonly #draining = new Set<Listener>();
  readonly #maxDescriptors: number;
  #udp: UdpRelay | undefined;
  #tcpClients = 0;
  #admits: Admits = admission();
  #overLimit: string[] = [];

  constructor(maxDescriptors = openFilesLimit()) {
    this.#maxDescriptors = maxDescriptors;
  }

  /** The ports that the last update has left closed, because the agent needs its other file descriptors. */
  get overLimit(): readonly string[] {
    return this.#overLimit;
  }

  /** Listens on these ports and on no others. @returns those that another program uses, such as "tcp/80" */
  async update(ports: ProxiedPorts): Promise<readonly string[]> {
    const wanted = new Map<string, () => Promise<Listener>>([
      ...ports.tcp.map((port) => [`tcp/${port}`, () => this.#listenTcp(port)] as const),
      ...ports.udp.map((port) => [`udp/${port}`, () => this.#listenUdp(port)] as const),
      ...(ports.bound ?? []).map((one) => {
        const listen = () => (one.protocol === "tcp" ? this.#listenTcp(one.port, one) : this.#listenUdp(one.port, one));
        const zone = one.interfaceIndex === undefined ? "" : `%${one.interfaceIndex}`;
        return [`${one.protocol}/[${one.address}${zone}]:${one.port}`, listen] as const;
      }),
    ]);
    this.#admits = admission(ports.lists);
    const published = new Set([...wanted.keys()].map(withoutAddress));
    if (ports.lists) for (const listener of this.#draining) listener.endRefused();
    for (const [key, listener] of this.#listeners) {
      if (ports.lists) listener.endRefused();
      if (wanted.has(key)) continue;
      this.#listeners.delete(key);
      // A port that has moved to other addresses admits fewer clients. One that is gone keeps them until their tasks end.
      if (published.has(withoutAddress(key)) || !listener.drain) listener.close();
      else {
        this.#draining.add(listener);
        void listener.drain().then(() => this.#draining.delete(listener));
      }
    }
    const taken: string[] = [];
    this.#overLimit = [];
    for (const [key, listen] of wanted) {
      if (this.#listeners.has(key)) continue;
      if (this.#listeners.size >= this.#maxDescriptors * LISTENERS_SHARE) {
        this.#overLimit.push(key);
        continue;
      }
      try {
        this.#listeners.set(key, await listen());
        if (this.#listeners.size % LISTENERS_PER_TURN === 0) await nextTurn();
      } catch (error) {
        const { code } = error as NodeJS.ErrnoException;
        if (code === "EADDRINUSE") taken.push(key);
        else if (!STAYS_CLOSED.has(code)) throw error;
      }
    }
    return taken;
  }

  close(): void {
    for (const listener of [...this.#listeners.values(), ...this.#draining]) listener.close();
    this.#listeners.clear();
  }

  /** Returns the limit on the clients of each protocol. One of TCP takes two file descriptors, and one of UDP takes one. */
  #room(): number {
    return (this.#maxDescriptors * PROXY_SHARE - this.#listeners.size) / 3;
  }

  async #listenTcp(port: number, bound?: BoundPort): Promise<Listener> {
    const connections = new Set<Socket>();
    const clients = new Set<Socket>();
    const isRefused = ({ remoteAddress }: Socket) =>
      remoteAddress && !this.#admits({ protocol: "tcp", port }, remoteAddress);
    const server: Server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
      if (this.#tcpClients >= this.#room()) return void client.destroy();
      if (isRefused(client)) return void client.on("error", () => {}).resetAndDestroy();
      this.#tcpClients++;
      clients.add(client);
      client.on("close", () => {
        this.#tcpClients--;
        clients.delete(client);
      });
      join(client, bound !== undefined, port, connections).catch(() => client.resetAndDestroy());
    });
    server.maxConnections = MAX_CONNECTIONS;
    if (bound?.interfaceIndex === undefined) server.listen({ port, host: bound?.address ?? "::", ipv6Only: true });
    else server.listen({ fd: await descriptorOf(bound) });
    await once(server, "listening");
    return {
      endRefused() {
        // An error resets the other side too.
        for (const client of clients)
          if (isRefused(client)) client.resetAndDestroy().emit("error", new Error("not allowed"));
      },
      drain: () => new Promise((resolve) => server.close(() => resolve())),
      close() {
        server.close();
        for (const connection of connections) connection.destroy();
      },
    };
  }

  async #listenUdp(port: number, bound?: BoundPort): Promise<Listener> {
    this.#udp ??= new (await import("./udp-relay.js")).UdpRelay(() => this.#room());
    const fd = await descriptorOf(bound ?? { protocol: "udp", address: "::", port });
    return this.#udp.serve(fd, port, bound !== undefined, (client) => this.#admits({ protocol: "udp", port }, client));
  }
}

/** Turns "tcp/[fd00::1]:80" into "tcp/80". */
function withoutAddress(key: string): string {
  return key.replace(/\[.*\]:/, "");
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
