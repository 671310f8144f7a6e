/** Reads the settings of a cluster that init and update share. */

import type { Command } from "commander";
import type { ClusterSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Annotations, CAConfig, type ExternalCA, RaftConfig } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Duration } from "../../api/generated/google/protobuf/duration.js";
import {
  DEFAULT_ENCRYPTION_LABEL,
  ENCRYPTION_DEFAULTS,
  type EncryptionDefault,
} from "../../model/encryption/default-encryption.js";
import { INTERNAL_DNS_CHOICES, INTERNAL_DNS_LABEL, type InternalDns } from "../../model/network/internal-dns.js";
import { IPV6_EGRESS_LABEL } from "../../model/network/ipv6-egress.js";
import { DRIVER_CHOICES, DRIVER_LABEL, type DriverChoice } from "../../model/network/load-balancing.js";
import { GRACE_PERIOD_FORM, GRACE_PERIOD_LABEL, isGracePeriod } from "../../model/nodes/certificate-grace.js";
import { repeated } from "../command-maker.js";
import { UsageError } from "../failure.js";
import { type FlagReader, withoutUndefined } from "../flag-reader.js";
import { oneOf, parseWhole } from "../values/amount.js";
import { durationMs, parseDuration } from "../values/duration.js";
import { parseExternalCa } from "./external-ca.js";

/** The settings; each is undefined unless its flag was given. */
export interface ClusterSettings {
  readonly autolock?: boolean;
  readonly certExpiry?: Duration;
  readonly certGracePeriod?: string;
  readonly externalCas?: readonly ExternalCA[];
  readonly heartbeatPeriod?: Duration;
  readonly internalDns?: InternalDns;
  readonly ipv6Egress?: "true" | "false";
  readonly keepOldSnapshots?: number;
  readonly loadBalancer?: DriverChoice;
  readonly networkEncryption?: EncryptionDefault;
  readonly snapshotInterval?: number;
  readonly logEntriesForSlowFollowers?: number;
  readonly taskHistoryLimit?: number;
}

/** The lower bound that the cluster enforces, the same as SwarmKit's. */
const MIN_CERT_EXPIRY_MS = 3_600_000;
/** The values that a new cluster has unless others are given. */
const RAFT_DEFAULTS: Partial<RaftConfig> = {
  snapshotInterval: 10_000,
  logEntriesForSlowFollowers: 500,
  heartbeatTick: 1,
  electionTick: 10,
};

/** Adds to `init` the settings for the certificates and heartbeats of nodes, with their defaults. */
export function addInitNodeSettingFlags(command: Command): void {
  command
    .option("--cert-expiry <duration>", "Validity period for node certificates (default: 2160h)")
    .option("--dispatcher-heartbeat <duration>", "Dispatcher heartbeat period (default: 5s)")
    .option(
      "--external-ca <ca>",
      "External certificate signing endpoint: protocol=cfssl,url=URL,cacert=FILE (repeatable)",
      repeated,
    );
}

/** Adds to `init` the settings for how much history the managers keep, with their defaults. */
export function addInitRetentionFlags(command: Command): void {
  command
    .option("--max-snapshots <number>", "Number of additional Raft snapshots to retain (default: 0)")
    .option("--snapshot-interval <entries>", "Number of log entries between Raft snapshots (default: 10000)")
    .option("--task-history-limit <number>", "Task history retention limit per slot (default: 5)");
}

/** Adds the settings to `update`, where one that is not given keeps its value. */
export function addClusterSettingFlags(command: Command): void {
  command
    .option("--cert-expiry <duration>", "Validity period for newly issued node certificates")
    .option(
      "--cert-grace-period <duration>",
      "How long after its expiry a node may still renew its certificate, or off",
    )
    .option(
      "--external-ca <ca>",
      "External certificate signing endpoint: protocol=cfssl,url=URL,cacert=FILE (repeatable)",
      repeated,
    )
    .option("--dispatcher-heartbeat <duration>", "Dispatcher heartbeat period")
    .option(
      "--load-balancer <driver>",
      "Load balancer of all nodes (ipvs, nftables, auto); the change resets open connections to services",
    )
    .option(
      "--ipv6-egress <on>",
      "Let new tasks on networks with IPv6, or on hosts without IPv4, connect to IPv6 addresses (true, false)",
    )
    .option(
      "--internal-dns <mode>",
      "Whether new tasks that have only internal networks can resolve external names (closed: no; open: yes; auto: only on networks created by Docker or before version 0.5.0)",
    )
    .option("--network-encryption <kind>", "Encryption of new networks (ipsec, wireguard, none)")
    .option("--max-snapshots <number>", "Number of additional Raft snapshots to retain")
    .option("--snapshot-interval <entries>", "Number of log entries between Raft snapshots")
    .option(
      "--log-entries-for-slow-followers <entries>",
      "Number of log entries to retain after a snapshot, for slow followers",
    )
    .option("--task-history-limit <number>", "Task history retention limit per slot");
}

/** Reads all cluster settings except --autolock, which has another form in init than in update. @throws UsageError */
export function readClusterSettings(flags: FlagReader): ClusterSettings {
  return withoutUndefined({
    certExpiry: flags.value("--cert-expiry", parseCertExpiry),
    certGracePeriod: flags.value("--cert-grace-period", parseGracePeriod),
    externalCas: flags.valuesIfGiven("--external-ca", parseExternalCa),
    heartbeatPeriod: flags.value("--dispatcher-heartbeat", parseHeartbeat),
    internalDns: flags.value("--internal-dns", oneOf(...INTERNAL_DNS_CHOICES)),
    ipv6Egress: flags.value("--ipv6-egress", oneOf("true", "false")),
    keepOldSnapshots: flags.value("--max-snapshots", parseWhole),
    loadBalancer: flags.value("--load-balancer", oneOf(...DRIVER_CHOICES)),
    networkEncryption: flags.value("--network-encryption", parseEncryption),
    snapshotInterval: flags.value("--snapshot-interval", (text, flag) => parseWhole(text, flag, 1)),
    logEntriesForSlowFollowers: flags.value("--log-entries-for-slow-followers", parseWhole),
    taskHistoryLimit: flags.value("--task-history-limit", parseHistoryLimit),
  });
}

/** Returns the specification with these settings. A setting without any value gets the one that new clusters have. */
export function withSettings(spec: ClusterSpec, settings: ClusterSettings): ClusterSpec {
  const { certExpiry, externalCas, heartbeatPeriod, taskHistoryLimit, autolock, loadBalancer } = settings;
  const { keepOldSnapshots, snapshotInterval, logEntriesForSlowFollowers } = settings;
  const raft = withoutUndefined({ keepOldSnapshots, snapshotInterval, logEntriesForSlowFollowers });
  const ca = withoutUndefined({ nodeCertExpiry: certExpiry, externalCas });
  const labels = withoutUndefined({
    [GRACE_PERIOD_LABEL]: settings.certGracePeriod,
    [INTERNAL_DNS_LABEL]: settings.internalDns,
    [IPV6_EGRESS_LABEL]: settings.ipv6Egress,
    [DRIVER_LABEL]: loadBalancer,
    [DEFAULT_ENCRYPTION_LABEL]: settings.networkEncryption,
  });
  return {
    ...spec,
    ...(isEmpty(labels) ? {} : { annotations: withLabels(spec.annotations, labels) }),
    ...(autolock === undefined ? {} : { encryptionConfig: { autoLockManagers: autolock } }),
    ...(heartbeatPeriod ? { dispatcher: { heartbeatPeriod } } : {}),
    ...(taskHistoryLimit === undefined ? {} : { orchestration: { taskHistoryRetentionLimit: taskHistoryLimit } }),
    ...(isEmpty(raft) ? {} : { raft: { ...(spec.raft ?? RaftConfig.fromPartial(RAFT_DEFAULTS)), ...raft } }),
    ...(isEmpty(ca) ? {} : { caConfig: { ...(spec.caConfig ?? CAConfig.fromPartial({})), ...ca } }),
  };
}

function withLabels(annotations: Annotations | undefined, labels: Readonly<Record<string, string>>): Annotations {
  return Annotations.fromPartial({ ...annotations, labels: { ...annotations?.labels, ...labels } });
}

const FIELDS: Readonly<Record<keyof ClusterSettings, string>> = {
  autolock: "encryptionConfig.autoLockManagers",
  certExpiry: "caConfig.nodeCertExpiry",
  certGracePeriod: "annotations.labels",
  externalCas: "caConfig.externalCas",
  heartbeatPeriod: "dispatcher.heartbeatPeriod",
  internalDns: "annotations.labels",
  ipv6Egress: "annotations.labels",
  keepOldSnapshots: "raft.keepOldSnapshots",
  loadBalancer: "annotations.labels",
  networkEncryption: "annotations.labels",
  snapshotInterval: "raft.snapshotInterval",
  logEntriesForSlowFollowers: "raft.logEntriesForSlowFollowers",
  taskHistoryLimit: "orchestration.taskHistoryRetentionLimit",
};

/** Returns the paths of the fields that these settings have in a specification. */
export function fieldsOf(settings: ClusterSettings): readonly string[] {
  return Object.keys(settings).map((name) => FIELDS[name as keyof ClusterSettings]);
}

/** Reads the lifetime of certificates, which is at least an hour. @throws UsageError */
export function parseCertExpiry(text: string, flag: string): Duration {
  const expiry = parseDuration(text, flag);
  if (durationMs(expiry) < MIN_CERT_EXPIRY_MS)
    throw new UsageError(`${flag}: "${text}" is too short: must be at least 1h`);
  return expiry;
}

function parseGracePeriod(text: string, flag: string): string {
  if (isGracePeriod(text)) return text;
  throw new UsageError(`${flag}: "${text}" is not ${GRACE_PERIOD_FORM}`);
}

/** Only `tsctl setup` passes "pending", so the error does not offer it. */
function parseEncryption(text: string, flag: string): EncryptionDefault {
  return text === "pending" ? text : oneOf(...ENCRYPTION_DEFAULTS)(text, flag);
}

function parseHeartbeat(text: string, flag: string): Duration {
  const period = parseDuration(text, flag);
  if (durationMs(period) === 0) throw new UsageError(`${flag}: "${text}" is too short: must be greater than 0`);
  return period;
}

/** Reads the limit of the task history; with a negative one nothing is ever removed. */
function parseHistoryLimit(text: string, flag: string): number {
  return text === "-1" ? -1 : parseWhole(text, flag);
}

export function isEmpty(values: object): boolean {
  return Object.keys(values).length === 0;
}
