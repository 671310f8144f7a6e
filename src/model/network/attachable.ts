/** Says which networks standalone containers can join. */
import type { NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";

export function canBeAttachable({ driverConfig, ingress }: NetworkSpec): boolean {
  return (driverConfig?.name || "overlay") === "overlay" && !ingress;
}
