/** Writes the sections of the configuration that the access rules of all routes share. This module is pure. */
import { createHash } from "node:crypto";
import type { Paths } from "../paths.js";
import { ACCESS_SCRIPT, BACKEND_HEADER } from "./access-script.js";

export const RATE_PERIODS: readonly number[] = [1, 60, 3600];
/** Has a digest of each password that was found right. So its user needs the agent only once. */
export const SIGNED_IN = "kept/signed-in";
/** A full table forgets its oldest entries. One takes about 250 bytes. */
const MAX_ENTRIES = "100k";

export function rateTable(periodSeconds: number): string {
  return `kept/rate-${periodSeconds}`;
}

/** They need `defaults` before them. A HAProxy without Lua loads them too, and refuses the requests that need it. */
export function accessSections(paths: Paths): string {
  const table = (name: string, settings: string): string =>
    `  table ${name.replace("kept/", "")} size ${MAX_ENTRIES} ${settings}\n`;
  const rates = RATE_PERIODS.map((seconds) =>
    table(rateTable(seconds), `type string len 48 expire ${seconds}s store http_req_rate(${seconds}s)`),
  );
  return `frontend login
  # Lua has only plain sockets. Through this one, its questions get the balancing, the retries and the TLS of a backend.
  bind unix@${paths.sockets}/login mode 600
  http-request set-var(txn.backend) req.fhdr(${BACKEND_HEADER})
  http-request del-header ${BACKEND_HEADER}
  use_backend %[var(txn.backend)]

global
  localpeer self
.if version_atleast(3.1)
  tune.lua.bool-sample-conversion normal
.endif
.if feature(LUA)
  # Version ${createHash("sha256").update(ACCESS_SCRIPT).digest("hex").slice(0, 16)}
  lua-load-per-thread ${paths.accessScript}
.endif

peers kept
  # In a reload, the old worker hands these tables to the new one.
  peer self unix@${paths.sockets}/peer
${table(SIGNED_IN, "type binary len 32 expire 24h store http_req_cnt")}${rates.join("")}`;
}
