/** Reads the generic resources of an engine, which its owner declares with `node-generic-resources` in daemon.json. */
import type { GenericResource } from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { EngineInfo } from "../../engine/engine-types.js";

/** Returns the resources sorted by kind: the engine's order of kinds changes with each start, and would change the node's description. */
export function engineResources({ GenericResources: resources }: EngineInfo): readonly GenericResource[] {
  const kindOf = ({ resource }: GenericResource): string => resource?.value.kind ?? "";
  return (resources ?? [])
    .flatMap(({ NamedResourceSpec: named, DiscreteResourceSpec: discrete }): GenericResource[] => {
      if (named?.Kind && named.Value) {
        return [{ resource: { $case: "namedResourceSpec", value: { kind: named.Kind, value: named.Value } } }];
      }
      if (!discrete?.Kind || !discrete.Value) return [];
      return [{ resource: { $case: "discreteResourceSpec", value: { kind: discrete.Kind, value: discrete.Value } } }];
    })
    .sort((a, b) => Number(kindOf(a) > kindOf(b)) - Number(kindOf(a) < kindOf(b)));
}
