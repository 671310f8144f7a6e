/**
 * Finds the privileges that a deployment adds to an existing stack. Docker and older versions of tswarm ignore these
 * keys, so a file may have had them for years without effect. The module is pure.
 */

import { isDeepStrictEqual } from "node:util";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  Privileges_AppArmorOpts_AppArmorMode as AppArmor,
  Privileges_SeccompOpts_SeccompMode as Seccomp,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { readHostPrivileges } from "../../model/privileges/host-privileges.js";
import { unmasksSystemPaths } from "../../model/privileges/system-paths.js";
import { containerOf } from "../../model/workload.js";
import { type LiveObjects, stackOf } from "../../rollout/plan/live-stack.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import type { RightsKey } from "../../rollout/stack.js";

/** A setting of a file that is not in effect yet. */
export interface NewRight {
  readonly service: string;
  readonly key: RightsKey;
  /** The value of the key that is new, such as `/dev/fuse`. */
  readonly value: string;
  /** Whether containers may do more with it; otherwise it restricts them. */
  readonly isPrivilege: boolean;
}

/** Lists what the services of an existing stack gain, also the new ones. A new stack has nothing that could change unnoticed. */
export function newRights({ stack, services }: StackPlan, live: Pick<LiveObjects, "services">): readonly NewRight[] {
  if (!live.services.some((service) => stackOf(service) === stack)) return [];
  return services.flatMap(({ name, wanted, live: present }) => {
    const keys = wanted.rightsKeys ?? [];
    if (keys.length === 0) return [];
    const before = rightsOf(present?.spec);
    return rightsOf(wanted.spec)
      .filter((right) => keys.includes(right.key) && !before.some((other) => isDeepStrictEqual(right, other)))
      .map(({ key, value, isPrivilege }) => ({ service: name, key, value, isPrivilege }));
  });
}

/** Describes the rights of each service: `service shop_web gains privileged: true, devices: /dev/fuse`. */
export function rightsTexts(rights: readonly NewRight[]): readonly string[] {
  return [...Map.groupBy(rights, ({ service }) => service)].map(
    ([service, own]) => `service ${service} gains ${own.map(({ key, value }) => `${key}: ${value}`).join(", ")}`,
  );
}

interface Right extends Omit<NewRight, "service"> {
  /** What tells the right from others with the same value. */
  readonly detail: string;
}

function rightsOf(spec: ServiceSpec | undefined): readonly Right[] {
  const container = containerOf(spec?.task);
  if (!container) return [];
  const rights: Right[] = [];
  const add = (key: RightsKey, value: string, detail = "", isPrivilege = true): void => {
    rights.push({ key, value, isPrivilege, detail });
  };
  const { privileged, privilegedHook, devices, cdiDevices = [], gpus } = readHostPrivileges(container.labels);
  if (privileged) add("privileged", "true");
  else if (privilegedHook) add("privileged", "true for a hook");
  for (const { hostPath, permissions } of devices) add("devices", hostPath, [...permissions].sort().join(""));
  for (const name of cdiDevices) add("devices", name);
  if (gpus) add("gpus", gpus.count < 0 ? "all" : gpus.ids.join(",") || String(gpus.count));
  const { seccomp, apparmor, selinuxContext, noNewPrivileges } = container.privileges ?? {};
  if (seccomp?.mode === Seccomp.UNCONFINED) add("security_opt", "seccomp=unconfined");
  // A profile of one's own may allow anything.
  if (seccomp?.mode === Seccomp.CUSTOM) add("security_opt", "seccomp=FILE", Buffer.from(seccomp.profile).toString());
  if (apparmor?.mode === AppArmor.DISABLED) add("security_opt", "apparmor=unconfined");
  if (selinuxContext?.disable) add("security_opt", "label=disable");
  for (const part of ["user", "role", "type", "level"] as const) {
    if (selinuxContext?.[part]) add("security_opt", `label=${part}:${selinuxContext[part]}`);
  }
  if (unmasksSystemPaths(container.labels)) add("security_opt", "systempaths=unconfined");
  if (noNewPrivileges) add("security_opt", "no-new-privileges", "", false);
  return rights;
}
