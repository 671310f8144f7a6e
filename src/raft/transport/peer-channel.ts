/** The gRPC channel to a peer, and the serializer and errors that the calls between peers share. */
import type { Socket } from "node:net";
import { type ChannelCredentials, type ChannelOptions, Client } from "@grpc/grpc-js";
import { MANAGER_WINDOW_BYTES } from "../../api/flow-control.js";
import { CHANNEL_OPTIONS } from "../../api/transport-options.js";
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
