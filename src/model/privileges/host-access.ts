/**
 * Decides whether a task asks for access to its host, which a node with `--no-host-access` refuses. Agents enforce it, and the scheduler uses it to avoid
 * such nodes. Settings are checked against lists of what is harmless, so that an unknown one is refused. The module is pure.
 */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ContainerSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  Privileges_AppArmorOpts_AppArmorMode as AppArmorMode,
  type Mount,
  Mount_Type as MountType,
  type NodeDescription,
  PortConfig_PublishMode as PublishMode,
  Privileges_SeccompOpts_SeccompMode as SeccompMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { IMAGE_VOLUME_DRIVER } from "../labels/spec-labels.js";
import { lanNetworksOf } from "../network/lan-networks.js";
import { networkOfNode } from "../network/node-local-networks.js";
import { assignedPorts } from "../ports/publish-rows.js";
import { containerOf, runtimeName } from "../workload.js";
import { readHostPrivileges, wantedPrivileges } from "./host-privileges.js";
import { unmasksSystemPaths } from "./system-paths.js";

/** The plugin that such a node lists. */
export const NO_HOST_ACCESS = { type: "Restriction", name: "no-host-access" } as const;

/** The capabilities that Docker gives every container, so that adding one back after `--cap-drop ALL` grants nothing. */
const DEFAULT_CAPABILITY =
  /^(CAP_)?(AUDIT_WRITE|CHOWN|DAC_OVERRIDE|FOWNER|FSETID|KILL|MKNOD|NET_BIND_SERVICE|NET_RAW|SETFCAP|SETGID|SETPCAP|SETUID|SYS_CHROOT)$/i;
/** Sysctls that affect only the container's own namespaces. */
const SAFE_SYSCTLS = [
  "kernel.shm_rmid_forced",
  "net.core.somaxconn",
  ...["ip_local_port_range", "ip_local_reserved_ports", "ip_unprivileged_port_start", "ping_group_range"].map(ipv4),
  ...["tcp_fin_timeout", "tcp_keepalive_intvl", "tcp_keepalive_probes", "tcp_keepalive_time"].map(ipv4),
  ...["tcp_rmem", "tcp_syncookies", "tcp_wmem"].map(ipv4),
];
/** These limits let a process take precedence over those of the host. */
const PRIORITY_ULIMIT = /^(nice|rtprio)$/i;
/** Other log drivers and options make the engine open the host's sockets and files, or use its credentials. The empty name is the engine's default. */
const LOG_DRIVERS = ["", "json-file", "local", "none"];
const LOG_OPTION = /^(max-size|max-file|compress|mode|max-buffer-size|tag|(labels|env)(-regex)?)$/;

export function deniesHostAccess(description: NodeDescription | undefined): boolean {
  const { type, name } = NO_HOST_ACCESS;
  return description?.engine?.plugins.some((plugin) => plugin.type === type && plugin.name === name) ?? false;
}

/** Returns the message with which such a node refuses something. @param what a noun phrase, such as "bind mounts" */
export function hostAccessRefusal(what: string): string {
  return `this node does not allow ${what}: its tswarmd runs with --no-host-access`;
}

/** Names the first setting of a task that gives it access to the host, as a noun phrase. @returns undefined when it has none */
export function hostAccessOf(task: Task): string | undefined {
  const runtime = runtimeName(task.spec);
  // An attachment only holds addresses for a container that a user of the host has started.
  if (runtime === "attachment") return undefined;
  const spec = containerOf(task.spec);
  if (!spec) return runtime === "process" ? "processes" : `tasks of runtime ${runtime || "none"}`;
  const [first] = accesses(task, spec);
  return first;
}

/** Names what makes a volume more than a directory in the node's own store. @returns undefined for a plain volume */
export function volumeHostAccess(driver: string, options: Readonly<Record<string, string>>): string | undefined {
  if (driver !== "" && driver !== "local") return `the volume driver ${driver}`;
  return Object.keys(options).length > 0 ? "volume driver options" : undefined;
}

function* accesses(task: Task, spec: ContainerSpec): Iterable<string> {
  for (const privilege of wantedPrivileges(readHostPrivileges(spec.labels))) {
    yield privilege === "privileged" ? "privileged containers" : `host ${privilege}`;
  }
  yield* spec.mounts.flatMap((mount) => mountAccess(mount) ?? []);
  const network = networkOfNode(task);
  if (network) yield `the ${network} network`;
  for (const lan of lanNetworksOf(task)) yield `${lan.spec?.driverConfig?.name} networks`;
  if (assignedPorts(task).some(({ publishMode }) => publishMode === PublishMode.HOST)) yield "host-mode ports";
  for (const name of spec.capabilityAdd) if (!DEFAULT_CAPABILITY.test(name)) yield `the capability ${name}`;
  const { seccomp, apparmor, selinuxContext } = spec.privileges ?? {};
  if (seccomp && seccomp.mode !== SeccompMode.DEFAULT) yield "seccomp options";
  if (apparmor && apparmor.mode !== AppArmorMode.DEFAULT) yield "AppArmor options";
  if (Object.values(selinuxContext ?? {}).some(Boolean)) yield "SELinux options";
  if (unmasksSystemPaths(spec.labels)) yield "unconfined system paths";
  for (const name of Object.keys(spec.sysctls)) if (!SAFE_SYSCTLS.includes(name)) yield `the sysctl ${name}`;
  for (const { name } of spec.ulimits) if (PRIORITY_ULIMIT.test(name)) yield `the ulimit ${name}`;
  if (spec.oomScoreAdj < 0) yield "a negative OOM score adjustment";
  const { name = "", options = {} } = task.logDriver ?? task.spec?.logDriver ?? {};
  if (!LOG_DRIVERS.includes(name)) yield `the log driver ${name}`;
  for (const option of Object.keys(options)) if (!LOG_OPTION.test(option)) yield `the log option ${option}`;
}

function mountAccess({ type, bindOptions, volumeOptions }: Mount): string | undefined {
  if (type !== MountType.VOLUME && type !== MountType.TMPFS) return "bind mounts";
  // A volume in the node's own store becomes a bind mount, which would keep these options.
  if (bindOptions?.propagation) return "mount propagation";
  const { name = "", options = {} } = volumeOptions?.driverConfig ?? {};
  return name === IMAGE_VOLUME_DRIVER ? undefined : volumeHostAccess(name, options);
}

function ipv4(name: string): string {
  return `net.ipv4.${name}`;
}
