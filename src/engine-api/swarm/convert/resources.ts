import {
  DiscreteGenericResource,
  type GenericResource,
  NamedGenericResource,
  Resources,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { always, asObject, type Codec, listOf, objectCodec, pathOf, valueAt } from "./codec.js";
import { int64, text } from "./values.js";

const named = objectCodec<NamedGenericResource>(() => NamedGenericResource.fromPartial({}), {
  Kind: ["kind", text],
  Value: ["value", text],
});

const discrete = objectCodec<DiscreteGenericResource>(() => DiscreteGenericResource.fromPartial({}), {
  Kind: ["kind", text],
  Value: ["value", always(int64)],
});

/** The codec of a generic resource, such as a GPU: `{"NamedResourceSpec": …}` or `{"DiscreteResourceSpec": …}`. */
const genericResource: Codec<GenericResource> = {
  encode({ resource }, version) {
    if (resource?.$case === "namedResourceSpec") return { NamedResourceSpec: named.encode(resource.value, version) };
    return resource ? { DiscreteResourceSpec: discrete.encode(resource.value, version) } : {};
  },
  decode(json, version, where) {
    const given = asObject(json, where);
    const count = valueAt(given, "DiscreteResourceSpec");
    if (count !== undefined) {
      const value = discrete.decode(count, version, pathOf(where, "DiscreteResourceSpec"));
      return { resource: { $case: "discreteResourceSpec", value } };
    }
    const name = valueAt(given, "NamedResourceSpec");
    if (name === undefined) return { resource: undefined };
    return {
      resource: { $case: "namedResourceSpec", value: named.decode(name, version, pathOf(where, "NamedResourceSpec")) },
    };
  },
};

export const resources = objectCodec<Resources>(() => Resources.fromPartial({}), {
  NanoCPUs: ["nanoCpus", int64],
  MemoryBytes: ["memoryBytes", int64],
  GenericResources: ["generic", listOf(genericResource)],
});
