/** Translates SwarmKit's ContainerSpec into the body of the Engine API's `POST /containers/create`. This module is pure. */

import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ContainerSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  Privileges_AppArmorOpts_AppArmorMode as AppArmorMode,
  type HealthConfig,
  type PortConfig,
  type Privileges,
  PortConfig_PublishMode as PublishMode,
  Privileges_SeccompOpts_SeccompMode as SeccompMode,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { Duration } from "../../../api/generated/google/protobuf/duration.js";
import { isOneOff } from "../../../model/labels/task-label.js";
import { engineHosts } from "../../../model/network/extra-hosts.js";
import { lanNetworksOf } from "../../../model/network/lan-networks.js";
import { SANDBOX_SYSCTLS, sysctlPath } from "../../../model/network/sandbox-sysctls.js";
import { OCI_RUNTIME } from "../../../model/nodes/oci-runtime.js";
import { type HostPrivileges, readHostPrivileges } from "../../../model/privileges/host-privileges.js";
import { unmasksSystemPaths } from "../../../model/privileges/system-paths.js";
import { containerVariables } from "../../../model/secrets/secret-variables.js";
import { hasComposeMeaning } from "../../../model/stacks/compose-meaning.js";
import { stopGraceMs } from "../../../model/task-limits.js";
import { umaskOf } from "../../../model/umask.js";
import { engineNetworkName } from "../../engine/engine-networks.js";
import type { ContainerDetails, ContainerMount } from "../../engine/engine-types.js";
import { protocolName } from "../../network/local-task.js";
import { OWN_LOOPBACK } from "../../network/resolver-files.js";
import { genericResourceEnv } from "../generic-resource-env.js";
import { hostConfigMounts } from "./container-mounts.js";

/** Where the container's network comes from. */
export type ContainerNetwork =
  /** The sandbox that the agent created: the OCI runtime `tswarm` puts the container into it. */
  | "sandbox"
  /** The network of the host. */
  | "host"
  /** The engine's bridge, as with `docker run`. */
  | "bridge"
  /** That of the container whose toolbox this is. */
  | "target";

export interface ContainerPlan {
  readonly task: Task;
  readonly spec: ContainerSpec;
  /** The container's name, such as "web.1.k3…". */
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly network: ContainerNetwork;
  /** Files that the agent provides: resolv.conf, hosts, secrets and configs. */
  readonly files: readonly ContainerMount[];
  /** Further mounts in the form of `docker run --volume`. */
  readonly binds?: readonly string[];
  /** Whether the engine uses `userns-remap`. The agent then finds the container's network namespace by the engine's mount of it. */
  readonly hasUserNamespace?: boolean;
  /** The container whose network and PID namespaces a toolbox joins. */
  readonly targetId?: string | undefined;
}

const NANOS = 1e9;
/** The smallest memory reservation that Docker Engine accepts. */
const MIN_RESERVATION_BYTES = 6 * 1024 * 1024;

export function containerConfig(plan: ContainerPlan): object {
  const { task, spec, labels, network, files, binds = [], hasUserNamespace, targetId } = plan;
  const { resources } = task.spec ?? {};
  // When the service names no log driver, the cluster's default applies.
  const logDriver = task.logDriver ?? task.spec?.logDriver;
  const { limits, reservations, swapBytes } = resources ?? {};
  const memory = limits?.memoryBytes ?? 0;
  const mounts: { readonly Binds?: readonly string[] } = hostConfigMounts(files, spec.mounts);
  const [lan] = lanNetworksOf(task);
  const fromSecrets = Object.keys(containerVariables(spec));
  return withoutEmpty({
    Image: spec.image,
    Entrypoint: entrypointOf(spec),
    Cmd: spec.args,
    // A name alone removes the image's value. The engine stores this list on its disk, so the OCI runtime adds the values of secrets.
    Env: [...spec.env, ...genericResourceEnv(task.assignedGenericResources), ...fromSecrets],
    // Without one, the engine takes the beginning of the container's id, or on the host's network the host's name.
    Hostname: spec.hostname,
    User: spec.user,
    WorkingDir: spec.dir,
    Tty: spec.tty,
    OpenStdin: spec.openStdin,
    // The end of the caller's input is then the end of the command's.
    StdinOnce: spec.openStdin && isOneOff(task),
    StopSignal: spec.stopSignal,
    // The engine uses this when it stops the container itself: for `docker stop`, and when it shuts down.
    StopTimeout: Math.max(0, Math.ceil(stopGraceMs(task.spec) / 1000)),
    // Otherwise the engine sets up a sandbox of its own even for the network mode `none`. The container has its own network namespace all the same.
    NetworkDisabled: network === "sandbox" && !hasUserNamespace && !lan,
    Healthcheck: healthConfig(spec.healthcheck),
    Labels: { ...spec.labels, ...labels },
    ExposedPorts: Object.fromEntries(portsInHostMode(task).map((port) => [portKey(port), {}])),
    HostConfig: withoutEmpty({
      ...(network === "target"
        ? { NetworkMode: `container:${targetId}`, PidMode: `container:${targetId}` }
        : networkConfig(task, spec, network)),
      // The engine adds its interface to the sandbox that the container has joined.
      ...(lan && { NetworkMode: engineNetworkName(lan) }),
      ...(fromSecrets.length > 0 && { Runtime: OCI_RUNTIME }),
      // The engine must not restart a task that has ended, because the orchestrator replaces it.
      RestartPolicy: { Name: "no" },
      ...mounts,
      Binds: [...binds, ...(mounts.Binds ?? [])],
      Memory: memory,
      MemoryReservation: softLimit(reservations?.memoryBytes ?? 0, memory),
      MemorySwap: memoryAndSwap(memory, swapBytes),
      MemorySwappiness: resources?.memorySwappiness,
      NanoCpus: limits?.nanoCpus ?? 0,
      PidsLimit: spec.pidsLimit,
      OomScoreAdj: spec.oomScoreAdj,
      Ulimits: spec.ulimits.map(({ name, soft, hard }) => ({ Name: name.toLowerCase(), Soft: soft, Hard: hard })),
      ReadonlyRootfs: spec.readOnly,
      Init: spec.init,
      Umask: umaskOf(spec.labels),
      CapAdd: spec.capabilityAdd,
      CapDrop: spec.capabilityDrop,
      GroupAdd: spec.groups,
      Sysctls: network === "sandbox" ? withoutKept(spec.sysctls) : spec.sysctls,
      SecurityOpt: securityOptions(spec.privileges),
      // Options without a driver are for the engine's default driver.
      LogConfig: withoutEmpty({ Type: logDriver?.name, Config: logDriver?.options }),
      ...(unmasksSystemPaths(spec.labels) && { MaskedPaths: [], ReadonlyPaths: [] }),
      ...extraRights(readHostPrivileges(spec.labels)),
    }),
  });
}

/** One empty word removes the image's entrypoint and its command. Compose's empty list keeps the command. */
function entrypointOf({ command, labels }: ContainerSpec): readonly string[] | undefined {
  if (command.length === 0) return undefined;
  return hasComposeMeaning(labels) && command.join() === "" ? [] : command;
}

/** Reservations are for the scheduler first. The engine gets one as a soft limit only if it would not reject the container because of it. */
function softLimit(reserved: number, limit: number): number {
  return reserved >= MIN_RESERVATION_BYTES && (limit === 0 || reserved <= limit) ? reserved : 0;
}

/** Returns the limit on memory and swap together. The engine rejects one without a memory limit. */
function memoryAndSwap(memory: number, swap: number | undefined): number {
  if (swap === undefined) return 0;
  return swap < 0 ? -1 : memory && memory + swap;
}

/** Leaves out the sysctls that the node keeps in every sandbox, which would otherwise be wrong until its next repair. */
function withoutKept(sysctls: Readonly<Record<string, string>>): object {
  return Object.fromEntries(Object.entries(sysctls).filter(([name]) => !(sysctlPath(name) in SANDBOX_SYSCTLS)));
}

function networkConfig(task: Task, { hostname, hosts, dnsConfig }: ContainerSpec, network: ContainerNetwork): object {
  // If the runtime fails to attach the sandbox, the container has no network at all, and never the host's.
  if (network === "sandbox") return { NetworkMode: "none", Runtime: OCI_RUNTIME };
  // Outside of a sandbox, the engine writes the files for name resolution. In the host's network it leaves out the container's own name.
  const own = network === "host" && hostname !== "" ? [`${OWN_LOOPBACK} ${hostname}`] : [];
  const names = {
    ExtraHosts: engineHosts([...hosts, ...own]),
    Dns: dnsConfig?.nameservers,
    DnsSearch: dnsConfig?.search,
    DnsOptions: dnsConfig?.options,
  };
  if (network === "host") return { NetworkMode: "host", ...names };
  const bindings: Record<string, object[]> = {};
  for (const port of portsInHostMode(task)) {
    const binding = { HostPort: port.publishedPort > 0 ? String(port.publishedPort) : "" };
    bindings[portKey(port)] = [...(bindings[portKey(port)] ?? []), binding];
  }
  return { NetworkMode: "bridge", PortBindings: bindings, ...names };
}

function portsInHostMode({ endpoint }: Task): readonly PortConfig[] {
  return (endpoint?.ports ?? []).filter(({ publishMode }) => publishMode === PublishMode.HOST);
}

function portKey({ targetPort, protocol }: PortConfig): string {
  return `${targetPort}/${protocolName(protocol)}`;
}

/**
 * Returns the host's ports that the engine opened for a container on its bridge: those that the service publishes, including the numbers
 * that the engine chose itself.
 */
export function hostPorts(task: Task, { NetworkSettings: network }: ContainerDetails): readonly PortConfig[] {
  const ports = portsInHostMode(task);
  const isAsked = (number: number): boolean => ports.some(({ publishedPort }) => publishedPort === number);
  return ports.map((port) => {
    const bound = network?.Ports?.[portKey(port)]?.map(({ HostPort }) => Number(HostPort)) ?? [];
    return { ...port, publishedPort: port.publishedPort || (bound.find((number) => !isAsked(number)) ?? 0) };
  });
}

function healthConfig(health: HealthConfig | undefined): object | undefined {
  if (!health) return undefined;
  return withoutEmpty({
    Test: health.test,
    Interval: nanos(health.interval),
    Timeout: nanos(health.timeout),
    StartPeriod: nanos(health.startPeriod),
    // Engines before Docker 25 do not know this field.
    StartInterval: nanos(health.startInterval),
    Retries: health.retries,
  });
}

function nanos(duration: Duration | undefined): number {
  return duration ? duration.seconds * NANOS + duration.nanos : 0;
}

function securityOptions(privileges: Privileges | undefined): readonly string[] {
  if (!privileges) return [];
  const { seccomp, apparmor, selinuxContext, noNewPrivileges } = privileges;
  const options: string[] = [];
  if (seccomp?.mode === SeccompMode.UNCONFINED) options.push("seccomp=unconfined");
  if (seccomp?.mode === SeccompMode.CUSTOM) options.push(`seccomp=${Buffer.from(seccomp.profile).toString("utf8")}`);
  if (apparmor?.mode === AppArmorMode.DISABLED) options.push("apparmor=unconfined");
  if (selinuxContext?.disable) options.push("label=disable");
  for (const part of ["user", "role", "type", "level"] as const) {
    if (selinuxContext?.[part]) options.push(`label=${part}:${selinuxContext[part]}`);
  }
  if (noNewPrivileges) options.push("no-new-privileges");
  return options;
}

/** Returns the part of a HostConfig that grants these rights: devices, GPUs and the privileged mode. */
function extraRights({ privileged, devices, cdiDevices, gpus }: HostPrivileges): object {
  return {
    ...(privileged ? { Privileged: true } : {}),
    ...(devices.length > 0
      ? {
          Devices: devices.map(({ hostPath, containerPath, permissions }) => ({
            PathOnHost: hostPath,
            PathInContainer: containerPath,
            CgroupPermissions: permissions,
          })),
        }
      : {}),
    DeviceRequests: [
      ...(gpus ? [{ Driver: "", Count: gpus.count, DeviceIDs: gpus.ids, Capabilities: [["gpu"]] }] : []),
      ...(cdiDevices ? [{ Driver: "cdi", DeviceIDs: cdiDevices }] : []),
    ],
  };
}

/** These settings are pointers in the Engine API: 0, false and [] override a default of the host or the engine. */
const NULLABLE_SETTINGS: ReadonlySet<string> = new Set([
  "MemorySwappiness",
  "Init",
  "Umask",
  "StopTimeout",
  "Entrypoint",
  "MaskedPaths",
  "ReadonlyPaths",
]);

/** Leaves out empty strings, lists and objects, 0 and false, so that the engine's defaults apply. */
function withoutEmpty(values: Readonly<Record<string, unknown>>): object {
  const isEmpty = (value: unknown) =>
    value === undefined ||
    value === "" ||
    value === 0 ||
    value === false ||
    (typeof value === "object" && value !== null && Object.keys(value).length === 0);
  return Object.fromEntries(
    Object.entries(values).filter(([key, value]) =>
      NULLABLE_SETTINGS.has(key) ? value !== undefined : !isEmpty(value),
    ),
  );
}
