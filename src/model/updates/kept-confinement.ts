/** Keeps the stricter networks and the security options of a service through a rollback by hand. The module is pure. */
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type NetworkAttachmentConfig, Privileges } from "../../api/generated/docker/swarmkit/v1/types.js";
import { encryptionOf } from "../encryption/network-encryption.js";
import { areVersionsOfOneNetwork } from "../network/replaced-networks.js";
import { serviceNetworks } from "../service-spec.js";
import { containerOf } from "../workload.js";
import { securityOptions } from "./protections.js";

export interface KeptConfinement {
  readonly spec: ServiceSpec;
  /** As noun phrases. */
  readonly kept: readonly string[];
}

/** @param staying the networks that services stay on, in the order of preference */
export function withStricterNetworks(
  earlier: ServiceSpec,
  networkOf: (id: string) => Network | undefined,
  staying: readonly Network[],
): KeptConfinement {
  const own = serviceNetworks(earlier).map(({ target }) => target);
  const free = staying.filter(({ id }) => !own.includes(id));
  const successors = new Map<string, Network>();
  for (const old of own.flatMap((id) => networkOf(id) ?? [])) {
    const successor = free.find((one) => areVersionsOfOneNetwork(one, old) && isStricter(one, old));
    if (successor) successors.set(old.id, successor);
  }
  if (successors.size === 0) return { spec: earlier, kept: [] };
  const moved = (one: NetworkAttachmentConfig): NetworkAttachmentConfig => ({
    ...one,
    target: successors.get(one.target)?.id ?? one.target,
  });
  const task = earlier.task && { ...earlier.task, networks: earlier.task.networks.map(moved) };
  return {
    spec: { ...earlier, task, networks: earlier.networks.map(moved) },
    kept: [...successors.values()].map(({ spec }) => `the present network ${spec?.annotations?.name}`),
  };
}

export function withSecurityOptionsOf(present: ServiceSpec, earlier: ServiceSpec): KeptConfinement {
  const container = containerOf(earlier.task);
  const had = securityOptions(earlier);
  const added = securityOptions(present).filter(({ field }) => !had.some((one) => one.field === field));
  if (!container || added.length === 0) return { spec: earlier, kept: [] };
  const fields = added.map(({ field }) => [field, containerOf(present.task)!.privileges![field]]);
  const privileges = Privileges.fromPartial({ ...container.privileges, ...Object.fromEntries(fields) });
  const runtime = { $case: "container", value: { ...container, privileges } } as const;
  return { spec: { ...earlier, task: { ...earlier.task!, runtime } }, kept: added.map(({ what }) => what) };
}

function isStricter(one: Network, other: Network): boolean {
  const isEncrypted = ({ spec }: Network): boolean => encryptionOf(spec?.driverConfig?.options) !== undefined;
  return (one.spec!.internal && !other.spec!.internal) || (isEncrypted(one) && !isEncrypted(other));
}
