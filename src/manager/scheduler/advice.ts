/** Suggests what to do when no node of a cluster has what a task needs. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { encryptionAdvice } from "../../model/node-encryption.js";
import type { ClusterState } from "./cluster-state.js";
import { ENCRYPTION, PLUGINS } from "./filters.js";
import { pluginAdvice } from "./plugin-advice.js";
import type { Requirements } from "./requirements.js";

/** The advice that was found for a cluster, by what is needed. It is valid until a node reports something else about itself. */
interface CachedAdvice {
  readonly factsAt: number;
  readonly advice: Map<string, string | undefined>;
}

const cache = new WeakMap<ClusterState, CachedAdvice>();

/**
 * Returns advice for a task that was refused because of its plugins, or because its networks are encrypted.
 * @param refusals how many nodes each filter refused
 * @returns undefined when some node has what is needed, as that node refuses the task for another reason
 */
export function adviceFor(
  refusals: ArrayLike<number>,
  { plugins, encryptions }: Pick<Requirements, "plugins" | "encryptions">,
  state: ClusterState,
): string | undefined {
  const lookups: (readonly [key: string, ask: (nodes: readonly Node[]) => string | undefined])[] = [
    ...(refusals[PLUGINS] ? plugins : []).map(
      (plugin) => [`${plugin.type} ${plugin.name}`, (nodes: readonly Node[]) => pluginAdvice(plugin, nodes)] as const,
    ),
    ...(refusals[ENCRYPTION] ? encryptions : []).map(
      (one) => [`encryption ${one}`, (nodes: readonly Node[]) => encryptionAdvice(one, nodes)] as const,
    ),
  ];
  if (lookups.length === 0) return undefined;
  const known = cachedAdvice(state);
  for (const [key, ask] of lookups) {
    if (!known.has(key)) known.set(key, ask([...state.entries()].flatMap(({ node }) => node ?? [])));
    const advice = known.get(key);
    if (advice !== undefined) return advice;
  }
  return undefined;
}

function cachedAdvice(state: ClusterState): CachedAdvice["advice"] {
  const { factsAt } = state;
  const before = cache.get(state);
  if (before?.factsAt === factsAt) return before.advice;
  const advice = new Map<string, string | undefined>();
  cache.set(state, { factsAt, advice });
  return advice;
}
