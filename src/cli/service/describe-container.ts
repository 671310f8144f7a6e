/** Describes the settings that only containers have. */

import type { ContainerSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  Privileges_AppArmorOpts_AppArmorMode as AppArmor,
  type Privileges,
  Privileges_SeccompOpts_SeccompMode as Seccomp,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { DEVICES_LABEL, GPUS_LABEL, PRIVILEGED_LABEL, PULL_LABEL } from "../../model/labels/spec-labels.js";
import type { Section } from "../render/sections.js";
import { labelLines } from "../render/words.js";

const OWN_LABELS = [PRIVILEGED_LABEL, DEVICES_LABEL, GPUS_LABEL, PULL_LABEL];

export function containerSections(container: ContainerSpec): Section[] {
  const { labels, init, tty, readOnly, oomScoreAdj, sysctls, privileges } = container;
  const others = Object.entries(labels).filter(([name]) => !OWN_LABELS.includes(name));
  return [
    ["Pulled", labels[PULL_LABEL] ?? ""],
    ["Container labels", labelLines(Object.fromEntries(others))],
    ["Init", init === undefined ? "" : yesOrNo(init)],
    ["Terminal", tty ? "yes" : ""],
    ["Read-only", readOnly ? "yes" : ""],
    ["OOM score", oomScoreAdj === 0 ? "" : String(oomScoreAdj)],
    ["Kernel settings", labelLines(sysctls)],
    ["Security options", securityOptions(privileges)],
    ["Privileged", labels[PRIVILEGED_LABEL] === "true" ? "yes" : ""],
    ["Devices", (labels[DEVICES_LABEL] ?? "").split(",").filter(Boolean)],
    ["GPUs", labels[GPUS_LABEL] ?? ""],
  ];
}

/** Describes a log driver: `json-file, max-size=10m`. */
export function logDriverText(driver: TaskSpec["logDriver"]): string {
  return driver ? [driver.name || "default", ...labelLines(driver.options)].join(", ") : "";
}

function yesOrNo(value: boolean): string {
  return value ? "yes" : "no";
}

/** Lists the options in the form of --security-opt. */
function securityOptions(privileges: Privileges | undefined): string[] {
  const { noNewPrivileges, seccomp, apparmor, selinuxContext } = privileges ?? {};
  const labels = (["user", "role", "type", "level"] as const).map((part) => [part, selinuxContext?.[part]] as const);
  return [
    ...(noNewPrivileges ? ["no-new-privileges"] : []),
    ...(seccomp?.mode === Seccomp.UNCONFINED ? ["seccomp=unconfined"] : []),
    ...(seccomp?.mode === Seccomp.CUSTOM ? [`seccomp=a profile of ${seccomp.profile.length} bytes`] : []),
    ...(apparmor?.mode === AppArmor.DISABLED ? ["apparmor=unconfined"] : []),
    ...(selinuxContext?.disable ? ["label=disable"] : []),
    ...labels.filter(([, value]) => value).map(([part, value]) => `label=${part}:${value}`),
  ];
}
