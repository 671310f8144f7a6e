/** Checks the node's two certificates: who can read their keys, and how long they are valid. */
import { X509Certificate } from "node:crypto";
import { dirname, join } from "node:path";
import { lifetimeText } from "../../../api/time.js";
import { readIfExists } from "../../../host/missing-file.js";
import type { SecurityProbeContext } from "./context.js";
import { listed, octal, openTo, statOf } from "./files.js";
import { fail, pass, type SecurityFinding, type SecurityProbe, unknown, warn } from "./probe.js";

const CERTIFICATE_FILE = "swarm-node.crt";
const KEY_FILE = "swarm-node.key";
const FILES = ["swarm-root-ca.crt", CERTIFICATE_FILE, KEY_FILE];
/** The fraction of its lifetime by which a certificate is due for renewal, as in src/security/node-certificate/renewal-times.ts. */
const RENEWED_BY = 0.8;
/** The further fraction of the lifetime that passes without a warning, so that a failed renewal has time to be retried. */
const RENEWAL_GRACE = 0.05;

/** Returns the folder with the agent's certificate. */
export function agentCertificates(context: SecurityProbeContext): string | undefined {
  return folderIn(context, "certificates");
}

function managerCertificates(context: SecurityProbeContext): string | undefined {
  return folderIn(context, join("manager", "certificates"));
}

function folderIn({ info }: SecurityProbeContext, name: string): string | undefined {
  return info && info.stateDir !== "" && info.nodeId !== "" ? join(info.stateDir, name) : undefined;
}

/** Reads the agent's certificate, its key and the roots as PEM; undefined when there are none. @throws when they may not be read */
export function agentIdentity(
  context: SecurityProbeContext,
): { roots: string; certificate: string; key: string } | undefined {
  const folder = agentCertificates(context);
  if (folder === undefined) return undefined;
  const [roots, certificate, key] = FILES.map((name) => readIfExists(join(folder, name)));
  return roots && certificate && key ? { roots, certificate, key } : undefined;
}

export const agentFiles: SecurityProbe = {
  name: "agent certificate files",
  describe: "only root can read the agent's key",
  remedy:
    "make root the owner of the files, with mode 600 for the key and 644 for the certificates; if other users could read the key, let the node leave and join again",
  probe: async (context) => filesIn(agentCertificates(context), context.agent?.uid ?? 0),
};

export const managerFiles: SecurityProbe = {
  name: "manager certificate files",
  describe: "only the manager's user can read the manager's key",
  remedy:
    "make the manager's user the owner of the files, with mode 600 for the key; if other users could read the key, demote and promote the node",
  probe: async (context) => {
    const folder = managerCertificates(context);
    const owner = folder === undefined ? undefined : statOf(dirname(folder))?.uid;
    return owner === undefined ? undefined : filesIn(folder, context.manager?.uid ?? owner);
  },
};

function filesIn(folder: string | undefined, uid: number): SecurityFinding | undefined {
  const inside = folder === undefined ? undefined : statOf(folder);
  if (folder === undefined || inside === undefined) return undefined;
  const faults: string[] = [];
  if ((inside.mode & 0o022) !== 0) faults.push(`${folder} has mode ${octal(inside.mode)}`);
  for (const name of FILES) {
    const path = join(folder, name);
    const stats = statOf(path);
    if (stats === undefined) {
      faults.push(`${path} is missing`);
      continue;
    }
    if (stats.uid !== uid) faults.push(`${path} belongs to user ${stats.uid}, not ${uid}`);
    const open = name === KEY_FILE ? openTo(stats) : (stats.mode & 0o022) !== 0 ? `mode ${octal(stats.mode)}` : "";
    if (open !== "") faults.push(`${path} has ${open}`);
  }
  return faults.length > 0 ? fail(listed(faults)) : pass(`${folder}: owned by user ${uid}, key ${octal(0o600)}`);
}

export const agentExpiry: SecurityProbe = {
  name: "agent certificate",
  describe: "the agent's certificate is valid and is renewed in time",
  remedy:
    "check that a manager is reachable and that the clocks are in sync; if an expired certificate is not renewed, let the node leave and join again",
  probe: async (context) => expiryIn(agentCertificates(context), context.nowMs),
};

export const managerExpiry: SecurityProbe = {
  name: "manager certificate",
  describe: "the manager's certificate is valid and is renewed in time",
  remedy:
    "check that the cluster has a leader and that the clocks are in sync; restart the manager to renew immediately",
  probe: async (context) => expiryIn(managerCertificates(context), context.nowMs),
};

function expiryIn(folder: string | undefined, nowMs: number): SecurityFinding | undefined {
  const pem = folder === undefined ? undefined : readIfExists(join(folder, CERTIFICATE_FILE));
  if (pem === undefined) return undefined;
  const { validFrom, validTo } = new X509Certificate(pem);
  return judgeValidity(Date.parse(validFrom), Date.parse(validTo), nowMs);
}

/** Judges a certificate's validity; all times are in milliseconds since 1970. */
export function judgeValidity(notBeforeMs: number, notAfterMs: number, nowMs: number): SecurityFinding {
  const lifetimeMs = notAfterMs - notBeforeMs;
  if (!(lifetimeMs > 0)) return unknown("its dates cannot be read");
  if (nowMs >= notAfterMs) return fail(`it expired ${lifetimeText(nowMs - notAfterMs)} ago`);
  if (nowMs < notBeforeMs) return fail(`it is not valid before ${new Date(notBeforeMs).toISOString()}`);
  const passed = (nowMs - notBeforeMs) / lifetimeMs;
  const text = `expires in ${lifetimeText(notAfterMs - nowMs)}, ${Math.floor(passed * 100)} % of its lifetime used`;
  return passed > RENEWED_BY + RENEWAL_GRACE ? warn(`${text}; it should have been renewed`) : pass(text);
}
