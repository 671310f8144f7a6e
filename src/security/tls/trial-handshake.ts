/**
 * Tries a certificate in a real TLS handshake, in memory. OpenSSL enforces more than `checkChain` reads, such as name
 * constraints and the purposes of a CA, and only a handshake shows all of it.
 */
import { Duplex } from "node:stream";
import { connect, createServer, type TLSSocket } from "node:tls";
import type { NodeCertificate } from "../node-certificate/node-certificate.js";
import { crossSignedRootOf } from "./cross-signed-peer.js";
import { MIN_VERSION } from "./tls-identity.js";
import { isValidityError, verifyErrorText } from "./verify-error.js";

/** A handshake in memory takes milliseconds. The limit is long, so that a busy host blames no certificate. */
const TIMEOUT_MS = 60_000;

/**
 * Lets a server and a client that both have this certificate and these roots verify each other, as nodes do. A wrong
 * time is no fault here: an expired certificate has its own way back.
 * @returns why the handshake fails, in OpenSSL's words; undefined when it succeeds in both roles
 */
export async function handshakeFault(certificate: NodeCertificate): Promise<string | undefined> {
  const ends = connectedPair();
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error("the handshake timed out")), TIMEOUT_MS);
  });
  try {
    const [ofServer, ofClient] = await Promise.race([verdicts(certificate, ends), late]);
    if (ofServer === ofClient) return ofServer;
    return ofServer === undefined ? `${ofClient}, as a client` : `${ofServer}, as a server`;
  } catch (error) {
    const { reason, message } = error as Error & { readonly reason?: string };
    return reason ?? message;
  } finally {
    clearTimeout(timer);
    for (const end of ends) end.destroy();
  }
}

/** @returns what is wrong with the server's certificate, and with the client's */
async function verdicts(
  { certificatePem, keyPem, rootPem }: NodeCertificate,
  [near, far]: readonly [Duplex, Duplex],
): Promise<readonly (string | undefined)[]> {
  // Both sides go on after a rejection, as nodes do, and read the verdict afterwards.
  const options = {
    cert: certificatePem,
    key: keyPem,
    ca: rootPem,
    minVersion: MIN_VERSION,
    rejectUnauthorized: false,
  } as const;
  const server = createServer({ ...options, requestCert: true });
  const client = connect({ ...options, socket: near, checkServerIdentity: () => undefined });
  return await Promise.all([
    new Promise<string | undefined>((resolve, reject) => {
      client.on("error", reject).once("secureConnect", () => resolve(rejectionOf(client, rootPem)));
    }),
    new Promise<string | undefined>((resolve, reject) => {
      server.on("tlsClientError", reject).once("secureConnection", (socket) => {
        socket.on("error", reject);
        resolve(rejectionOf(socket, rootPem));
      });
      server.emit("connection", far);
    }),
  ]);
}

function rejectionOf(socket: TLSSocket, rootPem: string): string | undefined {
  if (socket.authorized || isValidityError(socket)) return undefined;
  return crossSignedRootOf(socket, { rootPem, nowMs: Date.now() }) ? undefined : verifyErrorText(socket);
}

function connectedPair(): readonly [Duplex, Duplex] {
  const endTo = (other: () => Duplex) =>
    new Duplex({
      read: () => undefined,
      write: (chunk: Buffer, _, done) => {
        // OpenSSL must not get an answer while it is still writing.
        const bytes = Buffer.from(chunk);
        setImmediate(() => other().destroyed || other().push(bytes));
        done();
      },
    });
  const near: Duplex = endTo(() => far);
  const far: Duplex = endTo(() => near);
  return [near, far];
}
