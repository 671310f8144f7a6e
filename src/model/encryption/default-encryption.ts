/** The cluster's setting that encrypts new networks, and what it makes of a network's specification. The module is pure. */
import type { ClusterSpec, NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { internalLabel, type Label, oneOf } from "../labels/label.js";
import { ENCRYPTIONS, type Encryption, leavesEncryptionOpen, optionsFor } from "./network-encryption.js";

/** With "pending", `tsctl setup` has created the cluster, and has not found a kind yet that passes between its hosts. */
export type EncryptionDefault = Encryption | "none" | "pending";

/** The values that users choose from. */
export const ENCRYPTION_DEFAULTS = [...ENCRYPTIONS, "none"] as const;

export const DEFAULT_ENCRYPTION_LABEL = "tswarm.network-encryption";
/** Marks a network whose kind of encryption is the cluster's choice, and not that of its creator. */
export const BY_DEFAULT_LABEL = "tswarm.encrypted-by-default";
/** Marks a cluster that init has created with the rule of public-traffic.ts. Older and migrated clusters lack it. */
export const ENCRYPTS_PUBLIC_LABEL = "tswarm.encrypts-public-traffic";

export const DEFAULT_ENCRYPTION_LABELS: readonly Label[] = [
  {
    name: DEFAULT_ENCRYPTION_LABEL,
    places: ["cluster"],
    description: "the encryption of new networks",
    form: oneOf(...ENCRYPTION_DEFAULTS).form!,
    parse: oneOf(...ENCRYPTION_DEFAULTS, "pending").parse!,
  },
  internalLabel(BY_DEFAULT_LABEL, "network"),
  internalLabel(ENCRYPTS_PUBLIC_LABEL, "cluster"),
];

export function encryptionDefaultOf(cluster: ClusterSpec | undefined): EncryptionDefault {
  const text = cluster?.annotations?.labels[DEFAULT_ENCRYPTION_LABEL];
  return [...ENCRYPTIONS, "pending" as const].find((one) => one === text) ?? "none";
}

/** Returns the network with the cluster's kind of encryption, unless it names a kind or declines encryption. */
export function withDefaultEncryption(spec: NetworkSpec, setting: EncryptionDefault): NetworkSpec {
  const { annotations, driverConfig } = spec;
  if (setting === "none" || !annotations || !leavesEncryptionOpen(driverConfig?.options)) return spec;
  const options = { ...optionsFor(setting === "pending" ? "ipsec" : setting), ...driverConfig?.options };
  return {
    ...spec,
    annotations: { ...annotations, labels: { ...annotations.labels, [BY_DEFAULT_LABEL]: "true" } },
    driverConfig: { name: driverConfig?.name || "overlay", options },
  };
}
