/** Follows a move until its services run again, and tells the user. */
import { VolumeMove_Phase as Phase, type VolumeMove } from "../../api/generated/tswarm/v1/volume_pins.js";
import type { Connection } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";
import { listServices, serviceName } from "../../client/objects.js";
import type { PollOptions } from "../../client/poll.js";
import { hasFailed, movedText, untilCleanedUp, untilDecided } from "../../client/volumes/follow-move.js";
import { isJob } from "../../model/service-spec.js";
import { ExitCode } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { readWaitFlags, waitForService } from "../service/progress/wait.js";
import { followOperation, tell } from "./follow-operation.js";
import { MoveDisplay } from "./move-display.js";

/** Says which volumes move where. */
export function moveText(move: VolumeMove): string {
  const together = move.volumes.length > 1 ? " (they must be on one node)" : "";
  return `moving ${movedText(move)} from ${move.fromNodeName} to ${move.toNodeName}${together}`;
}

/** Says how a move that goes on is watched and ended. */
export function moveCommands({ volumes }: VolumeMove): string {
  return `see "tsctl volume ls", or cancel it with "tsctl volume move ${volumes[0]?.name} --cancel"`;
}

/**
 * Waits until a move has switched the pins and its services have converged. Ctrl-C ends the waiting, not the move.
 * @returns the move at its end
 * @throws CommandError when the move failed, a service does not run, or the waiting ended before that was known
 */
export function waitForMove(invocation: Invocation, manager: Connection, started: VolumeMove): Promise<VolumeMove> {
  const display = invocation.flags.quiet === true ? undefined : new MoveDisplay(invocation.terminal);
  let outcome = `the move of ${movedText(started)} continues; ${moveCommands(started)}`;
  const wait = async (connection: Connection, options: PollOptions) => {
    tell(invocation, moveText(started));
    const move = await untilDecided(connection, started.id, options, (now, sent) => display?.show(now, sent));
    const [is, stays] = move.volumes.length === 1 ? ["is", "stays"] : ["are", "stay"];
    if (hasFailed(move)) {
      outcome = `${movedText(move)} ${stays} on node ${move.fromNodeName}`;
      await untilCleanedUp(connection, move, options);
      throw new ClientError(`the move to node ${move.toNodeName} failed: ${move.error}`);
    }
    outcome = `${movedText(move)} ${is} now on node ${move.toNodeName}`;
    await waitForServices(invocation, connection, move);
    options.signal.throwIfAborted();
    const ended = await untilCleanedUp(connection, move, options);
    for (const line of [outcome, ...oldCopyLines(ended)]) tell(invocation, line);
    return ended;
  };
  return followOperation(invocation, manager, () => outcome, wait);
}

/** Waits for the services that the move has stopped, until Ctrl-C. A job is not waited for, because it may run for any time. */
async function waitForServices(invocation: Invocation, connection: Connection, move: VolumeMove): Promise<void> {
  if (move.serviceIds.length === 0) return;
  const flags = readWaitFlags(invocation.flags);
  for (const service of await listServices(connection, { idPrefixes: move.serviceIds })) {
    if (isJob(service.spec)) continue;
    // An update that was rolled back long ago is no failure of the move.
    const awaited = { id: service.id, name: serviceName(service), rollbackWanted: true };
    if ((await waitForService(invocation, connection, awaited, flags)) !== ExitCode.success) return;
  }
}

function oldCopyLines({ phase, volumes, fromNodeName }: VolumeMove): readonly string[] {
  return volumes.map(({ oldCopyName }) =>
    phase === Phase.DONE
      ? `${fromNodeName} keeps the old copy for a day, as ${oldCopyName}`
      : `${fromNodeName} will rename the old copy to ${oldCopyName} and keep it for a day`,
  );
}
