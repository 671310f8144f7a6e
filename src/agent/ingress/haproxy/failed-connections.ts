/** Reads what HAProxy tells of connections that fail before their first request. Other connections cost nothing. */
import { isIP } from "node:net";
import { RefusedSender_Fault as Fault, type RefusedSender } from "../../../api/generated/tswarm/v1/access_log.js";
import type { Refusal } from "../../../model/ingress/access-log.js";
import { ApiSession } from "./api-session.js";
import { pathsOf } from "./paths.js";
import { unlessSilent } from "./reload.js";

export type Sighting = Pick<RefusedSender, "address" | "fault">;

/** OpenSSL's SSL_R_WRONG_VERSION_NUMBER. Plain HTTP and old versions of TLS have other reasons. */
const NOT_TLS = "267";
const HEADER_DUMP = /^ +00000 {2}(?:PROXY (?:TCP[46]|UNKNOWN)|(?:(?:\\x00)?\\r\\n\s+\d+ {2}){3}QUIT\\n)/m;

/**
 * HAProxy's fixed text lacks OpenSSL's reason. The format that replaces it also applies to malformed requests, so it
 * ends with the usual one. Only their connections have come far enough to have `sess.client`.
 */
export function errorLogRules(format: string): readonly string[] {
  const start = "%ci:%cp %[ssl_fc_err,and(4095)] %[fc_err_str] {%[var(sess.client)]}";
  return [".if version_atleast(2.6)", `error-log-format '${start}${format}'`, ".endif"];
}

/** Returns where the usual format begins in the line of a malformed request; undefined for any other line. */
export function requestOffset(line: string): number | undefined {
  return /^[^{]*\{[^-}]+\}/.exec(line)?.[0].length;
}

/** Reads that format, or the fixed text. */
export function readFailedConnection(line: string): { readonly cause?: Refusal; readonly sighting?: Sighting } {
  const [peer = "", reason] = line.split(" ", 2);
  if (/Received .* PROXY protocol header/.test(line))
    return { cause: "proxy-header", sighting: sightingOf(peer, Fault.MISSING_HEADER) };
  if (!line.includes("SSL handshake")) return {};
  return { cause: "tls-handshake", sighting: reason === NOT_TLS ? sightingOf(peer, Fault.NOT_TLS) : undefined };
}

/** Returns the sender of the last malformed request on port 80, if that was a header of the PROXY protocol. */
export async function observeLastHeader(folder: string): Promise<(Sighting & { readonly id: string }) | undefined> {
  const ask = (session: ApiSession): Promise<string> => session.ask("show errors http request");
  const dump = (await unlessSilent(ApiSession.with(pathsOf(folder).workerSocket, ask))) ?? "";
  const [id = "", peer = ""] = /event #\d+, src (\S+)/.exec(dump) ?? [];
  const sighting = HEADER_DUMP.test(dump) ? sightingOf(peer, Fault.UNEXPECTED_HEADER) : undefined;
  return sighting && { ...sighting, id };
}

function sightingOf(peer: string, fault: Fault): Sighting | undefined {
  const address = peer.replace(/^::ffff:|:\d+$/g, "");
  return isIP(address) === 0 ? undefined : { address, fault };
}
