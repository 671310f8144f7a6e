/** Labels of a service that carry what SwarmKit's ServiceSpec has no field for. */
import type { ServiceSpec } from "./generated/docker/swarmkit/v1/specs.js";

/** The service label that records platforms chosen by the user, which are not replaced by those of a new image. */
export const PLATFORMS_LABEL = "tswarm.placement.platforms";

/** Returns whether the user chose the platforms, which then take precedence over those of the image. */
export function hasChosenPlatforms({ annotations }: ServiceSpec): boolean {
  return annotations?.labels[PLATFORMS_LABEL] !== undefined;
}
