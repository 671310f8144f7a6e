/** Says why OpenSSL has rejected the certificate of a peer. */
import type { TLSSocket } from "node:tls";

/** The codes for a certificate that is fine at another time. */
const VALIDITY_CODES: ReadonlySet<string> = new Set(["CERT_HAS_EXPIRED", "CERT_NOT_YET_VALID"]);

/** The part of Node's handle that has OpenSSL's words. It is not documented, so the code serves without it. */
interface WithHandle {
  readonly ssl?: { verifyError?(): Error | null } | null;
}

/** Returns OpenSSL's words, such as "permitted subtree violation". The socket must still be open. */
export function verifyErrorText(socket: TLSSocket): string {
  return (socket as WithHandle).ssl?.verifyError?.()?.message ?? String(socket.authorizationError);
}

/** Returns Node's code, or OpenSSL's words where Node has no code, as for a name constraint. */
export function verifyErrorCode(socket: TLSSocket): string {
  const code = String(socket.authorizationError);
  return code === "UNSPECIFIED" ? verifyErrorText(socket) : code;
}

export function isValidityError(socket: TLSSocket): boolean {
  return VALIDITY_CODES.has(String(socket.authorizationError));
}
