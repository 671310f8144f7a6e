/** Names a project's anonymous volumes, so that their data outlives a task as it outlives a container. Pure. */
import { Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { spelled } from "../../model/stacks/project-volumes.js";
import { tasksAtOnce } from "../../model/volumes/volume-use.js";
import { containerOf } from "../../model/workload.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { STACK_LABEL, type Stack, type StackService } from "../../rollout/stack.js";
import type { MountEdit } from "./mount-edits.js";

export function planAnonymous(stack: Stack): MountEdit[] {
  return stack.services.flatMap((service) =>
    (containerOf(service.spec.task)?.mounts ?? [])
      .filter(({ type, source }) => type === MountType.VOLUME && source === "")
      .map((mount) => ({ service, target: mount.target, mount: replicaVolume(mount, service, stack) })),
  );
}

/** Each replica has its own, and the first one keeps its volume when the file adds others. */
export function replicaVolume(mount: Mount, service: StackService, stack: Stack): Mount {
  // With `volumes_from` it is that of the other service's first replica.
  const owner = stack.services.find(({ name }) => name === service.mountOwners?.[mount.target]);
  const slot = !owner && (tasksAtOnce(service.spec) ?? 1) > 1 ? "{{.Task.Slot}}" : "1";
  return Mount.fromPartial({
    ...mount,
    source: `${nameOf(owner ?? service)}.${slot}${spelled(`/${mount.target}`)}`,
    volumeOptions: { ...mount.volumeOptions, labels: { [STACK_LABEL]: stack.name } },
  });
}
