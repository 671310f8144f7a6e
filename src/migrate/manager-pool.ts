/** Connects to one of a cluster's managers, of either kind, and to the next one when a call fails. */
import { type Connection, openConnection } from "../client/connection.js";
import { ClientError } from "../client/failure.js";
import type { TlsSettings } from "../client/rpc/channel.js";
import type { SocketAddress } from "../client/socket-address.js";
import type { NodeCertificate } from "../security/node-certificate/node-certificate.js";

/** The timeout of one call. It is short, so that a manager that has just been demoted does not hold up a move. */
const CALL_TIMEOUT_MS = 10_000;

export function tlsOf({ rootPem, certificatePem, keyPem }: NodeCertificate): TlsSettings {
  return { roots: rootPem, certificate: certificatePem, key: keyPem };
}

export class ManagerPool {
  #addresses: readonly string[];
  #open: { readonly address: string; readonly connection: Connection } | undefined;

  /** @param addresses "HOST:PORT" each, the best first */
  constructor(
    addresses: readonly string[],
    private readonly tls: TlsSettings,
  ) {
    this.#addresses = addresses;
  }

  /** @throws ClientError when no manager is known */
  get connection(): Connection {
    const [address] = this.#addresses;
    if (address === undefined) throw new ClientError("this node knows no manager");
    this.#open ??= {
      address,
      connection: openConnection(tcpAddress(address), { timeoutMs: CALL_TIMEOUT_MS, tls: this.tls }),
    };
    return this.#open.connection;
  }

  /** Replaces the addresses. The connection stays if its manager is among them. */
  use(addresses: readonly string[]): void {
    if (addresses.length === 0) return;
    const present = addresses.filter((address) => address === this.#open?.address);
    if (present.length === 0) this.close();
    this.#addresses = [...new Set([...present, ...addresses])];
  }

  /** Turns to the next manager. */
  next(): void {
    this.close();
    this.#addresses = [...this.#addresses.slice(1), ...this.#addresses.slice(0, 1)];
  }

  /** Does the work with each manager in turn, until it succeeds. @throws the error of the last one */
  async withAny<Result>(work: (connection: Connection) => Promise<Result>): Promise<Result> {
    for (let left = this.#addresses.length; ; left--) {
      try {
        return await work(this.connection);
      } catch (error) {
        if (left <= 1 || !(error instanceof ClientError)) throw error;
        this.next();
      }
    }
  }

  close(): void {
    this.#open?.connection.close();
    this.#open = undefined;
  }
}

function tcpAddress(text: string): SocketAddress {
  const colon = text.lastIndexOf(":");
  return { kind: "tcp", host: text.slice(0, colon).replace(/^\[|\]$/g, ""), port: Number(text.slice(colon + 1)) };
}
