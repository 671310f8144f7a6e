/** This module checks what may be changed about the cluster. It is pure. */

import type { ClusterSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type CAConfig, ExternalCA_CAProtocol as Protocol } from "../../api/generated/docker/swarmkit/v1/types.js";
import { durationMs } from "../../api/time.js";
import { labelsAt } from "../../model/labels/label-faults.js";
import { invalidArgument } from "../../rpc/status-error.js";
import { MIN_NODE_CERTIFICATE_EXPIRY_MS, nodeCertificateExpiryMs, normalizedPem } from "../ca/cluster-root.js";
import { httpsAddress } from "../ca/external/tls-probe.js";
import type { SpecFeatures } from "./validation/service-labels.js";
import { checkLabels, labelRegistry } from "./validation/service-labels.js";

/** This is more than a cluster has use for; the number is limited because each external CA is asked in turn. */
const MAX_EXTERNAL_CAS = 16;
/** Ticks are limited because elections must not take hours; the snapshot interval and similar settings have no such limit. */
const MAX_TICKS = 1000;
/** The longest certificate lifetime. A century is far beyond the life of a root, so a longer one is a mistake. */
const MAX_EXPIRY_MS = 100 * 365 * 86_400_000;

/**
 * Validates a cluster specification against the one that it replaces.
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkClusterSpec(spec: ClusterSpec, before: ClusterSpec | undefined, features: SpecFeatures): void {
  if (spec.annotations?.name !== before?.annotations?.name) {
    throw invalidArgument("modification of cluster name is not allowed");
  }
  checkLabels(
    labelsAt("cluster", spec.annotations?.labels),
    labelsAt("cluster", before?.annotations?.labels),
    labelRegistry(features),
  );
  checkRaft(spec);
  if (durationMs(spec.dispatcher?.heartbeatPeriod, 0) <= 0) {
    throw invalidArgument("heartbeat time period must be greater than 0");
  }
  if (spec.caConfig) checkCa(spec.caConfig);
  if (spec.taskDefaults?.logDriver && spec.taskDefaults.logDriver.name === "") {
    throw invalidArgument("the default log driver has no name");
  }
}

function checkRaft({ raft }: ClusterSpec): void {
  if (!raft) throw invalidArgument("the Raft settings are missing");
  if (raft.snapshotInterval < 1) throw invalidArgument("the snapshot interval must be at least 1");
  const { electionTick, heartbeatTick } = raft;
  if (heartbeatTick < 1) throw invalidArgument("heartbeat ticks must be at least 1");
  if (electionTick <= heartbeatTick || electionTick > MAX_TICKS) {
    throw invalidArgument(`election ticks must be greater than heartbeat ticks, and at most ${MAX_TICKS}`);
  }
}

function checkCa(config: CAConfig): void {
  const expiryMs = nodeCertificateExpiryMs(config);
  if (expiryMs < MIN_NODE_CERTIFICATE_EXPIRY_MS) throw invalidArgument("minimum certificate expiry time is: 1h0m0s");
  if (expiryMs > MAX_EXPIRY_MS) throw invalidArgument("maximum certificate expiry time is 100 years");
  if (config.externalCas.length > MAX_EXTERNAL_CAS) {
    throw invalidArgument(`more than ${MAX_EXTERNAL_CAS} external CAs`);
  }
  for (const { protocol, url, caCert } of config.externalCas) {
    if (protocol !== Protocol.CFSSL) throw invalidArgument("unknown external CA protocol: only cfssl is supported");
    if (!httpsAddress(url)) throw invalidArgument(`external CA "${url}": must be an https URL`);
    if (caCert.length > 0) checkPem(url, caCert);
  }
}

function checkPem(url: string, caCert: Buffer): void {
  try {
    normalizedPem(caCert);
  } catch (error) {
    throw invalidArgument(`external CA "${url}": invalid root certificate: ${(error as Error).message}`);
  }
}
