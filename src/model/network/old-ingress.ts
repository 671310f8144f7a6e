/** The ingress network of Docker before 17.05, which had no field for that. Docker still recognizes it by its name and a label. */
import type { NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";

export function isOldIngress({ ingress, annotations }: Pick<NetworkSpec, "ingress" | "annotations">): boolean {
  return !ingress && annotations?.name === "ingress" && "com.docker.swarm.internal" in annotations.labels;
}
