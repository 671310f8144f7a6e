/** Announces the restart of a node's daemon to the leader, since a daemon of an earlier release does not do so itself. */
import { setTimeout as sleep } from "node:timers/promises";
import { hasFeature } from "../../model/labels/node-labels.js";
import {
  needsSteps,
  ownPeriodMs,
  periodMs,
  RESTART_LABEL,
  withAnnouncement,
  withLongPeriod,
  withOwnPeriod,
  withShorterPeriod,
} from "../../model/nodes/restarts.js";
import type { Connection } from "../../operations/connection.js";
import { changeNode } from "../../operations/nodes/change-node.js";
import { currentCluster, findNode, listNodes } from "../../operations/objects.js";
import { changeCluster } from "../cluster/change.js";

/** A new period holds from a node's next heartbeat on, which may come a tenth later than the period says. */
const NEXT_HEARTBEAT_PERIODS = 1.2;

/** A leader that does not know announcements gets a longer heartbeat period too. @throws ClientError */
export async function announceRestart(
  connection: Connection,
  nodeId: string,
  show: (text: string) => void,
): Promise<void> {
  const announcement = `tsctl upgrade ${new Date().toISOString()}`;
  await changeNode(connection, await findNode(connection, nodeId), (spec) => withAnnouncement(spec, announcement));
  const leader = (await listNodes(connection)).find(({ managerStatus }) => managerStatus?.leader);
  const { spec } = await currentCluster(connection);
  if (hasFeature(leader?.description, "restarts") || !withLongPeriod(spec)) return;
  show("lengthening the heartbeat period, so that the node is not marked down");
  await changeCluster(connection, (now) => withLongPeriod(now) ?? now);
  await sleep(ownPeriodMs(spec) * NEXT_HEARTBEAT_PERIODS);
}

/** Undoes {@link announceRestart}, also that of an earlier run. While an older manager remains, {@link shortenPeriod} has to follow. @throws ClientError */
export async function withdrawAnnouncement(connection: Connection, nodeId: string): Promise<void> {
  const { spec } = await currentCluster(connection);
  if (withOwnPeriod(spec) && !needsSteps(await listNodes(connection))) {
    await changeCluster(connection, (now) => withOwnPeriod(now) ?? now);
  }
  await changeNode(connection, await findNode(connection, nodeId), (now) =>
    now.annotations?.labels[RESTART_LABEL] === undefined ? undefined : withAnnouncement(now, undefined),
  );
}

/** Brings the cluster's own heartbeat period back, in steps that every node has taken before the next. @throws ClientError */
export async function shortenPeriod(connection: Connection, show: (text: string) => void): Promise<void> {
  for (;;) {
    const { spec } = await currentCluster(connection);
    const shorter = withShorterPeriod(spec);
    if (!shorter) return;
    show(`shortening the heartbeat period to ${periodMs(shorter) / 1000} s`);
    await changeCluster(connection, (now) => withShorterPeriod(now) ?? now);
    // An agent hears of the step at its next heartbeat, and follows it one heartbeat later.
    if (withOwnPeriod(shorter)) await sleep(2 * periodMs(spec) * NEXT_HEARTBEAT_PERIODS);
  }
}
