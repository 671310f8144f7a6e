/** Detects drift between the networks of a file and of the cluster. The module is pure. */

import type { NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Driver } from "../../api/generated/docker/swarmkit/v1/types.js";
import { BY_DEFAULT_LABEL, withDefaultEncryption } from "../../model/encryption/default-encryption.js";
import { ENCRYPTION_OPTIONS, encryptionOf } from "../../model/encryption/network-encryption.js";
import { CLOSED_DNS_LABEL } from "../../model/network/internal-dns.js";
import { NEW_NETWORK_LABEL } from "../../model/network/ipv6-egress.js";
import { freeText } from "./field-text.js";
import { differingFields } from "./service-fields.js";

/** An option of a network that the file has otherwise than the cluster. */
export interface NetworkDrift {
  readonly network: string;
  readonly option: string;
  readonly inCluster: string;
  readonly inFile: string;
  /** Set if only Docker's leader prevents the change. */
  readonly needsUpgrade?: true;
  readonly obstacle?: NetworkObstacle | undefined;
}

/** Why a deployment does not replace a network. */
export type NetworkObstacle =
  | { readonly kind: "unasked" | "driver" }
  | { readonly kind: "services"; readonly services: readonly string[] }
  | { readonly kind: "subnet"; readonly subnet: string };

export function restrictsAccess({ option }: NetworkDrift): boolean {
  return option === "internal" || option === "encryption";
}

const NOTHING = "none";
/** The options that the allocator chooses when the file omits them. */
const CHOSEN = new Set(["subnets", "gateways", "address ranges"]);

/** Compares a network of the cluster with what the file says of it. */
export function networkDrift(live: NetworkSpec, wanted: NetworkSpec): readonly NetworkDrift[] {
  const chosen = live.annotations?.labels[BY_DEFAULT_LABEL] ? encryptionOf(live.driverConfig?.options) : undefined;
  const inCluster = optionsOf(live);
  const inFile = optionsOf(withDefaultEncryption(wanted, chosen ?? "none"));
  const isFree = (option: string) => CHOSEN.has(option) && !inFile.has(option);
  return differingFields(inCluster, inFile)
    .filter((option) => !isFree(option))
    .map((option) => ({
      network: wanted.annotations?.name ?? "",
      option,
      inCluster: inCluster.get(option) ?? NOTHING,
      inFile: inFile.get(option) ?? NOTHING,
    }));
}

/** The driver options for encryption. They have several equivalent spellings, so their effect is compared instead. */
const ENCRYPTION = new Set(ENCRYPTION_OPTIONS.map((option) => `driver option ${option}`));

function optionsOf(spec: NetworkSpec): ReadonlyMap<string, string> {
  const configs = spec.ipam?.configs ?? [];
  const all = (name: string, key: "subnet" | "gateway" | "range"): (readonly [string, string])[] => {
    const given = configs.flatMap((config) => config[key] || []).sort();
    return given.length > 0 ? [[name, given.join(", ")]] : [];
  };
  return new Map([
    ["driver", spec.driverConfig?.name || "overlay"],
    ...recordOf("driver option", spec.driverConfig).filter(([option]) => !ENCRYPTION.has(option)),
    ["encryption", encryptionOf(spec.driverConfig?.options) ?? NOTHING],
    ["address driver", spec.ipam?.driver?.name || "default"],
    ...recordOf("address driver option", spec.ipam?.driver),
    ...all("subnets", "subnet"),
    ...all("gateways", "gateway"),
    ...all("address ranges", "range"),
    ...configs.flatMap(({ reserved }) =>
      Object.entries(reserved).map(([name, address]) => [`reserved address ${name}`, address] as const),
    ),
    ["internal", String(spec.internal)],
    ["attachable", String(spec.attachable)],
    ["IPv6", String(spec.ipv6Enabled || configs.some(({ subnet }) => subnet.includes(":")))],
    ...Object.entries(spec.annotations?.labels ?? {})
      .filter(([key]) => ![BY_DEFAULT_LABEL, NEW_NETWORK_LABEL, CLOSED_DNS_LABEL].includes(key))
      .map(([key, value]) => [`label ${key}`, freeText(value)] as const),
  ]);
}

function recordOf(name: string, driver: Driver | undefined): (readonly [string, string])[] {
  return Object.entries(driver?.options ?? {}).map(([key, value]) => [`${name} ${key}`, freeText(value)]);
}
