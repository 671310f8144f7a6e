/**
 * TLS credentials for sockets of this host. Their certificates are self-signed: they encrypt, and prove nothing. Nodes connect by ./tls.
 */
import { ChannelCredentials, ServerCredentials } from "@grpc/grpc-js";
import type { CertifiedKey } from "./pki/private-key.js";

/** Trusts nobody. Without any roots, TLS would read those of the public web, which takes some 30 ms each time. */
const NO_ROOTS = Buffer.alloc(0);

export function serverCredentials({ certificatePem, keyPem }: CertifiedKey): ServerCredentials {
  return ServerCredentials.createSsl(
    NO_ROOTS,
    [{ cert_chain: Buffer.from(certificatePem), private_key: Buffer.from(keyPem) }],
    false,
  );
}

let trusting: ChannelCredentials | undefined;

/** Returns credentials that accept any certificate. All channels share them, since creating them takes some 10 ms. */
export function skipVerifyCredentials(): ChannelCredentials {
  trusting ??= ChannelCredentials.createSsl(NO_ROOTS, null, null, { rejectUnauthorized: false });
  return trusting;
}

/** Returns a peer's address in the form that grpc-js uses. @param address a socket's absolute path, or HOST:PORT */
export function grpcTarget(address: string): string {
  return address.startsWith("/") ? `unix:${address}` : `dns:${address}`;
}
