/** Derives the event of a change to the cluster object: its settings, keys, tokens and client certificates. The module is pure. */
import type { Cluster } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { EncryptionKey } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { FieldChange } from "../../api/generated/tswarm/v1/history.js";
import { utcText } from "../../api/time.js";
import { Fields } from "../../model/history/field-changes.js";
import { clientCertificates, clientLabel, limitText } from "../../model/labels/client-labels.js";
import type { NewEvent } from "../../store/cause.js";
import { unlockKeyOf } from "../autolock/cluster-key.js";
import { changesText, clippedChanges } from "./wording.js";

const TOKEN_LABELS = "tswarm.dashboard-token.";

export function clusterCreation(cluster: Cluster): NewEvent {
  return event(cluster, "create", "cluster created");
}

/** @returns undefined for a change that only the cluster itself needs to know */
export function clusterUpdate(before: Cluster, cluster: Cluster): NewEvent | undefined {
  const rotated = rotations(before, cluster);
  const clients = clientsOf(cluster).since(clientsOf(before));
  const settings = settingsOf(cluster).since(settingsOf(before));
  const phrases = [
    rootText(before, cluster),
    ...rotated.map(({ field }) => `${field} rotated`),
    ...clients.map(({ field, after }) => `${field} was ${after === "" ? "revoked" : "issued"}`),
    settings.length > 0 && `cluster updated${changesText(settings)}`,
  ].filter((phrase) => phrase);
  if (phrases.length === 0) return undefined;
  const changes = clippedChanges([...rotated, ...clients, ...settings]);
  return { ...event(cluster, "update", phrases.join("; ")), changes };
}

function rootText({ rootCa: before }: Cluster, { rootCa: now }: Cluster): string | undefined {
  if (before?.caCertHash !== now?.caCertHash) return "root CA rotation completed";
  const old = before?.rootRotation?.caCert;
  const next = now?.rootRotation?.caCert;
  if (next) return old?.equals(next) ? undefined : "root CA rotation started";
  return old && "root CA rotation canceled";
}

/** Lists the tokens and keys that have replaced earlier ones. */
function rotations(before: Cluster, cluster: Cluster): readonly FieldChange[] {
  const keysText = (keys: readonly EncryptionKey[]) => keys.map(({ key }) => key.toString("base64")).join();
  const secrets: Readonly<Record<string, (one: Cluster) => string | undefined>> = {
    "worker join token": ({ rootCa }) => rootCa?.joinTokens?.worker,
    "manager join token": ({ rootCa }) => rootCa?.joinTokens?.manager,
    "unlock key": (one) => unlockKeyOf(one)?.key.toString("base64"),
    "network keys": ({ networkBootstrapKeys }) => keysText(networkBootstrapKeys),
  };
  return Object.entries(secrets).flatMap(([field, read]) => {
    const old = read(before);
    const now = read(cluster);
    return old && now && old !== now ? [{ field, before: "", after: "", hidden: true }] : [];
  });
}

/** Collects who may connect from elsewhere. */
function clientsOf({ spec }: Cluster): Fields {
  const fields = new Fields();
  for (const [key, value] of Object.entries(spec?.annotations?.labels ?? {})) {
    // The value begins with the token's hash, which the role and the expiry follow.
    const terms = value.split(" ").slice(1).join(" until ") || "unknown";
    if (key.startsWith(TOKEN_LABELS)) fields.set(`dashboard token ${key.slice(TOKEN_LABELS.length)}`, terms);
  }
  for (const { name, isReadOnly, limit, expiresMs } of clientCertificates(spec?.annotations?.labels)) {
    const access = limit ? `images of ${limitText(limit)}` : isReadOnly ? "read-only" : "full access";
    fields.set(`client certificate ${name}`, `${access} until ${utcText(expiresMs)}`);
  }
  return fields;
}

function settingsOf({ spec }: Cluster): Fields {
  const { annotations, orchestration, raft, dispatcher, caConfig, taskDefaults, encryptionConfig } = spec ?? {};
  const fields = new Fields();
  const ofClients = new Set(clientCertificates(annotations?.labels).map((client) => clientLabel(client)[0]));
  const labels = Object.entries(annotations?.labels ?? {}).filter(
    ([key]) => !ofClients.has(key) && !key.startsWith(TOKEN_LABELS),
  );
  fields.setLabels("label", Object.fromEntries(labels));
  fields.set("task-history-limit", String(orchestration?.taskHistoryRetentionLimit ?? 0));
  fields.set("snapshot-interval", raft?.snapshotInterval);
  fields.set("max-snapshots", raft?.keepOldSnapshots);
  fields.set("log-entries-for-slow-followers", raft?.logEntriesForSlowFollowers);
  fields.set("heartbeat-tick", raft?.heartbeatTick);
  fields.set("election-tick", raft?.electionTick);
  fields.setDuration("dispatcher-heartbeat", dispatcher?.heartbeatPeriod);
  fields.setDuration("cert-expiry", caConfig?.nodeCertExpiry);
  // A URL may contain a password.
  if (caConfig?.externalCas.length) fields.hide("external-ca", JSON.stringify(caConfig.externalCas));
  fields.set("log-driver", taskDefaults?.logDriver?.name);
  fields.hideEach("log-opt", taskDefaults?.logDriver?.options);
  fields.set("autolock", String(encryptionConfig?.autoLockManagers ?? false));
  return fields;
}

function event({ id, spec }: Cluster, action: string, message: string): NewEvent {
  return { type: "cluster", id, action, attributes: { name: spec?.annotations?.name ?? "" }, message };
}
