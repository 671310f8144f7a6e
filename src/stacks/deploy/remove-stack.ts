/** Removes a whole stack, in the order in which its parts need each other. */
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { ReleasesService } from "../../api/generated/tswarm/v1/releases.js";
import { type Connection, unlessStatus } from "../../operations/connection.js";
import { ClientError, unlessFailed } from "../../operations/failure.js";
import { releasesIfAny } from "../../operations/history/releases.js";
import { listTasks } from "../../operations/objects.js";
import type { PollOptions } from "../../operations/poll.js";
import { Status } from "../../operations/rpc-status.js";
import { findStack, remove } from "../../rollout/clean-up.js";
import type { StackObject } from "../../rollout/plan/plan.js";
import { isWantedRun } from "../../rollout/progress/stack-view.js";
import { STACK_LABEL } from "../../rollout/stack.js";
import { type AppliedChange, untilRemovedTasksStop } from "./create-objects.js";

export interface RemovalOptions extends PollOptions {
  did(change: AppliedChange): void;
  tell(text: string): void;
}

/** What `down` removes. It keeps secrets and configs, of which the cluster may have the only copy. */
export function isRemovedByDown({ kind }: StackObject): boolean {
  return kind === "service" || kind === "network";
}

/**
 * Removes the objects of a stack, and waits until its tasks have stopped.
 * @returns the objects that stay, because something outside of the stack uses them
 * @throws ClientError when there is no such stack, or when it takes too long
 */
export async function removeStack(
  connection: Connection,
  stack: string,
  options: RemovalOptions & { readonly detach: boolean; readonly isDown?: boolean },
): Promise<readonly StackObject[]> {
  const found = await findStack(connection, stack);
  const hasReleases = (await releasesIfAny(connection, stack)).releases.some(({ down }) => down);
  if (found.length === 0 && !hasReleases) throw new ClientError(`no such stack: ${stack}`);
  const objects = options.isDown ? found.filter(isRemovedByDown) : found;
  if (options.isDown) await unlessStatus(Status.UNIMPLEMENTED, connection.call(ReleasesService.keep, { stack }));
  const removeAll = async (removals: readonly StackObject[]) => {
    const left: StackObject[] = [];
    for (const removal of removals) {
      if (await remove(connection, removal)) options.did({ ...removal, action: "removed" });
      else left.push(removal);
    }
    return left;
  };
  await removeAll(objects.filter(({ kind }) => kind === "service"));
  if (hasReleases && !options.isDown) await connection.call(ReleasesService.forget, { stack });
  const runs = (await listTasks(connection, { labels: { [STACK_LABEL]: stack } })).filter(isWantedRun);
  // One that has ended meanwhile is gone already.
  for (const { id } of runs) await unlessFailed(connection.call(ControlService.removeTask, { taskId: id }));
  if (!options.detach) await untilRemovedTasksStop(connection, stack, options);
  return removeAll(objects.filter(({ kind }) => kind !== "service"));
}
