/** Follows a move until its services run again, and tells the user. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { VolumeMove_Phase as Phase, type VolumeMove } from "../../api/generated/tswarm/v1/volume_pins.js";
import { isJob } from "../../model/service-spec.js";
import { sharedServerVolume } from "../../model/volumes/database-servers.js";
import { isUnderWay } from "../../model/volumes/volume-needs.js";
import { slotUser, tasksAtOnce } from "../../model/volumes/volume-use.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { listServices, listTasks, serviceName } from "../../operations/objects.js";
import { type PollOptions, pollOrFail } from "../../operations/poll.js";
import { getMove, hasFailed, movedText, untilCleanedUp } from "../../operations/volumes/follow-move.js";
import { pollOperation } from "../../operations/volumes/operation-polls.js";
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
  return `to see its state, run "tsctl volume ls"; to cancel it, run "tsctl volume move ${volumes[0]?.name} --cancel"`;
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
    const read = () => getMove(connection, started.id);
    const { move } = await pollOperation(
      options,
      read,
      (now) => !isUnderWay(now.move),
      (now) => display?.show(now.move, now.sentBytes),
    );
    const [is, stays] = move.volumes.length === 1 ? ["is", "stays"] : ["are", "stay"];
    if (hasFailed(move)) {
      outcome = `${movedText(move)} ${stays} on node ${move.fromNodeName}`;
      await untilCleanedUp(connection, move, options);
      throw new ClientError(`the move to node ${move.toNodeName} failed: ${move.error}`);
    }
    outcome = `${movedText(move)} ${is} now on node ${move.toNodeName}`;
    await waitForServices(invocation, connection, move, options);
    options.signal.throwIfAborted();
    const ended = await untilCleanedUp(connection, move, options);
    for (const line of [outcome, ...oldCopyLines(ended)]) tell(invocation, line);
    return ended;
  };
  return followOperation(invocation, manager, () => outcome, wait);
}

/** Waits for the services that the move has stopped, until Ctrl-C. A job is not waited for, because it may run for any time. */
async function waitForServices(
  invocation: Invocation,
  connection: Connection,
  move: VolumeMove,
  options: PollOptions,
): Promise<void> {
  if (move.serviceIds.length === 0) return;
  const flags = readWaitFlags(invocation.flags);
  const services = (await listServices(connection, { idPrefixes: move.serviceIds })).filter(({ spec }) => !isJob(spec));
  const rivals = services.filter((one) => services.some((other) => areRivals(one, other)));
  if (rivals.length > 0) {
    const names = rivals.map(serviceName).join(", ");
    tell(
      invocation,
      `waiting until just one of ${names} has a running task, because only one server may use the volume at a time`,
    );
    const running = async () =>
      (await listTasks(connection, { serviceIds: rivals.map(({ id }) => id) })).find(
        ({ nodeId, status }) => nodeId === move.toNodeId && status?.state === TaskState.RUNNING,
      );
    await pollOrFail(options, running, (time) => `no task of ${names} started within ${time}`);
  }
  for (const service of services.filter((one) => !rivals.includes(one))) {
    // An update that was rolled back long ago is no failure of the move.
    const awaited = { id: service.id, name: serviceName(service), rollbackWanted: true };
    if ((await waitForService(invocation, connection, awaited, flags)) !== ExitCode.success) return;
  }
}

/** Whether two services, or two replicas of one, are servers of one volume, so that they never converge together. */
function areRivals(one: Service, other: Service): boolean {
  const slot = one === other ? 2 : 1;
  if (!tasksAtOnce(one.spec) || (tasksAtOnce(other.spec) ?? 0) < slot) return false;
  return sharedServerVolume(slotUser(one.id, one.spec, 1), slotUser(other.id, other.spec, slot)) !== undefined;
}

function oldCopyLines({ phase, volumes, fromNodeName }: VolumeMove): readonly string[] {
  return volumes.map(({ oldCopyName }) =>
    phase === Phase.DONE
      ? `${fromNodeName} keeps the old copy for a day, as ${oldCopyName}`
      : `${fromNodeName} will rename the old copy to ${oldCopyName} and keep it for a day`,
  );
}
