/** Reads the security options of `docker run`, which tell the host's security modules how to treat a container. */

import {
  Privileges_AppArmorOpts_AppArmorMode as AppArmor,
  type Privileges,
  Privileges_SeccompOpts_SeccompMode as Seccomp,
  Privileges_SELinuxContext as SeLinux,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { SYSTEM_PATHS_LABEL } from "../labels/spec-labels.js";

/** Changes the one setting that an option names. */
export type SecurityChange = (before: Privileges) => Privileges;

export interface OptionSource {
  /** Returns the content of a seccomp profile. It is sent with the service, so that nodes need not have the file. */
  readProfile(path: string): Uint8Array;
  /** Returns the error for a reason, which begins with the option. */
  error(reason: string): Error;
}

const HOW =
  "use no-new-privileges, seccomp=unconfined, seccomp=FILE, apparmor=unconfined, label=disable or label=type:TYPE (=default is the same as omitting it)";
const LABEL_PARTS = ["user", "role", "type", "level"] as const;

/** Reads `NAME`, `NAME=VALUE` or `NAME:VALUE`. @throws the error of the source */
export function readSecurityOption(text: string, source: OptionSource): SecurityChange {
  const [, name = "", value = ""] = /^([a-z-]+)(?:[=:](.+))?$/s.exec(text) ?? [];
  const isDefault = value === "default";
  switch (name) {
    case "no-new-privileges":
      if (!["", "true", "false", "default"].includes(value)) break;
      return (before) => ({ ...before, noNewPrivileges: value === "" || value === "true" });
    case "apparmor":
      if (isDefault || value === "docker-default") return (before) => ({ ...before, apparmor: undefined });
      if (value !== "unconfined") {
        throw source.error(
          `"${text}": custom AppArmor profiles are not supported in a cluster; use apparmor=unconfined`,
        );
      }
      return (before) => ({ ...before, apparmor: { mode: AppArmor.DISABLED } });
    case "seccomp": {
      if (value === "") break;
      if (isDefault) return (before) => ({ ...before, seccomp: undefined });
      const seccomp =
        value === "unconfined"
          ? { mode: Seccomp.UNCONFINED, profile: Buffer.alloc(0) }
          : { mode: Seccomp.CUSTOM, profile: value === "builtin" ? Buffer.from(value) : compactProfile(value, source) };
      return (before) => ({ ...before, seccomp });
    }
    case "systempaths":
      throw source.error(
        `"${text}" cannot be set here; use systempaths=unconfined in a Compose file, or the container label ${SYSTEM_PATHS_LABEL}=unconfined`,
      );
    case "label":
      if (isDefault) return (before) => ({ ...before, selinuxContext: undefined });
      return labelChange(text, value, source);
  }
  throw source.error(`"${text}" is not a valid security option; ${HOW}`);
}

function labelChange(text: string, value: string, source: OptionSource): SecurityChange {
  const [name, ...rest] = value.split(":");
  const part = LABEL_PARTS.find((one) => one === name);
  const context = rest.join(":");
  if (value !== "disable" && (part === undefined || context === "")) {
    throw source.error(`"${text}" is invalid; use label=disable, or user:, role:, type: or level: with a value`);
  }
  const change = part ? { [part]: context } : { disable: true };
  return (before) => ({ ...before, selinuxContext: SeLinux.fromPartial({ ...before.selinuxContext, ...change }) });
}

function compactProfile(path: string, source: OptionSource): Buffer {
  const text = Buffer.from(source.readProfile(path)).toString("utf8");
  try {
    return Buffer.from(JSON.stringify(JSON.parse(text)));
  } catch {
    throw source.error(`cannot read the seccomp profile ${path}: not valid JSON`);
  }
}
