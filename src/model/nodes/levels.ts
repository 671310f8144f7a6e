/**
 * The one rule for versions. A release runs beside the one before it, and beside no older one. A cluster has one level,
 * which says which settings, defaults and stored forms it may use. See docs/design/levels.md. The module is pure.
 */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NodeDescription } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isDockerNode, isTswarmAgent, LEVEL_LABEL } from "../labels/node-labels.js";
import { firstFew } from "../text/format.js";
import { nodeNameOrId } from "./node-name.js";
import { isDockerManager, isOrBecomesManager } from "./node-role.js";
import { isDown } from "./node-state.js";
import { isBeingDowngraded } from "./restarts.js";

/** The oldest release that may run beside this build. */
export const PREVIOUS_RELEASE = "0.7.0";

/**
 * The release that each level belongs to, beginning with level 1. A commit that adds a stored form appends an entry,
 * and extends test/cluster/upgrade-under-load.test.ts.
 */
const RELEASES_OF_LEVELS: readonly string[] = ["0.7.0", "0.8.0", "0.8.0", "0.8.0", "0.8.0"];

const MAX_NAMES = 5;

/** The level of a state that stores none. */
export const FIRST_LEVEL = 1;
/** The level from which the cluster keeps containers, ties services to their data and backs up without being asked. */
export const DATA_DEFAULTS_LEVEL = 3;
/** The level from which the cluster closes what nobody has asked to open. */
export const ACCESS_DEFAULTS_LEVEL = 5;
/** The highest level that this build supports. */
export const OWN_LEVEL = RELEASES_OF_LEVELS.length;

/** Whether a default that protects data may begin: neither the previous release nor one of Docker's nodes could keep to it. */
export function allowsDataDefaults(level: number, nodes: readonly Node[]): boolean {
  return level >= DATA_DEFAULTS_LEVEL && !nodes.some((node) => isDockerNode(node.description));
}

/** Returns the oldest release that can run in a cluster of a level which this build supports. */
export function releaseOfLevel(level: number): string {
  return RELEASES_OF_LEVELS[level - FIRST_LEVEL]!;
}

/** @param version a release, such as "0.7.0", or one of its builds */
export function isBeforeRelease(version: string, release: string): boolean {
  return version.split("+", 1)[0]!.localeCompare(release, "en", { numeric: true }) < 0;
}

/** Returns the release of a node's tswarm; undefined for Docker's nodes, and for one that has not said what it runs. */
export function releaseOfNode(description: NodeDescription | undefined): string | undefined {
  return (isTswarmAgent(description) && description?.engine?.engineVersion) || undefined;
}

/** Whether a node's tswarm is older than the previous release, so that the cluster refuses the node. */
export function isTooOld(description: NodeDescription | undefined): boolean {
  const release = releaseOfNode(description);
  return release !== undefined && isBeforeRelease(release, PREVIOUS_RELEASE);
}

/** Whether a node's tswarm is known not to support a level. Docker's nodes have no level, and are never below one. */
export function isBelowLevel(description: NodeDescription | undefined, level: number): boolean {
  if (releaseOfNode(description) === undefined) return false;
  // COMPAT(0.7.0): its nodes report no level.
  const supported = Number(description?.engine?.labels[LEVEL_LABEL] ?? FIRST_LEVEL);
  return supported < level || isTooOld(description);
}

/** The nodes that keep a cluster from rising to a level. */
export interface LevelObstacles {
  /** The nodes that need an upgrade, except workers that are down, and those that are being downgraded. */
  readonly outdated: readonly Node[];
  readonly dockerManagers: readonly Node[];
}

export function levelObstacles(nodes: readonly Node[], level: number): LevelObstacles {
  // After an election, a worker's state is unknown until it has found the new leader.
  const isCounted = (node: Node) => isOrBecomesManager(node) || !isDown(node);
  return {
    outdated: nodes.filter(
      (node) => isBeingDowngraded(node) || (isCounted(node) && isBelowLevel(node.description, level)),
    ),
    dockerManagers: nodes.filter(isDockerManager),
  };
}

/** @param what the subject of the sentence @param outdated as in {@link LevelObstacles} */
export function upgradeFirstText(what: string, outdated: readonly Node[]): string {
  const names = firstFew(outdated.map(nodeNameOrId).sort(), MAX_NAMES);
  const fact = `${names} ${outdated.length === 1 ? "runs" : "run"} an older version`;
  return `${what} needs tswarm ${releaseOfLevel(OWN_LEVEL)} on the cluster's nodes, but ${fact}; to upgrade the nodes, run "tsctl upgrade"`;
}

/** Says why a daemon or a manager of this build does not start. @param release the one that the cluster needs */
export function higherLevelText(release: string): string {
  return `this node's cluster uses settings or data that this version of tswarm does not know; nothing was changed; install the version that the other nodes run, which is ${release} or later`;
}
