/**
 * Refuses a new service that would be a second database server on a volume, as after a rename in a Compose file.
 * `docker stack deploy` shows no warning, and would report success although the new server waits forever.
 */
import { isDeepStrictEqual } from "node:util";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { Writer } from "../../../../api/generated/tswarm/v1/service_images.js";
import { STACK_LABEL } from "../../../../model/labels/stack-labels.js";
import { clashes, serverVolumes } from "../../../../model/volumes/database-servers.js";
import { directoryOf } from "../../../../model/volumes/volume-directories.js";
import { runsOneServer, slotUser, tasksAtOnce } from "../../../../model/volumes/volume-use.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import { isWanted, stateOf } from "../../../task-rules/task-life.js";

/** @throws StatusError (FAILED_PRECONDITION) */
export function refuseSecondServer({ writer, serviceId, spec }: ServiceWrite, read: StoreReader): void {
  if (writer !== Writer.ENGINE_API || !spec.annotations?.labels[STACK_LABEL] || !tasksAtOnce(spec)) return;
  const own = serverVolumes(slotUser(serviceId, spec, 1)).filter((one) => runsOneServer(one, spec));
  for (const other of read.all("service").filter((one) => isDeepStrictEqual(placeOf(one.spec), placeOf(spec)))) {
    const taken = serverVolumes(slotUser(other.id, other.spec, 1));
    const volume = own.find((one) => taken.some((theirs) => clashes(one, theirs)));
    const tasks = volume && tasksAtOnce(other.spec) ? read.find("task", "service", other.id) : [];
    if (!volume || !tasks.some((task) => isWanted(task) && stateOf(task) === TaskState.RUNNING)) continue;
    const old = serviceName(other);
    throw failedPrecondition(
      `service ${spec.annotations.name} would be a second database server on volume ${directoryOf(volume.name) ?? volume.name} beside ${old}; ` +
        `add --prune if ${old} is no longer in the file, or scale ${old} to 0 first`,
    );
  }
}

/** Servers with different constraints may each have a node's own copy. */
function placeOf(spec: ServiceSpec | undefined): readonly unknown[] {
  return [spec?.annotations?.labels[STACK_LABEL], spec?.task?.placement?.constraints ?? []];
}
