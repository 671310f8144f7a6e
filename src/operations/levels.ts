/** Reads and raises the cluster's level. See docs/design/levels.md. */
import { LevelsService } from "../api/generated/tswarm/v1/levels.js";
import { FIRST_LEVEL, levelObstacles, OWN_LEVEL, upgradeFirstText } from "../model/nodes/levels.js";
import { type Connection, unlessStatus } from "./connection.js";
import { ClientError } from "./failure.js";
import { listNodes } from "./objects.js";
import { Status } from "./rpc-status.js";

/** @throws ClientError */
export async function readLevel(connection: Connection): Promise<number> {
  // Docker's managers lack the call. COMPAT(0.7.0): so do its managers.
  const answer = await unlessStatus(Status.UNIMPLEMENTED, connection.call(LevelsService.getLevel, {}));
  return answer?.level ?? FIRST_LEVEL;
}

/**
 * Refuses a deployment while a node keeps the cluster below the level of this build. It changes nothing.
 * @returns whether the deployment has to {@link raiseLevel} before its first change
 * @throws ClientError
 */
export async function checkLevel(connection: Connection): Promise<boolean> {
  if ((await readLevel(connection)) >= OWN_LEVEL) return false;
  const { outdated, dockerManagers } = levelObstacles(await listNodes(connection), OWN_LEVEL);
  if (outdated.length > 0) throw new ClientError(upgradeFirstText("a deployment by this tsctl", outdated));
  return dockerManagers.length === 0;
}

/** @throws ClientError */
export async function raiseLevel(connection: Connection): Promise<void> {
  await connection.call(LevelsService.raiseLevel, {});
}
