/** Asks the leader which backups of a dead node's volumes it would restore, and where. It changes nothing. */
import {
  RestoresService,
  StartRestoreRequest,
  type StartRestoreResponse,
} from "../../api/generated/tswarm/v1/restores.js";
import { mapConcurrently } from "../../async/map-concurrently.js";
import { quote } from "../../model/text/shell-quote.js";
import { getBackups } from "../../operations/backups/calls.js";
import { restorableVolume } from "../../operations/backups/restores.js";
import { type Connection, RpcError } from "../../operations/connection.js";
import { Status } from "../../operations/rpc-status.js";
import type { NodeData, NodeFacts } from "./retire-data.js";
import { keptTogether, volumeGroups } from "./retire-groups.js";
import type { BackupAnswer } from "./retire-restore-plan.js";

/** The leader reads the repository before it answers, which may be far away. */
const START_TIMEOUT_MS = 180_000;
/** How many groups of volumes are looked up at once. Each look-up runs restic. */
const AT_ONCE = 4;

/** Plans the restore of a dead node's volume, or begins it if the request is confirmed. @throws ClientError */
export function askRestore(
  connection: Connection,
  retiredNodeId: string,
  fields: Partial<StartRestoreRequest>,
): Promise<StartRestoreResponse> {
  const request = StartRestoreRequest.fromPartial({ ...fields, retiredNodeId, loadsDump: true, canChoose: true });
  return connection.call(RestoresService.startRestore, request, START_TIMEOUT_MS);
}

/** @returns the answers by the names of the volumes. Those that have to stay together get the same node */
export async function findRestores(
  connection: Connection,
  facts: NodeFacts,
  data: readonly NodeData[],
): Promise<ReadonlyMap<string, BackupAnswer>> {
  const overview = await getBackups(connection);
  const ask = async (volume: string, nodeId: string): Promise<BackupAnswer> => {
    const pin = facts.pins.pins.find(({ name }) => name === volume);
    // An interrupted run has begun it, and it may end at any moment.
    if (pin?.operation === "restore")
      return { restore: (await connection.call(RestoresService.getRestore, { id: pin.moveId })).restore };
    if (pin?.nodeId !== facts.node.id)
      return {
        problem: `other nodes have copies of the volume, so it is not restored from a backup; to choose the copy to use, run "tsctl volume pin ${volume} --node NODE"`,
      };
    const known = restorableVolume(overview, volume)?.target;
    for (const target of known ? [known] : overview.targets.map(({ name }) => name)) {
      try {
        const { restore, warnings, choice } = await askRestore(connection, facts.node.id, { volume, target, nodeId });
        if (restore) return { restore, warnings };
        return { problem: `${choice?.reason}: choose one with "tsctl backup restore ${quote(volume)}"` };
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        if (error.code !== Status.NOT_FOUND) return { problem: error.message };
      }
    }
    return {};
  };
  const askAll = async (volumes: readonly string[], nodeId: string): Promise<[string, BackupAnswer][]> => {
    const answers: [string, BackupAnswer][] = [];
    for (const volume of volumes) answers.push([volume, await ask(volume, nodeId)]);
    return answers;
  };
  const together = keptTogether(facts);
  const groups = await mapConcurrently(volumeGroups(data, together.services), AT_ONCE, async (group) => {
    const isTogether = group.services.some((name) => together.services.includes(name));
    const free = await askAll(group.volumes, (isTogether && together.nodeId) || "");
    const nodeIds = new Set(free.flatMap(([, { restore }]) => restore?.nodeId ?? []));
    if (nodeIds.size <= 1) return free;
    const restorable = free.flatMap(([volume, { restore }]) => (restore ? volume : []));
    for (const nodeId of nodeIds) {
      const bound = await askAll(restorable, nodeId);
      if (bound.every(([, { restore }]) => restore)) return [...free, ...bound];
    }
    const problem = `no single node can take all of the volumes ${restorable.join(", ")}; restore each with "tsctl backup restore VOLUME --to NODE"`;
    return [...free, ...restorable.map((volume): [string, BackupAnswer] => [volume, { problem }])];
  });
  return new Map(groups.flat());
}
