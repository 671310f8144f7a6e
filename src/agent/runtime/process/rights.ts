/** Determines the capabilities and the resource limits of a task's processes. This module is pure. */
import type { ContainerSpec_Ulimit } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { capabilityName, ULIMITS } from "../../../model/process/process-rules.js";

/** The capabilities that Docker leaves to root in a container. */
const DEFAULT_CAPABILITIES = [
  "chown",
  "dac_override",
  "fsetid",
  "fowner",
  "mknod",
  "net_raw",
  "setgid",
  "setuid",
  "setfcap",
  "setpcap",
  "net_bind_service",
  "sys_chroot",
  "kill",
  "audit_write",
];

/**
 * Returns the capability bounding set as setpriv(1) takes it. As in Docker, a capability that is both added and dropped is kept, unless ALL
 * are added.
 * @param fail called with the reason when a capability does not exist
 */
export function boundingSet(add: readonly string[], drop: readonly string[], fail: (reason: string) => never): string {
  const names = (list: readonly string[]) =>
    list.map((text) => capabilityName(text) ?? fail(`no such capability: ${JSON.stringify(text)}`));
  const added = names(add);
  const dropped = names(drop);
  const plain = (list: readonly string[]) =>
    list.filter((name) => name !== "ALL").map((name) => name.replace("CAP_", "").toLowerCase());
  const plus = plain(added);
  const minus = plain(dropped);
  if (added.includes("ALL")) return ["+all", ...minus.map((name) => `-${name}`)].join(",");
  const kept = dropped.includes("ALL") ? [] : DEFAULT_CAPABILITIES.filter((name) => !minus.includes(name));
  return ["-all", ...[...new Set([...kept, ...plus])].map((name) => `+${name}`)].join(",");
}

/** Returns options for prlimit(1). @param fail called with the reason when a limit is not possible */
export function limitOptions(
  limits: readonly ContainerSpec_Ulimit[],
  fail: (reason: string) => never,
): readonly string[] {
  return limits.map(({ name, soft, hard }) => {
    if (!ULIMITS.includes(name)) fail(`no such ulimit: ${JSON.stringify(name)}`);
    const text = (value: number) => (value === -1 ? "unlimited" : String(value));
    if (soft < -1 || hard < -1 || (hard !== -1 && (soft === -1 || soft > hard))) {
      fail(`ulimit ${name}: invalid limits ${soft}:${hard}: the soft limit must not exceed the hard limit`);
    }
    return `--${name}=${text(soft)}:${text(hard)}`;
  });
}
