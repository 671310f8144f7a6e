/**
 * Labels that carry what SwarmKit's specifications have no field for. Those whose change is to replace the tasks are set on the container, and not on
 * the service.
 */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";

export const PRIVILEGED_LABEL = "com.tswarm.privileged";
export const DEVICES_LABEL = "com.tswarm.devices";
export const GPUS_LABEL = "com.tswarm.gpus";
export const SYSTEM_PATHS_LABEL = "com.tswarm.systempaths";
export const UMASK_LABEL = "com.tswarm.umask";
export const PULL_LABEL = "com.tswarm.pull";

/**
 * The volume driver that represents the mount of an image; the source of the volume is the image. A node lists the driver among its plugins
 * when its engine can mount images, so that such tasks run only there.
 */
export const IMAGE_VOLUME_DRIVER = "com.tswarm.image";

/** The node that a container belongs to: several agents may share an engine, and one may run a Docker Swarm of its own. */
export const NODE_LABEL = "com.tswarm.node";

/** Docker's own label for the id of the task that a container belongs to. */
export const TASK_LABEL = "com.docker.swarm.task.id";
/** Docker's own label for the task that a container belongs to, such as `web.1.k3…`. */
export const TASK_NAME_LABEL = "com.docker.swarm.task.name";

/** The type of the plugins that say what a node permits containers beyond Docker's defaults. Each plugin is named after the label. */
export const PRIVILEGE_PLUGIN = "Privilege";
export type Privilege = "privileged" | "devices" | "gpus";
/** The plugin of that type of a node that allows devices, and whose engine finds them by their names in the Container Device Interface. */
export const CDI_DEVICES = "cdi-devices";

export const PROGRESS_DEADLINE_LABEL = "tswarm.update.progress-deadline";
export const STRATEGY_LABEL = "tswarm.placement.strategy";
export const REBALANCE_LABEL = "tswarm.rebalance";

/** The service label that records platforms chosen by the user, which are not replaced by those of a new image. */
export const PLATFORMS_LABEL = "tswarm.placement.platforms";

/** Returns whether the user chose the platforms, which then take precedence over those of the image. */
export function hasChosenPlatforms({ annotations }: ServiceSpec): boolean {
  return annotations?.labels[PLATFORMS_LABEL] !== undefined;
}
