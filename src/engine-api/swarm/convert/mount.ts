import {
  Mount_BindOptions as BindOptions,
  Mount_Consistency as Consistency,
  Driver,
  Mount,
  Mount_Type as MountType,
  Mount_BindOptions_Propagation as Propagation,
  Mount_TmpfsOptions as TmpfsOptions,
  Mount_VolumeOptions as VolumeOptions,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { asObject, type Codec, group, listOf, objectCodec, valueAt } from "./codec.js";
import { bool, int64, namedEnum, text, textMap, uint32 } from "./values.js";

export const driver = objectCodec<Driver>(() => Driver.fromPartial({}), {
  Name: ["name", text],
  Options: ["options", textMap],
});

const bindOptions = objectCodec<BindOptions>(() => BindOptions.fromPartial({}), {
  Propagation: ["propagation", namedEnum(Propagation, "MountPropagation")],
  NonRecursive: ["nonrecursive", bool, 40],
  CreateMountpoint: ["createmountpoint", bool, 42],
  ReadOnlyNonRecursive: ["readonlynonrecursive", bool, 44],
  ReadOnlyForceRecursive: ["readonlyforcerecursive", bool, 44],
});

const volumeOptions = objectCodec<VolumeOptions>(() => VolumeOptions.fromPartial({}), {
  NoCopy: ["nocopy", bool],
  Labels: ["labels", textMap],
  Subpath: ["subpath", text, 45],
  DriverConfig: ["driverConfig", driver],
});

/** Reads options that were written by another client, which may not know of their form: one bad service must not spoil a whole list. */
function parsedOptions(text: string): unknown {
  try {
    return JSON.parse(text || "[]");
  } catch {
    return [[text]];
  }
}

/** The codec of tmpfs options such as `[["uid","1000"],["noexec"]]`, which SwarmKit keeps as the JSON text itself. */
const tmpfsFlags: Codec<string> = {
  encode: parsedOptions,
  decode: (json, version, where) => JSON.stringify(listOf(listOf(text)).decode(json, version, where)),
  isNone: (value) => value === "" || value === "null" || value === "[]",
};

const tmpfsOptions = objectCodec<TmpfsOptions>(() => TmpfsOptions.fromPartial({}), {
  SizeBytes: ["sizeBytes", int64],
  Mode: ["mode", uint32],
  Options: ["options", tmpfsFlags, 46],
});

const fields = objectCodec<Mount>(() => Mount.fromPartial({}), {
  Type: ["type", namedEnum(MountType, "MountType")],
  Source: ["source", text],
  Target: ["target", text],
  ReadOnly: ["readonly", bool],
  Consistency: [
    "consistency",
    { ...namedEnum(Consistency, "Consistency"), isNone: (value: Consistency) => value === Consistency.DEFAULT },
  ],
  BindOptions: ["bindOptions", group(bindOptions)],
  VolumeOptions: ["volumeOptions", group(volumeOptions)],
  TmpfsOptions: ["tmpfsOptions", group(tmpfsOptions)],
});

export const mount: Codec<Mount> = {
  encode: fields.encode,
  decode(json, version, where, stored) {
    const message = fields.decode(json, version, where, stored);
    // Empty options for a bind mount are none: otherwise they would come back with a propagation that nobody has asked for.
    const options = valueAt(asObject(json, where), "BindOptions") ?? {};
    const isEmpty = Object.values(options).every((value) => value === null || value === false || value === "");
    const hasSwitch = Object.values(message.bindOptions ?? {}).includes(true);
    return isEmpty && !hasSwitch ? { ...message, bindOptions: undefined } : message;
  },
};
