/** The gRPC channel to a peer, and the serializer and errors that the calls between peers share. */
import type { Socket } from "node:net";
import { type ChannelCredentials, type ChannelOptions, Client, status } from "@grpc/grpc-js";
import { notFound } from "../../rpc/status-error.js";
import { CHANNEL_OPTIONS, MANAGER_WINDOW_BYTES } from "../../rpc/transport-options.js";
import { WatchedCredentials } from "../../security/tls/channel-connector.js";
import { grpcTarget } from "../../security/transport.js";

/**
 * Each channel has a connection of its own, and the code that opens it is responsible for reconnecting. That code also
 * detects when the peer does not answer any more.
 */
const OPTIONS: ChannelOptions = {
  ...CHANNEL_OPTIONS,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.enable_channelz": 0,
  "grpc-node.flow_control_window": MANAGER_WINDOW_BYTES,
};

/**
 * A gRPC channel that can be closed completely. grpc-js releases a connection only after it was established or has ended properly. With a host that
 * accepts connections and never responds, each attempt would leak a socket.
 */
export class PeerChannel {
  readonly client: Client;
  readonly #sockets = new Set<Socket>();
  #isClosed = false;

  /** Opens a channel with a connection of its own. @param address the peer's address as HOST:PORT */
  constructor(address: string, credentials: ChannelCredentials) {
    const watched = new WatchedCredentials(credentials, (socket) => this.#remember(socket));
    this.client = new Client(grpcTarget(address), watched, OPTIONS);
  }

  /** The number of bytes that the peer has sent. It grows while the peer reads, because the peer reports what it has read. */
  get bytesRead(): number {
    let bytes = 0;
    for (const socket of this.#sockets) bytes += socket.bytesRead;
    return bytes;
  }

  /** Closes the channel at once, even when calls are in progress. */
  close(): void {
    this.client.close();
    this.#isClosed = true;
    for (const socket of this.#sockets) socket.destroy();
  }

  #remember(socket: Socket): void {
    // The connection was established only after the channel had been closed.
    if (this.#isClosed) {
      socket.destroy();
      throw new Error("the channel was closed");
    }
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
  }
}

/** The serializer of calls whose messages are encoded and decoded by hand. */
export const asBytes = (bytes: Buffer): Buffer => bytes;

/** SwarmKit's error message for a removed member, by which the error is recognized. */
const MEMBER_REMOVED = "raft: member was removed from the cluster";

/** Creates the error by which a member learns from its peers that it was removed. Its code and text are SwarmKit's. */
export const memberRemoved = () => notFound(MEMBER_REMOVED);

/** Matches the error for a node that was removed from the cluster, and not only demoted from manager. */
const NODE_REMOVED = / was removed from swarm$/;

/** Whether a peer's error means that this member, or its whole node, was removed. */
export function isMemberRemovedError({ code, details }: { readonly code: status; readonly details: string }): boolean {
  if (code === status.PERMISSION_DENIED) return NODE_REMOVED.test(details);
  return code === status.NOT_FOUND && details === MEMBER_REMOVED;
}
