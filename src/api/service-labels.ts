/** Labels of a service that carry what SwarmKit's ServiceSpec has no field for. */

/** The service label that records platforms chosen by the user, which are not replaced by those of a new image. */
export const PLATFORMS_LABEL = "tswarm.placement.platforms";
