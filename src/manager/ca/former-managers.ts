/**
 * A former manager has the root's key on its disk, so its certificates never run out. Once its node is removed, it
 * stays on the blacklist until the root is rotated. Docker keeps an entry without an expiry too.
 */
import type { Cluster } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { timestampOf } from "../../api/time.js";
import { attempt } from "../../async/attempt.js";
import { readCertificates } from "../../security/pki/parse-certificate.js";
import type { StoreReader } from "../../store/tables.js";
import type { Transaction } from "../../store/transaction.js";
import { addExtension, jsonCodec, Records } from "../resource-records.js";
import { nodeCertificateExpiryMs, trustedRoots } from "./cluster-root.js";

interface FormerManager {
  readonly nodeId: string;
  /** The public keys of the roots that were trusted when it ceased to be a manager, in base64. */
  readonly rootKeys: readonly string[];
}

const FORMER_MANAGERS = new Records<FormerManager>(
  "tswarm.former-manager",
  "tswarm.FormerManager",
  jsonCodec(),
  ({ nodeId }) => nodeId,
);

export function noteFormerManager(tx: Transaction, nodeId: string): void {
  const rootKeys = rootKeysOf(tx.all("cluster")[0]);
  if (rootKeys.length === 0) return;
  addExtension(tx, FORMER_MANAGERS.kind);
  FORMER_MANAGERS.put(tx, { nodeId, rootKeys });
}

/** Lists the former managers that can be forgotten, and those whose entries on the blacklist must lose their expiry. */
export function planFormerManagers(read: StoreReader): readonly { nodeId: string; action: "forget" | "keep out" }[] {
  const [cluster] = read.all("cluster");
  const all = FORMER_MANAGERS.all(read);
  const trusted = all.length > 0 ? rootKeysOf(cluster) : [];
  if (!cluster || trusted.length === 0) return [];
  return all.flatMap(({ nodeId, rootKeys }) => {
    const action = rootKeys.some((key) => trusted.includes(key)) ? "keep out" : "forget";
    const entry = cluster.blacklistedCertificates[nodeId];
    const isDone = action === "keep out" && (read.get("node", nodeId) || (entry && !entry.expiry));
    return isDone ? [] : [{ nodeId, action }];
  });
}

export function settleFormerManagers(tx: Transaction, nowMs: number): void {
  for (const { nodeId, action } of planFormerManagers(tx)) {
    if (action === "forget") FORMER_MANAGERS.remove(tx, nodeId);
    if (tx.get("node", nodeId)) continue;
    const cluster = tx.all("cluster")[0]!;
    // As a worker, it may have got a certificate of the next root before it was removed.
    const lastMs = nowMs + nodeCertificateExpiryMs(cluster.spec?.caConfig);
    const entry = { expiry: action === "forget" ? timestampOf(lastMs) : undefined };
    tx.update("cluster", {
      ...cluster,
      blacklistedCertificates: { ...cluster.blacklistedCertificates, [nodeId]: entry },
    });
  }
}

function rootKeysOf(cluster: Cluster | undefined): readonly string[] {
  const rootCa = cluster?.rootCa;
  const roots = rootCa && attempt(() => readCertificates(trustedRoots(rootCa)));
  return roots?.map(({ publicKeyDer }) => publicKeyDer.toString("base64")) ?? [];
}
