/** Reads --security-opt, which works as in `docker run` and tells the host's security modules how to treat a container. */
import { readFileSync } from "node:fs";
import type { Command } from "commander";
import { Privileges } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { readSecurityOption, type SecurityChange } from "../../../model/privileges/security-option.js";
import { repeated } from "../../command-maker.js";
import { UsageError } from "../../failure.js";
import type { FlagReader } from "../../flag-reader.js";

export type PrivilegesEdit = (current: Privileges | undefined) => Privileges | undefined;

/** Adds --security-opt to `create` or `update`. */
export function addSecurityOptionFlag(command: Command): void {
  command.option(
    "--security-opt <option>",
    "Set a security option: no-new-privileges, seccomp=unconfined|FILE, apparmor=unconfined or label=… (repeatable)",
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

function parseOption(text: string, flag: string): SecurityChange {
  const error = (reason: string): UsageError => new UsageError(`${flag}: ${reason}`);
  const readProfile = (path: string): Buffer => {
    try {
      return readFileSync(path);
    } catch (cause) {
      throw error(`cannot read the seccomp profile ${path}: ${(cause as Error).message}`);
    }
  };
  return readSecurityOption(text, { readProfile, error });
}
