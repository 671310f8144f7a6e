/** Reads what a task requires of its node, once for all tasks that require the same. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Platform } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type Constraint, ConstraintError, parseConstraints } from "../../model/constraint.js";
import { whyNotOnDocker } from "../../model/docker/docker-limits.js";
import { ENCRYPTIONS, type Encryption, encryptionOf } from "../../model/encryption/network-encryption.js";
import { hasHostlessCheck } from "../../model/ingress/http-routes.js";
import { taskTarget } from "../../model/ingress/http-targets.js";
import { hasNativeIpv6 } from "../../model/ports/native-ipv6.js";
import { publishingOf, restrictsPorts } from "../../model/ports/publish-label.js";
import { hostAccessOf } from "../../model/privileges/host-access.js";
import { confinementObstacle, rehearsalOf, rehearsalRefusal } from "../../model/rehearsal.js";
import { type Demand, demandOf } from "./demand.js";
import { type GenericAmounts, genericAmounts } from "./generic-resources.js";
import { type SpreadLabel, spreadLabels } from "./label-tree.js";
import { type NeededPlugin, type NodeNeeds, neededPlugins, needsIpv6 } from "./plugins.js";
import { type Strategy, strategyOf } from "./strategy.js";

export interface Requirements {
  /** A key that is equal for equal requirements, even of different services. */
  readonly key: string;
  readonly demand: Demand;
  readonly generic: GenericAmounts;
  /** The placement constraints; undefined when one of them cannot be parsed, so that no node fits. */
  readonly constraints: readonly Constraint[] | undefined;
  readonly platforms: readonly Platform[];
  readonly plugins: readonly NeededPlugin[];
  /** The first setting that gives the task access to its host; undefined when it has none. */
  readonly hostAccess?: string | undefined;
  /** The feature for which Docker's nodes must not run the task; undefined when they may. */
  readonly notOnDocker?: string | undefined;
  /** Present for a task of a rehearsal, with the reason why no node may run it, if there is one. */
  readonly rehearsal?: { readonly refusal: string | undefined } | undefined;
  /** Whether the task has IPv6 addresses. */
  readonly needsIpv6: boolean;
  /** What the task's networks are encrypted with; empty when none is encrypted. */
  readonly encryptions: readonly Encryption[];
  readonly spread: readonly SpreadLabel[];
  readonly strategy: Strategy;
}

/** The requirements of tasks that ask for nothing but plugins, as most do. All tasks with the same plugins and strategy share one object. */
const plain = new Map<string, Requirements>();
/** The cache is cleared at this size. Clusters have few combinations of plugins, but users choose their names, so it could grow without bound. */
const MAX_PLAIN = 1000;

/**
 * Returns what a task requires of its node.
 * @param clusterDefault the strategy of services that name none
 */
export function requirementsOf(task: Task, clusterDefault: Strategy, features: NodeNeeds): Requirements {
  const { placement, resources } = task.spec ?? {};
  const demand = demandOf(task);
  const generic = genericAmounts(resources?.reservations);
  const constraints = readConstraints(placement?.constraints ?? []);
  const platforms = placement?.platforms ?? [];
  const plugins = neededPlugins(task, features);
  const hostAccess = hostAccessOf(task);
  const notOnDocker = whyNotOnDocker(
    task.spec,
    task.networks.map(({ network }) => network),
    taskTarget(task) !== undefined && !hasHostlessCheck(task.serviceAnnotations?.labels),
    restrictsPorts(publishingOf(task)),
    hasNativeIpv6(publishingOf(task)),
  )?.what;
  const rehearsal = rehearsalNeeds(task);
  const isIpv6 = needsIpv6(task);
  const encryptions = neededEncryptions(task);
  const spread = spreadLabels(placement?.preferences ?? []);
  const strategy = strategyOf(task.serviceAnnotations, clusterDefault);
  const withKey = (key: string): Requirements => ({
    key,
    demand,
    generic,
    constraints,
    platforms,
    plugins,
    hostAccess,
    notOnDocker,
    ...(rehearsal && { rehearsal }),
    needsIpv6: isIpv6,
    encryptions,
    spread,
    strategy,
  });
  const asksForMore =
    demand.nanoCpus !== 0 ||
    demand.memoryBytes !== 0 ||
    demand.hostPorts.length + generic.size + encryptions.length > 0 ||
    !constraints ||
    rehearsal !== undefined ||
    isIpv6;
  if (!asksForMore && constraints.length + platforms.length + spread.length === 0) {
    const key = JSON.stringify([strategy, plugins, hostAccess, notOnDocker]);
    return plain.get(key) ?? remember(withKey(key));
  }
  const wanted = [...generic].map(([kind, { count, values }]) => [kind, count, values]);
  const key = JSON.stringify([
    demand,
    wanted,
    constraints ?? null,
    platforms,
    plugins,
    hostAccess,
    notOnDocker,
    rehearsal,
    isIpv6,
    encryptions,
    spread,
    strategy,
  ]);
  return withKey(key);
}

function rehearsalNeeds(task: Task): Requirements["rehearsal"] {
  const id = rehearsalOf(task);
  if (id === undefined) return undefined;
  const obstacle = confinementObstacle(task);
  return { refusal: obstacle && rehearsalRefusal(obstacle, id) };
}

function remember(requirements: Requirements): Requirements {
  if (plain.size >= MAX_PLAIN) plain.clear();
  plain.set(requirements.key, requirements);
  return requirements;
}

/** Returns the kinds of encryption that the task's networks have, each once and in a fixed order. */
function neededEncryptions({ networks }: Task): readonly Encryption[] {
  const used = new Set(networks.map(({ network }) => encryptionOf(network?.spec?.driverConfig?.options)));
  return ENCRYPTIONS.filter((one) => used.has(one));
}

/** Parses constraints. The API rejects invalid ones, but a Raft log from elsewhere may contain them all the same. */
export function readConstraints(expressions: readonly string[]): readonly Constraint[] | undefined {
  try {
    return parseConstraints(expressions);
  } catch (error) {
    if (error instanceof ConstraintError) return undefined;
    throw error;
  }
}
