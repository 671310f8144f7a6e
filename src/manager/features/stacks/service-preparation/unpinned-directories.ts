/** Keeps a renamed database from starting on another node than its data, if that is in an unpinned bind mount. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { nodeMatches } from "../../../../model/constraint.js";
import { acceptsTasks } from "../../../../model/nodes/node-state.js";
import { clashes, serverVolumes } from "../../../../model/volumes/database-servers.js";
import { unpinnedBinds } from "../../../../model/volumes/unpinned-data.js";
import { PIN_LABEL } from "../../../../model/volumes/volume-directories.js";
import { PER_NODE, runsOneServer, slotUser, VOLUME_SCOPE_LABEL } from "../../../../model/volumes/volume-use.js";
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf } from "../../../calls/names.js";
import { readConstraints } from "../../../scheduler/requirements.js";
import { isOnNode } from "../../../task-rules/task-life.js";

/** Says why the new service of a handover might not find the old one's data; undefined when it will. */
export function unpinnedRefusal(
  read: StoreReader,
  { id, spec }: Service,
  oldServiceIds: readonly string[],
): string | undefined {
  const constraints = readConstraints(spec?.task?.placement?.constraints ?? []) ?? [];
  const suitable = read.all("node").filter((node) => acceptsTasks(node) && nodeMatches(constraints, node));
  const tasks = oldServiceIds.flatMap((one) => read.find("task", "service", one)).filter(isOnNode);
  for (const volume of serverVolumes(slotUser(id, spec, 1))) {
    if (!unpinnedBinds(spec).includes(volume.mount) || !runsOneServer(volume, spec)) continue;
    const dataNodes = tasks
      .filter((task) => serverVolumes(task).some((one) => clashes(volume, one)))
      .map(({ nodeId }) => nodeId);
    if (dataNodes.length === 0 || suitable.every((node) => dataNodes.includes(node.id))) continue;
    return `its data is in ${volume.mount.source} on node ${nodeNameOf(read, dataNodes[0]!)}, but it could start on another node; to keep the service with its data, add the label ${PIN_LABEL}=${volume.target}; if the hosts share that directory, add ${VOLUME_SCOPE_LABEL}=${PER_NODE} instead`;
  }
  return undefined;
}
