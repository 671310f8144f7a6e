/**
 * Connects the two agents of a transfer by mutual TLS; each accepts only the certificate of the other node. The sockets are in the ingress
 * sandboxes, so that the data takes the VXLAN port that is open between nodes anyway.
 */
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import type { Server, Socket } from "node:net";
import { connect, createServer, type PeerCertificate, type SecureContextOptions, type TLSSocket } from "node:tls";
import { connectTcp, listenTcp, portOf } from "../../../../netns/index.js";
import { inSubnet } from "../../../../overlay/ipv4.js";
import { bareAddress } from "../../../model/network/address.js";
import { subjectOf } from "../../../rpc/peer-certificate.js";
import { roleOfOrganizationalUnit } from "../../../security/pki/distinguished-name.js";
import type { TlsIdentity } from "../../../security/tls/tls-identity.js";
import { VolumeError } from "../contract.js";

/** Where a node can be reached. */
export interface PeerNetwork {
  /** The node's tunnel address. */
  readonly hostAddress: string;
  /** The host's own address, where a router translates the tunnel address to it. */
  readonly boundAddress?: string | undefined;
  /** The ingress sandbox, with its address in CIDR notation; undefined without an ingress network. */
  readonly ingress?: { readonly namespacePath: string; readonly addressPrefix: string };
  /** The published ports, which lead to services instead of a listener. */
  readonly publishedPorts: readonly { readonly publishedPort: number }[];
}

export interface PeerAddress {
  readonly address: string;
  readonly port: number;
}

const HOST_NAMESPACE = "/proc/thread-self/ns/net";
/** The time for connecting and for the handshake. */
const CONNECT_TIMEOUT_MS = 15_000;
/** The limit on connections that are not authenticated yet. Beyond it the oldest is closed, so that idle ones cannot keep the peer out. */
const MAX_HANDSHAKES = 16;
/** How often the kernel is asked for a port, should it choose published ones. */
const MAX_PORT_ATTEMPTS = 32;

export class PeerListener {
  readonly #identity: TlsIdentity;
  readonly #tls = createServer({ requestCert: true, rejectUnauthorized: true, allowHalfOpen: true });
  /** The connections that are not authenticated yet, oldest first, by the address and port of their client. */
  readonly #handshakes = new Map<string, Socket>();
  #server: Server | undefined;

  /** Creates a listener. @param onPeer called with each connection of the node `peerId`, which it has to close */
  constructor(identity: TlsIdentity, peerId: string, onPeer: (socket: TLSSocket) => void) {
    this.#identity = identity;
    this.#tls.on("tlsClientError", (_error, socket) => socket.destroy());
    this.#tls.on("secureConnection", (socket) => {
      socket.on("error", () => socket.destroy());
      const isExpected = this.#handshakes.delete(clientOf(socket));
      if (isExpected && isNode(socket.getPeerCertificate(), peerId, identity)) onPeer(socket);
      else socket.destroy();
    });
  }

  /** Listens on a port that the kernel chooses. @throws SystemCallError, VolumeError */
  async listen({ hostAddress, boundAddress, ingress, publishedPorts }: PeerNetwork): Promise<PeerAddress> {
    const address = ingress ? bareAddress(ingress.addressPrefix) : hostAddress;
    const local = { address: ingress ? address : (boundAddress ?? address), port: 0 };
    const namespace = openSync(ingress?.namespacePath ?? HOST_NAMESPACE, "r");
    try {
      for (let attempt = 0; attempt < MAX_PORT_ATTEMPTS; attempt++) {
        const options = { noDelay: true, allowHalfOpen: true };
        this.#server = await listenTcp(namespace, local, (raw) => this.#accept(raw), options);
        // A connection that cannot be accepted fails at its other end.
        this.#server.on("error", () => undefined);
        const port = portOf(this.#server);
        if (!publishedPorts.some(({ publishedPort }) => publishedPort === port)) return { address, port };
        this.#server.close();
      }
      throw new VolumeError(
        "cannot open a port for the volume transfer, because each port that was tried is already published by a service; try again",
        "refused",
      );
    } finally {
      closeSync(namespace);
    }
  }

  close(): void {
    this.#server?.close();
    for (const raw of this.#handshakes.values()) raw.destroy();
  }

  #accept(raw: Socket): void {
    const client = clientOf(raw);
    raw.on("error", () => raw.destroy());
    if (this.#handshakes.size >= MAX_HANDSHAKES) {
      const [oldest, socket] = this.#handshakes.entries().next().value!;
      this.#handshakes.delete(oldest);
      socket.destroy();
    }
    this.#handshakes.set(client, raw);
    raw.once("close", () => this.#handshakes.get(client) === raw && this.#handshakes.delete(client));
    this.#tls.setSecureContext(contextOf(this.#identity));
    this.#tls.emit("connection", raw);
  }
}

/** Connects to the listener of the node `peerId`. @throws VolumeError, or the reason of the signal */
export async function connectToPeer(
  identity: TlsIdentity,
  { ingress }: PeerNetwork,
  peerId: string,
  to: PeerAddress,
  signal: AbortSignal,
): Promise<TLSSocket> {
  const sandbox =
    ingress && !to.address.includes(":") && inSubnet(to.address, ingress.addressPrefix) ? ingress : undefined;
  const namespace = openSync(sandbox?.namespacePath ?? HOST_NAMESPACE, "r");
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), CONNECT_TIMEOUT_MS);
  const limit = { signal: AbortSignal.any([signal, timeout.signal]) };
  let socket: Socket | undefined;
  try {
    socket = connectTcp(namespace, to);
    await once(socket, "connect", limit);
    const secured = connect({
      ...contextOf(identity),
      socket: socket.setNoDelay(),
      checkServerIdentity: (_name, certificate) =>
        isNode(certificate, peerId, identity)
          ? undefined
          : new Error(`the certificate does not belong to node ${peerId}`),
    });
    socket = secured.on("error", () => secured.destroy());
    await once(secured, "secureConnect", limit);
    return secured;
  } catch (error) {
    socket?.destroy();
    signal.throwIfAborted();
    const advice = sandbox ? '; to test the ingress network, run "tsctl net check"' : "";
    const why = timeout.signal.aborted ? `no answer${advice}` : (error as Error).message;
    throw new VolumeError(
      `cannot connect to the target node of the volume move at ${to.address} port ${to.port}: ${why}`,
      "away",
    );
  } finally {
    clearTimeout(timer);
    closeSync(namespace);
  }
}

function contextOf({ serverContext }: TlsIdentity): SecureContextOptions {
  if (!serverContext) throw new VolumeError("this node has no certificate", "away");
  return { ...serverContext, minVersion: "TLSv1.3" };
}

/** Returns whether a certificate, whose chain is verified, is that of a given node of this cluster. */
function isNode(certificate: PeerCertificate, expectedId: string, identity: TlsIdentity): boolean {
  if (!certificate.subject) return false;
  const { nodeId, organization, organizationalUnit } = subjectOf(certificate);
  const hasRole = roleOfOrganizationalUnit(organizationalUnit) !== undefined;
  return hasRole && nodeId === expectedId && organization === identity.subject?.organization;
}

function clientOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
