/** Converts the fields that all objects of a cluster have: id, version, timestamps, name and labels. */
import type { Meta } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { Annotations } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { always, type Codec, objectCodec } from "./codec.js";
import { text, textMap, timeText } from "./values.js";

const annotations = objectCodec<Annotations>(() => Annotations.fromPartial({}), {
  Name: ["name", text],
  Labels: ["labels", always(textMap)],
});

/** Adds the name and the labels of a specification, which the API writes among its other fields. Clients rely on `Labels`, so it is always there. */
export function withAnnotations<M extends { readonly annotations: Annotations | undefined }>(
  codec: Codec<M>,
): Codec<M> {
  return {
    encode: (spec, version) => ({
      ...(annotations.encode(spec.annotations ?? Annotations.fromPartial({}), version) as object),
      ...(codec.encode(spec, version) as object),
    }),
    decode: (json, version, where, stored) => ({
      ...codec.decode(json, version, where, stored),
      annotations: annotations.decode(json, version, where),
    }),
  };
}

export function metaToJson({ id, meta }: { readonly id: string; readonly meta: Meta | undefined }) {
  return {
    ID: id,
    Version: { Index: meta?.version?.index },
    CreatedAt: timeText(meta?.createdAt),
    UpdatedAt: timeText(meta?.updatedAt),
  };
}
