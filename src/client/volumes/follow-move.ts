/** Waits for the phases of a volume's move. */
import {
  VolumeMove_Phase as Phase,
  type VolumeMove,
  VolumePinsService,
} from "../../api/generated/tswarm/v1/volume_pins.js";
import type { Connection } from "../connection.js";
import { ClientError } from "../failure.js";
import { type PollOptions, poll } from "../poll.js";

/** How long the nodes are given to rename the old copies or remove partial ones. A node that is down does so when it is back. */
const CLEAN_UP_MS = 15_000;

/** Tells whether the pins name the target. */
export function isSwitched({ phase }: VolumeMove): boolean {
  return phase === Phase.SWITCHED || phase === Phase.DONE;
}

export function hasFailed({ phase }: VolumeMove): boolean {
  return phase === Phase.FAILED || phase === Phase.ABANDONED;
}

/** Tells whether the move may still succeed or fail. */
export function isUnderWay(move: VolumeMove): boolean {
  return !isSwitched(move) && !hasFailed(move);
}

/** Names the volumes of a move: "volume data", "volumes data, logs". */
export function movedText({ volumes }: VolumeMove): string {
  return `${volumes.length === 1 ? "volume" : "volumes"} ${volumes.map(({ name }) => name).join(", ")}`;
}

/**
 * Waits until a move has switched the pins or has failed.
 * @returns undefined when it took too long
 * @throws ClientError when the cluster does not answer; the signal's reason when it was aborted
 */
export function untilDecided(
  connection: Connection,
  id: string,
  options: PollOptions,
  onProgress: (move: VolumeMove, sentBytes: number) => void,
): Promise<VolumeMove | undefined> {
  return poll(options, async () => {
    const { move, sentBytes } = await getMove(connection, id);
    if (!isUnderWay(move)) return move;
    if (!options.signal.aborted) onProgress(move, sentBytes);
    return undefined;
  });
}

/** Waits for a while until the nodes have cleaned up after a move that is decided. @returns the move as it is then */
export async function untilCleanedUp(
  connection: Connection,
  decided: VolumeMove,
  options: PollOptions,
): Promise<VolumeMove> {
  const isClean = ({ phase }: VolumeMove) => phase === Phase.DONE || phase === Phase.ABANDONED;
  if (isClean(decided)) return decided;
  const waitTimeoutMs = Math.min(options.waitTimeoutMs ?? CLEAN_UP_MS, CLEAN_UP_MS);
  const clean = await poll({ ...options, waitTimeoutMs }, async () => {
    const { move } = await getMove(connection, decided.id);
    return isClean(move) ? move : undefined;
  }).catch((error: unknown) => {
    // The outcome is known already, and matters more.
    if (!(error instanceof ClientError)) throw error;
    return undefined;
  });
  return clean ?? decided;
}

async function getMove(connection: Connection, id: string): Promise<{ move: VolumeMove; sentBytes: number }> {
  const { move, sentBytes } = await connection.call(VolumePinsService.getMove, { id });
  if (!move) throw new ClientError(`volume move ${id} no longer exists`);
  return { move, sentBytes };
}
