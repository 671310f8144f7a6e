/** Stores the cluster's level, and refuses what does not fit it. See docs/design/levels.md. */
import type { Node } from "../api/generated/docker/swarmkit/v1/objects.js";
import { ClusterLevel } from "../api/generated/tswarm/v1/levels.js";
import {
  FIRST_LEVEL,
  higherLevelText,
  isBelowLevel,
  levelObstacles,
  OWN_LEVEL,
  releaseOfLevel,
  releaseOfNode,
  upgradeFirstText,
} from "../model/nodes/levels.js";
import { failedPrecondition } from "../rpc/status-error.js";
import type { Store } from "../store/store.js";
import type { StoreReader } from "../store/tables.js";
import { hostnameOf } from "./calls/names.js";
import { ManagerStartError } from "./manager-error.js";
import { addExtension, Records, type RecordWriter } from "./resource-records.js";

const KEY = "cluster";
export const LEVELS = new Records("tswarm.cluster-level", "tswarm.v1.ClusterLevel", ClusterLevel, () => KEY);

export function readLevelRecord(read: StoreReader): ClusterLevel {
  return LEVELS.get(read, KEY) ?? { level: FIRST_LEVEL, release: releaseOfLevel(FIRST_LEVEL) };
}

export function levelOf(read: StoreReader): number {
  return readLevelRecord(read).level;
}

export function writeLevelRecord(tx: RecordWriter, record: ClusterLevel): void {
  addExtension(tx, LEVELS.kind);
  LEVELS.put(tx, record);
}

/** Gives the cluster the level of this build. */
export function writeOwnLevel(tx: RecordWriter): void {
  writeLevelRecord(tx, { level: OWN_LEVEL, release: releaseOfLevel(OWN_LEVEL) });
}

/** Whether the cluster is below the level of this build, and no node keeps it there. */
export function mayRise(read: StoreReader): boolean {
  if (levelOf(read) >= OWN_LEVEL) return false;
  const { outdated, dockerManagers } = levelObstacles(read.all("node"), OWN_LEVEL);
  return outdated.length === 0 && dockerManagers.length === 0;
}

/** @param what a setting, as the subject of a sentence @throws StatusError (FAILED_PRECONDITION) below the level */
export function requireLevel(read: StoreReader, level: number, what: string): void {
  if (levelOf(read) >= level) return;
  const { outdated, dockerManagers } = levelObstacles(read.all("node"), OWN_LEVEL);
  if (outdated.length > 0) throw failedPrecondition(upgradeFirstText(what, outdated));
  if (dockerManagers.length > 0) {
    const names = dockerManagers.map(hostnameOf).join(", ");
    throw failedPrecondition(`${what} needs tswarm on all managers; run "tsctl migrate host" on ${names} first`);
  }
  throw failedPrecondition(
    `${what} is new in tswarm ${releaseOfLevel(level)}, and the cluster still allows a downgrade; the cluster accepts new settings after the next "tsctl up" or "tsctl stack deploy", or a day after its upgrade`,
  );
}

/**
 * Refuses a deployment whose client does not know all that the cluster may store, and would drop the rest. The code must
 * not be UNIMPLEMENTED or PERMISSION_DENIED, after which tsctl deploys by itself.
 * @param clientLevel the highest level that the client supports
 * @throws StatusError (FAILED_PRECONDITION)
 */
export function checkDeployingClient(read: StoreReader, clientLevel = FIRST_LEVEL): void {
  const { level, release } = readLevelRecord(read);
  if (clientLevel >= level) return;
  throw failedPrecondition(
    `this tsctl is too old to deploy to this cluster, which needs tsctl ${release} or later; no service was changed; install the new tsctl, or add --images-only to deploy only new images`,
  );
}

/** Refuses to make a node a manager whose release does not support the cluster's level. @throws StatusError (FAILED_PRECONDITION) */
export function checkManagerRelease(read: StoreReader, node: Node): void {
  const { level, release } = readLevelRecord(read);
  if (!isBelowLevel(node.description, level)) return;
  throw failedPrecondition(
    `node ${hostnameOf(node)} runs tswarm ${releaseOfNode(node.description)}, but a manager of this cluster needs ${release} or later; to upgrade the node, run "tsctl upgrade USER@HOST"`,
  );
}

/** Does the same for a manager that joins Raft, whose agent may not have described it yet. @throws StatusError (FAILED_PRECONDITION) */
export function checkJoiningManager(read: StoreReader, supportedLevel: number): void {
  const { level, release } = readLevelRecord(read);
  if (supportedLevel >= level) return;
  throw failedPrecondition(
    `a manager of this cluster needs tswarm ${release} or later; install that version on this host, and join again`,
  );
}

/** Calls `refuse` as soon as the store has a level that this build does not support. @returns the end of the watch */
export function watchForHigherLevel(store: Store, refuse: (error: Error) => void): () => void {
  const check = (): void => {
    const { level, release } = store.view(readLevelRecord);
    if (level > OWN_LEVEL) refuse(new ManagerStartError(higherLevelText(release)));
  };
  const end = store.watch([LEVELS.selector], check);
  check();
  return end;
}
