import {
  Privileges_AppArmorOpts_AppArmorMode as AppArmorMode,
  Privileges_AppArmorOpts as AppArmorOpts,
  type Privileges_CredentialSpec as CredentialSpec,
  Privileges,
  Privileges_SELinuxContext as SELinuxContext,
  Privileges_SeccompOpts_SeccompMode as SeccompMode,
  Privileges_SeccompOpts as SeccompOpts,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { ApiError } from "../../route.js";
import { always, asObject, type Codec, objectCodec, pathOf, valueAt } from "./codec.js";
import { base64Bytes, bool, namedEnum, text } from "./values.js";

const SOURCES = { config: "Config", file: "File", registry: "Registry" } as const;

/** The API has a field for each source, of which exactly one may have a value. */
const credentialSpec: Codec<CredentialSpec> = {
  encode: ({ source }) =>
    Object.fromEntries(Object.entries(SOURCES).map(([name, key]) => [key, source?.$case === name ? source.value : ""])),
  decode(json, version, where) {
    const object = asObject(json, where);
    const given = Object.entries(SOURCES).flatMap(([name, key]) => {
      const value = text.decode(valueAt(object, key) ?? "", version, pathOf(where, key));
      return value === "" ? [] : [{ $case: name as keyof typeof SOURCES, value }];
    });
    const [source, second] = given;
    if (source === undefined) {
      const reason = 'must either provide "file", "registry", or "config" for credential spec';
      throw new ApiError(400, `invalid CredentialSpec: ${reason}`);
    }
    if (second !== undefined) {
      const reason = `cannot specify both "${source.$case}" and "${second.$case}" credential specs`;
      throw new ApiError(400, `invalid CredentialSpec: ${reason}`);
    }
    return { source };
  },
};

const seLinuxContext = objectCodec<SELinuxContext>(() => SELinuxContext.fromPartial({}), {
  Disable: ["disable", always(bool)],
  User: ["user", always(text)],
  Role: ["role", always(text)],
  Type: ["type", always(text)],
  Level: ["level", always(text)],
});

const seccomp = objectCodec<SeccompOpts>(() => SeccompOpts.fromPartial({}), {
  Mode: ["mode", namedEnum(SeccompMode, "SeccompMode")],
  Profile: ["profile", base64Bytes],
});

const appArmor = objectCodec<AppArmorOpts>(() => AppArmorOpts.fromPartial({}), {
  Mode: ["mode", namedEnum(AppArmorMode, "AppArmorMode")],
});

const fields = objectCodec<Privileges>(() => Privileges.fromPartial({}), {
  CredentialSpec: ["credentialSpec", credentialSpec],
  SELinuxContext: ["selinuxContext", seLinuxContext],
  Seccomp: ["seccomp", seccomp, 44],
  AppArmor: ["apparmor", appArmor, 44],
  NoNewPrivileges: ["noNewPrivileges", always(bool), 44],
});

export const privileges: Codec<Privileges> = {
  encode: (value, version) => ({
    CredentialSpec: null,
    SELinuxContext: null,
    ...(fields.encode(value, version) as object),
  }),
  decode: fields.decode,
};
