/** Reads --security-opt, which works as in `docker run` and tells the host's security modules how to treat a container. */
import { readFileSync } from "node:fs";
import type { Command } from "commander";
import {
  Privileges_AppArmorOpts_AppArmorMode as AppArmor,
  Privileges,
  Privileges_SeccompOpts_SeccompMode as Seccomp,
  Privileges_SELinuxContext as SeLinux,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import type { FlagReader } from "../../flag-reader.js";

export type PrivilegesEdit = (current: Privileges | undefined) => Privileges | undefined;

const HOW =
  "write no-new-privileges, seccomp=unconfined, seccomp=FILE, apparmor=unconfined, label=disable or label=type:TYPE (=default is as without)";
const LABEL_PARTS = ["user", "role", "type", "level"] as const;

/** Adds --security-opt to `create` or `update`. */
export function addSecurityOptionFlag(command: Command): void {
  command.option(
    "--security-opt <option>",
    "no-new-privileges, seccomp=unconfined|FILE, apparmor=unconfined or label=… (may be repeated)",
    repeated,
  );
}

/** Reads the changes. Each --security-opt changes only the option that it names. @throws UsageError */
export function readPrivileges(flags: FlagReader): PrivilegesEdit {
  const changes = flags.values("--security-opt", parseOption);
  return (current) => {
    if (changes.length === 0) return current;
    const privileges = changes.reduce((before, change) => change(before), current ?? Privileges.fromPartial({}));
    return Object.values(privileges).some(Boolean) ? privileges : undefined;
  };
}

type Change = (before: Privileges) => Privileges;

function parseOption(text: string, flag: string): Change {
  const [, name = "", value = ""] = /^([a-z-]+)(?:[=:](.+))?$/s.exec(text) ?? [];
  const isDefault = value === "default";
  switch (name) {
    case "no-new-privileges":
      if (!["", "true", "false", "default"].includes(value)) break;
      return (before) => ({ ...before, noNewPrivileges: value === "" || value === "true" });
    case "apparmor":
      if (isDefault) return (before) => ({ ...before, apparmor: undefined });
      if (value !== "unconfined") {
        throw new UsageError(
          `${flag}: "${text}": a cluster knows no AppArmor profiles but the engine's own: write apparmor=unconfined`,
        );
      }
      return (before) => ({ ...before, apparmor: { mode: AppArmor.DISABLED } });
    case "seccomp": {
      if (value === "") break;
      if (isDefault) return (before) => ({ ...before, seccomp: undefined });
      const seccomp =
        value === "unconfined"
          ? { mode: Seccomp.UNCONFINED, profile: Buffer.alloc(0) }
          : { mode: Seccomp.CUSTOM, profile: readProfile(value, flag) };
      return (before) => ({ ...before, seccomp });
    }
    case "label":
      if (isDefault) return (before) => ({ ...before, selinuxContext: undefined });
      return labelChange(text, value, flag);
  }
  throw new UsageError(`${flag}: "${text}" is no such option: ${HOW}`);
}

function labelChange(text: string, value: string, flag: string): Change {
  const [name, ...rest] = value.split(":");
  const part = LABEL_PARTS.find((one) => one === name);
  const context = rest.join(":");
  if (value !== "disable" && (part === undefined || context === "")) {
    throw new UsageError(
      `${flag}: "${text}" is no label: write label=disable, or user:, role:, type: or level: with a value`,
    );
  }
  const change = part ? { [part]: context } : { disable: true };
  return (before) => ({ ...before, selinuxContext: SeLinux.fromPartial({ ...before.selinuxContext, ...change }) });
}

/** Reads a profile. The file's text is sent with the service, so that nodes need not have the file. */
function readProfile(path: string, flag: string): Buffer {
  try {
    return Buffer.from(JSON.stringify(JSON.parse(readFileSync(path, "utf8"))));
  } catch (error) {
    throw new UsageError(`${flag}: cannot read the seccomp profile ${path}: ${(error as Error).message}`);
  }
}
