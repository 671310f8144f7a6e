/** Says which published ports exclude each other. The module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type PortConfig,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";

/** Lists the ports that a service asks for, and those that it has. */
export function portsOf({ spec, endpoint }: Service): readonly PortConfig[] {
  return [...(spec?.endpoint?.ports ?? []), ...(endpoint?.ports ?? [])];
}

/** A port in ingress mode belongs to one service alone; in host mode several may have it, on different nodes. */
export function clashes(ours: PortConfig, theirs: PortConfig): boolean {
  const isSame = ours.publishedPort === theirs.publishedPort && ours.protocol === theirs.protocol;
  const areOnHosts = ours.publishMode === PublishMode.HOST && theirs.publishMode === PublishMode.HOST;
  return ours.publishedPort !== 0 && isSame && !areOnHosts;
}

/** Whether a specification can only be stored once another service has given up a port. */
export function needsPortOf(spec: ServiceSpec, other: Service): boolean {
  const held = Map.groupBy(portsOf(other), ({ publishedPort }) => publishedPort);
  return (spec.endpoint?.ports ?? []).some((ours) =>
    held.get(ours.publishedPort)?.some((theirs) => clashes(ours, theirs)),
  );
}
