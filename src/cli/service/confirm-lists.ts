/** Fails a change of one service if a node may not enforce its new allow list. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { pause } from "../../async/timeout.js";
import { changedList } from "../../model/network/allow-list-labels.js";
import type { Connection } from "../../operations/connection.js";
import { findService } from "../../operations/objects.js";
import { nodesToAsk, unconfirmedList } from "../../operations/warnings/unconfirmed-lists.js";
import { CommandError } from "../failure.js";

/** Time for an agent that restarts, or that follows a new leader. */
const RECONNECT_MS = 10_000;
const RETRY_MS = 500;

/**
 * @param before the service before its change
 * @throws CommandError if a node does not answer
 */
export async function confirmLists(connection: Connection, before: Service): Promise<void> {
  const label = changedList(before.spec, (await findService(connection, before.id)).spec);
  if (!label) return;
  const asked = await nodesToAsk(connection);
  const deadlineMs = performance.now() + RECONNECT_MS;
  let failure = await unconfirmedList(connection, before, label, asked);
  while (failure && performance.now() < deadlineMs) {
    await pause(RETRY_MS);
    failure = await unconfirmedList(connection, before, label, asked);
  }
  if (failure) throw new CommandError(failure);
}
