/** Converts a task's references to secrets and configs, with the files that it gets them as. */
import { ConfigReference, FileTarget, SecretReference } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { ApiError } from "../../route.js";
import { always, asObject, type Codec, listOf, objectCodec, pathOf, valueAt } from "./codec.js";
import { text, uint32 } from "./values.js";

const file = objectCodec<FileTarget>(() => FileTarget.fromPartial({}), {
  Name: ["name", always(text)],
  UID: ["uid", always(text)],
  GID: ["gid", always(text)],
  Mode: ["mode", always(uint32)],
});

const secretIds = objectCodec<SecretReference>(() => SecretReference.fromPartial({}), {
  SecretID: ["secretId", always(text)],
  SecretName: ["secretName", always(text)],
});

const configIds = objectCodec<ConfigReference>(() => ConfigReference.fromPartial({}), {
  ConfigID: ["configId", always(text)],
  ConfigName: ["configName", always(text)],
});

const secretReference: Codec<SecretReference> = {
  encode: (reference, version) => ({
    File: reference.target && file.encode(reference.target.value, version),
    ...(secretIds.encode(reference, version) as object),
  }),
  decode(json, version, where) {
    const given = valueAt(asObject(json, where), "File");
    const target = given === undefined ? undefined : file.decode(given, version, pathOf(where, "File"));
    return { ...secretIds.decode(json, version, where), target: target && { $case: "file", value: target } };
  },
};

const configReference: Codec<ConfigReference> = {
  encode: (reference, version) => ({
    ...(reference.target?.$case === "file" ? { File: file.encode(reference.target.value, version) } : { Runtime: {} }),
    ...(configIds.encode(reference, version) as object),
  }),
  decode(json, version, where) {
    const object = asObject(json, where);
    const given = valueAt(object, "File");
    const isForRuntime = valueAt(object, "Runtime") !== undefined;
    if (given === undefined && !isForRuntime)
      throw new ApiError(400, "invalid Config: either File or Runtime should be set");
    if (given !== undefined && isForRuntime)
      throw new ApiError(400, "invalid Config: cannot specify both File and Runtime");
    const target: ConfigReference["target"] =
      given === undefined
        ? { $case: "runtime", value: {} }
        : { $case: "file", value: file.decode(given, version, pathOf(where, "File")) };
    return { ...configIds.decode(json, version, where), target };
  },
};

/** Returns the codec of a list of references that omits those without a target, on which clients fail. */
function withTarget<T extends { readonly target: unknown }>(codec: Codec<T>): Codec<readonly T[]> {
  const all = listOf(codec);
  return {
    ...all,
    encode: (references, version) =>
      all.encode(
        references.filter((one) => one.target),
        version,
      ),
  };
}

export const secretReferences = withTarget(secretReference);
export const configReferences = withTarget(configReference);
