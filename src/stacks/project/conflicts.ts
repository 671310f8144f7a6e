/** Asks the nodes which followed files the application has changed too. */
import { posix } from "node:path";
import type { Connection } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";
import { checkProjectFiles } from "../../client/volumes/project-conflicts.js";
import { shortList } from "../compose/warnings.js";
import type { Stack } from "../stack.js";
import type { Followed } from "./plan.js";

/** A node that cannot be asked does not stop the deployment: it overwrites nothing in any case. */
export async function withConflicts(
  connection: Connection,
  stack: Stack,
  followed: readonly Followed[],
): Promise<Stack> {
  const obstacles: string[] = [];
  const warnings: string[] = [];
  const check = async ({ use, nodeId, place, files, isDeployed }: Followed): Promise<void> => {
    try {
      const { conflicts } = await checkProjectFiles(connection, nodeId, place, files);
      if (conflicts.length === 0) return;
      const names = conflicts.map((path) => (path ? `${use.name}/${path}` : use.name));
      const copy = `tsctl cp ${use.service.name}:${posix.join(use.mount.target, conflicts[0]!)} ${names[0]}`;
      const first = isDeployed ? "" : 'run "tsctl up" without your change, and then ';
      obstacles.push(
        `both the project and the application have changed ${shortList(names)}: ${first}take the application's version with "${copy}", or copy yours the other way`,
      );
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      warnings.push(`${use.name} was not checked for conflicts, in which its node keeps what it has: ${error.message}`);
    }
  };
  await Promise.all(followed.map(check));
  return {
    ...stack,
    obstacles: [...(stack.obstacles ?? []), ...obstacles.sort()],
    warnings: [...stack.warnings, ...warnings.sort()],
  };
}
