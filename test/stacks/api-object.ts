/** Writes the cluster's objects as the Engine API has them, so that they can be compared with what the docker client sends. */
import {
  type ConfigSpec,
  type ContainerSpec,
  EndpointSpec_ResolutionMode as EndpointMode,
  ContainerSpec_Isolation as Isolation,
  type NetworkSpec,
  type SecretSpec,
  type ServiceSpec,
} from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  RestartPolicy_RestartCondition as Condition,
  Mount_Consistency as Consistency,
  UpdateConfig_FailureAction as FailureAction,
  type FileTarget,
  type Mount,
  Mount_Type as MountType,
  UpdateConfig_UpdateOrder as Order,
  Mount_BindOptions_Propagation as Propagation,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
  type Resources,
  type UpdateConfig,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import type { Duration } from "../../src/api/generated/google/protobuf/duration.js";
import type { JsonObject } from "./docker-client.js";

/** The values that the Engine API assumes for absent fields. */
const DEFAULTS: Readonly<Record<string, unknown>> = {
  Mode: "vip",
  PublishMode: "ingress",
  Protocol: "tcp",
  Order: "stop-first",
  FailureAction: "pause",
  Condition: "any",
  Isolation: "default",
  Propagation: "rprivate",
  Replicas: 1,
};

/** Removes what means the same as its absence: null, zeros, empty texts and objects, and defaults. */
export function withoutDefaults(value: unknown, key = ""): unknown {
  if (Array.isArray(value)) return value.length === 0 ? undefined : value.map((one) => withoutDefaults(one) ?? null);
  if (value === null || typeof value !== "object") {
    const isAbsent = value === null || value === 0 || value === "" || value === false || value === DEFAULTS[key];
    return isAbsent && key !== "Replicas" ? undefined : value === DEFAULTS[key] ? undefined : value;
  }
  const entries = Object.entries(value)
    .map(([name, one]) => [name, withoutDefaults(one, name)] as const)
    .filter(([, one]) => one !== undefined);
  // A mode is named by its key alone.
  const isMode = ["Replicated", "Global", "GlobalJob"].includes(key);
  return entries.length === 0 && !isMode ? undefined : Object.fromEntries(entries);
}

export function serviceObject(spec: ServiceSpec): JsonObject {
  const { annotations, task, mode, endpoint } = spec;
  const container = task?.runtime?.$case === "container" ? task.runtime.value : undefined;
  return {
    Name: annotations?.name,
    Labels: annotations?.labels,
    TaskTemplate: {
      ContainerSpec: container && containerObject(container),
      Resources: {
        Limits: { ...resourcesObject(task?.resources?.limits), Pids: container?.pidsLimit },
        Reservations: resourcesObject(task?.resources?.reservations),
      },
      RestartPolicy: task?.restart && {
        Condition: word(Condition, task.restart.condition),
        Delay: nanos(task.restart.delay),
        MaxAttempts: task.restart.maxAttempts,
        Window: nanos(task.restart.window),
      },
      Placement: {
        Constraints: task?.placement?.constraints,
        Preferences: task?.placement?.preferences.map(({ Preference }) => ({
          Spread: { SpreadDescriptor: Preference?.value.spreadDescriptor },
        })),
        MaxReplicas: task?.placement?.maxReplicas,
      },
      Networks: task?.networks.map(({ target, aliases, driverAttachmentOpts }) => ({
        Target: target,
        Aliases: aliases,
        DriverOpts: driverAttachmentOpts,
      })),
      LogDriver: task?.logDriver && { Name: task.logDriver.name, Options: task.logDriver.options },
    },
    Mode: modeObject(mode),
    UpdateConfig: updateObject(spec.update),
    RollbackConfig: updateObject(spec.rollback),
    EndpointSpec: {
      Mode: endpoint && word(EndpointMode, endpoint.mode),
      Ports: endpoint?.ports.map((port) => ({
        Name: port.name,
        Protocol: word(Protocol, port.protocol),
        TargetPort: port.targetPort,
        PublishedPort: port.publishedPort,
        PublishMode: word(PublishMode, port.publishMode),
      })),
    },
  };
}

export function networkObject(spec: NetworkSpec): JsonObject {
  return {
    Name: spec.annotations?.name,
    Labels: spec.annotations?.labels,
    Driver: spec.driverConfig?.name,
    Options: spec.driverConfig?.options,
    Internal: spec.internal,
    Attachable: spec.attachable,
    IPAM: spec.ipam && {
      Driver: spec.ipam.driver?.name,
      Config: spec.ipam.configs.map(({ subnet }) => ({ Subnet: subnet })),
    },
  };
}

export function payloadObject(spec: SecretSpec | ConfigSpec): JsonObject {
  const driver = "driver" in spec ? spec.driver : undefined;
  return {
    Name: spec.annotations?.name,
    Labels: spec.annotations?.labels,
    Data: Buffer.from(spec.data).toString("base64"),
    Templating: spec.templating && { Name: spec.templating.name },
    Driver: driver && { Name: driver.name, Options: driver.options },
  };
}

function containerObject(spec: ContainerSpec): JsonObject {
  const { privileges, healthcheck, dnsConfig } = spec;
  const source = privileges?.credentialSpec?.source;
  return {
    Image: spec.image,
    Labels: spec.labels,
    Command: spec.command,
    Args: spec.args,
    Hostname: spec.hostname,
    Env: spec.env,
    Dir: spec.dir,
    User: spec.user,
    Groups: spec.groups,
    Privileges: {
      CredentialSpec: source && {
        Config: source.$case === "config" ? `id-of-${source.value}` : "",
        File: source.$case === "file" ? source.value : "",
        Registry: source.$case === "registry" ? source.value : "",
      },
    },
    Init: spec.init,
    TTY: spec.tty,
    OpenStdin: spec.openStdin,
    ReadOnly: spec.readOnly,
    StopSignal: spec.stopSignal,
    StopGracePeriod: nanos(spec.stopGracePeriod),
    Mounts: spec.mounts.map(mountObject),
    Healthcheck: healthcheck && {
      Test: healthcheck.test,
      Interval: nanos(healthcheck.interval),
      Timeout: nanos(healthcheck.timeout),
      StartPeriod: nanos(healthcheck.startPeriod),
      StartInterval: nanos(healthcheck.startInterval),
      Retries: healthcheck.retries,
    },
    Hosts: spec.hosts,
    DNSConfig: dnsConfig && {
      Nameservers: dnsConfig.nameservers,
      Search: dnsConfig.search,
      Options: dnsConfig.options,
    },
    Secrets: spec.secrets.map(({ secretName, target }) => ({
      File: fileObject(target?.value as FileTarget),
      SecretID: `id-of-${secretName}`,
      SecretName: secretName,
    })),
    Configs: spec.configs.map(({ configName, target }) => ({
      ...(target?.$case === "file" ? { File: fileObject(target.value) } : { Runtime: {} }),
      ConfigID: `id-of-${configName}`,
      ConfigName: configName,
    })),
    Isolation: word(Isolation, spec.isolation)?.replace("isolation-", ""),
    Sysctls: spec.sysctls,
    CapabilityAdd: spec.capabilityAdd,
    CapabilityDrop: spec.capabilityDrop,
    Ulimits: spec.ulimits.map(({ name, hard, soft }) => ({ Name: name, Hard: hard, Soft: soft })),
    OomScoreAdj: spec.oomScoreAdj,
  };
}

function fileObject({ name, uid, gid, mode }: FileTarget): JsonObject {
  return { Name: name, UID: uid, GID: gid, Mode: mode };
}

function mountObject(mount: Mount): JsonObject {
  const { bindOptions, volumeOptions, tmpfsOptions } = mount;
  return {
    Type: word(MountType, mount.type),
    Source: mount.source,
    Target: mount.target,
    ReadOnly: mount.readonly,
    Consistency: mount.consistency === Consistency.DEFAULT ? undefined : word(Consistency, mount.consistency),
    BindOptions: bindOptions && { Propagation: word(Propagation, bindOptions.propagation) },
    VolumeOptions: volumeOptions && {
      NoCopy: volumeOptions.nocopy,
      Labels: volumeOptions.labels,
      DriverConfig: volumeOptions.driverConfig && {
        Name: volumeOptions.driverConfig.name,
        Options: volumeOptions.driverConfig.options,
      },
      Subpath: volumeOptions.subpath,
    },
    TmpfsOptions: tmpfsOptions && { SizeBytes: tmpfsOptions.sizeBytes, Mode: tmpfsOptions.mode },
  };
}

function modeObject(mode: ServiceSpec["mode"]): JsonObject {
  switch (mode?.$case) {
    case "replicated":
      return { Replicated: { Replicas: mode.value.replicas } };
    case "replicatedJob":
      return {
        ReplicatedJob: { MaxConcurrent: mode.value.maxConcurrent, TotalCompletions: mode.value.totalCompletions },
      };
    case "global":
      return { Global: {} };
    default:
      return { GlobalJob: {} };
  }
}

function resourcesObject(resources: Resources | undefined): JsonObject {
  return {
    NanoCPUs: resources?.nanoCpus,
    MemoryBytes: resources?.memoryBytes,
    GenericResources: resources?.generic.map(({ resource }) => ({
      DiscreteResourceSpec: { Kind: resource?.value.kind, Value: resource?.value.value },
    })),
  };
}

function updateObject(update: UpdateConfig | undefined): JsonObject | undefined {
  return (
    update && {
      Parallelism: update.parallelism,
      Delay: nanos(update.delay),
      FailureAction: word(FailureAction, update.failureAction),
      Monitor: nanos(update.monitor),
      MaxFailureRatio: update.maxFailureRatio,
      Order: word(Order, update.order),
    }
  );
}

function nanos(duration: Duration | undefined): number | undefined {
  return duration && duration.seconds * 1e9 + duration.nanos;
}

/** Returns the API's word for a value of an enumeration: `on-failure` for ON_FAILURE. */
function word(enumeration: Readonly<Record<number, string>>, value: number): string | undefined {
  return enumeration[value]?.toLowerCase().replaceAll("_", "-");
}
