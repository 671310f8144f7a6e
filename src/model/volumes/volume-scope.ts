/** The label that declares a volume, or all volumes of a service, to be a cache that ties no task to a node. */

export const VOLUME_SCOPE_LABEL = "tswarm.volume.scope";
export const PER_NODE = "per-node";

export function isPerNode(labels: Readonly<Record<string, string>> | undefined): boolean {
  return labels?.[VOLUME_SCOPE_LABEL] === PER_NODE;
}
