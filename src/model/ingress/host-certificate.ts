/** What the status of a host's certificate means, for the diagnosis, the dashboard and the metrics. This module is pure. */
import type { CertificateStatus } from "../../api/generated/tswarm/v1/ingress.js";
import { timestampMs } from "../../api/time.js";

export type CertificateState = "valid" | "missing" | "expired";

/** Lifetimes range from days to years, so "soon" is a part of the lifetime, within a bound. The alert rules use the same figures. */
const LAST_PART = 0.2;
const MAX_NOTICE_MS = 30 * 86_400_000;

export function certificateState({ notAfter }: CertificateStatus, nowMs: number): CertificateState {
  if (!notAfter) return "missing";
  return timestampMs(notAfter) > nowMs ? "valid" : "expired";
}

export function expiresSoon({ notBefore, notAfter }: CertificateStatus, nowMs: number): boolean {
  const endMs = timestampMs(notAfter);
  return endMs - nowMs < Math.min(MAX_NOTICE_MS, LAST_PART * (endMs - timestampMs(notBefore)));
}

/** Returns the name of the secret that holds the certificate; undefined for one that the leader obtains. */
export function secretOf({ source }: CertificateStatus): string | undefined {
  return /^secret:(.*)/.exec(source)?.[1];
}
