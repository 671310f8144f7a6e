/** Announces the restart of a node's daemon to the leader, so that the node keeps its tasks. */
import { setTimeout as sleep } from "node:timers/promises";
import { isTswarmAgent } from "../../model/labels/node-labels.js";
import {
  FOR_DOWNGRADE,
  ownPeriodMs,
  RESTART_LABEL,
  withAnnouncement,
  withLongPeriod,
  withOwnPeriod,
} from "../../model/nodes/restarts.js";
import type { Connection } from "../../operations/connection.js";
import { changeNode } from "../../operations/nodes/change-node.js";
import { currentCluster, findNode, listNodes } from "../../operations/objects.js";
import { changeCluster } from "../cluster/change.js";

/** A new period holds from a node's next heartbeat on, which may come a tenth later than the period says. */
const NEXT_HEARTBEAT_PERIODS = 1.2;

/** Docker's leader does not know announcements, and gets a longer heartbeat period too. @throws ClientError */
export async function announceRestart(
  connection: Connection,
  nodeId: string,
  isDowngrade: boolean,
  show: (text: string) => void,
): Promise<void> {
  const announcement = `${isDowngrade ? FOR_DOWNGRADE : "tsctl upgrade "}${new Date().toISOString()}`;
  await changeNode(connection, await findNode(connection, nodeId), (spec) => withAnnouncement(spec, announcement));
  const leader = (await listNodes(connection)).find(({ managerStatus }) => managerStatus?.leader);
  const { spec } = await currentCluster(connection);
  if (isTswarmAgent(leader?.description) || !withLongPeriod(spec)) return;
  show("lengthening the heartbeat period, so that the node is not marked down");
  await changeCluster(connection, (now) => withLongPeriod(now) ?? now);
  await sleep(ownPeriodMs(spec) * NEXT_HEARTBEAT_PERIODS);
}

/** Undoes {@link announceRestart}, also that of an earlier run. @throws ClientError */
export async function withdrawAnnouncement(connection: Connection, nodeId: string): Promise<void> {
  await restorePeriod(connection);
  await changeNode(connection, await findNode(connection, nodeId), (now) =>
    now.annotations?.labels[RESTART_LABEL] === undefined ? undefined : withAnnouncement(now, undefined),
  );
}

/** Brings the cluster's own heartbeat period back. @throws ClientError */
export async function restorePeriod(connection: Connection): Promise<void> {
  const { spec } = await currentCluster(connection);
  if (withOwnPeriod(spec)) await changeCluster(connection, (now) => withOwnPeriod(now) ?? now);
}
