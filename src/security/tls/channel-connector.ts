/**
 * Credentials that control how the connections of a channel are established. grpc-js has no interface for that: the members that are
 * overridden here are internal to it, and nothing else in the project depends on them.
 */
import type { Socket } from "node:net";
import { CallCredentials, ChannelCredentials } from "@grpc/grpc-js";

type Connector = ReturnType<ChannelCredentials["_createSecureConnector"]>;
type ConnectorArguments = Parameters<ChannelCredentials["_createSecureConnector"]>;

/**
 * Checks that grpc-js still has the internal methods that are overridden here.
 * @throws Error when this version of grpc-js establishes its connections in another way
 */
function checkConnector(credentials: ChannelCredentials): void {
  if (typeof credentials._createSecureConnector === "function" && typeof credentials._isSecure === "function") return;
  throw new Error("this version of @grpc/grpc-js is not supported: install the version in package-lock.json");
}
checkConnector(ChannelCredentials.createInsecure());

/** Credentials that secure each connection by themselves. */
export abstract class ConnectingCredentials extends ChannelCredentials {
  /** Performs the TLS handshake on a connected socket. @param target the address that the socket is connected to, as it was given to the channel */
  protected abstract secure(socket: Socket, target: string): Promise<Socket>;

  override _isSecure(): boolean {
    return true;
  }

  override _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  override _createSecureConnector(...[target, , calls]: ConnectorArguments): Connector {
    return {
      connect: async (socket) => ({ socket: await this.secure(socket, target.path), secure: true }),
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => calls ?? CallCredentials.createEmpty(),
      destroy: () => undefined,
    };
  }
}

/** Wraps other credentials, and shows each socket to a callback before it is secured. */
export class WatchedCredentials extends ChannelCredentials {
  readonly #inner: ChannelCredentials;
  readonly #onSocket: (socket: Socket) => void;

  /** Wraps the credentials that secure the connections. @param onSocket called with each socket; throws when the socket must not be used */
  constructor(inner: ChannelCredentials, onSocket: (socket: Socket) => void) {
    super();
    this.#inner = inner;
    this.#onSocket = onSocket;
  }

  override _isSecure(): boolean {
    return this.#inner._isSecure();
  }

  override _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  override _createSecureConnector(...parameters: ConnectorArguments): Connector {
    const connector = this.#inner._createSecureConnector(...parameters);
    return {
      connect: (socket) => {
        this.#onSocket(socket);
        return connector.connect(socket);
      },
      waitForReady: () => connector.waitForReady(),
      getCallCredentials: () => connector.getCallCredentials(),
      destroy: () => connector.destroy(),
    };
  }
}
