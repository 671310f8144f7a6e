/**
 * Reads and writes the labels of the cluster that say which tokens open the dashboard, one for each name. As with client certificates, removing a label
 * revokes its token, and every manager knows at once. A label holds only the token's hash.
 */
import { createHash, randomBytes } from "node:crypto";
import { utcText } from "../../api/time.js";
import type { Labels } from "./client-labels.js";

const PREFIX = "tswarm.dashboard-token.";
/** It lets tsctl and scanners of repositories recognize a token. */
const TOKEN_PREFIX = "SWMDSH-1-";
/** The fourth word of the label. A label of 0.6.0 or earlier has only three. */
const RESTORE_RIGHT = "restore";

export interface DashboardToken {
  readonly name: string;
  readonly hash: string;
  readonly role: "viewer" | "operator";
  /** Whether an operator may also restore volumes. */
  readonly canRestore?: boolean;
  /** The expiry time in milliseconds since 1970, exact to the second. */
  readonly expiresMs: number;
}

/** Returns 256 random bits as text. */
export function newSecret(): string {
  return randomBytes(32).toString("hex");
}

export function newDashboardToken(): string {
  return TOKEN_PREFIX + newSecret();
}

/** A random secret of this length cannot be found from its hash, so the hash needs neither a salt nor to be slow. */
export function hashOfSecret(secret: string): string {
  return `sha256:${createHash("sha256").update(secret).digest("hex")}`;
}

/** Returns the tokens that the labels describe, sorted by name. Other labels are ignored. */
export function dashboardTokens(labels: Labels = {}): readonly DashboardToken[] {
  return Object.entries(labels)
    .flatMap(([key, value]): DashboardToken[] => {
      const [hash = "", role = "", until = "", ...rights] = value.split(" ");
      const expiresMs = Date.parse(until);
      if (!key.startsWith(PREFIX) || Number.isNaN(expiresMs)) return [];
      const token = { name: key.slice(PREFIX.length), hash, expiresMs };
      if (role !== "operator") return [{ ...token, role: "viewer" }];
      return [{ ...token, role, ...(rights.includes(RESTORE_RIGHT) && { canRestore: true }) }];
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function withToken(labels: Labels, { name, hash, role, expiresMs, canRestore }: DashboardToken): Labels {
  return {
    ...labels,
    [PREFIX + name]: `${hash} ${role} ${utcText(expiresMs)}${canRestore ? ` ${RESTORE_RIGHT}` : ""}`,
  };
}

export function withoutToken(labels: Labels, name: string): Labels {
  return Object.fromEntries(Object.entries(labels).filter(([key]) => key !== PREFIX + name));
}
