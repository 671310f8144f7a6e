/** Converts objects for the templates of `inspect --format`, with the names that docker's API has. */
import type { Cluster, Meta, Network, Node, Service, Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeSpec_Availability as Availability,
  EndpointSpec_ResolutionMode as EndpointMode,
} from "../api/generated/docker/swarmkit/v1/specs.js";
import {
  type Annotations,
  Mount_Type as MountType,
  NodeRole,
  NodeStatus_State as NodeState,
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
  RaftMemberStatus_Reachability as Reachability,
  type Resources,
  RestartPolicy_RestartCondition as RestartCondition,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../api/generated/docker/swarmkit/v1/types.js";
import { engineVersionOf } from "../model/labels/node-labels.js";
import type { Struct, Value } from "../model/template/values.js";
import { containerOf, runtimeName } from "../model/workload.js";
import { networkDriver } from "./network/columns.js";
import type { Payload } from "./payload/kind.js";
import { timestampText } from "./render/time-ago.js";
import { formatEnum } from "./render/words.js";

const mapOf = (map: Readonly<Record<string, string>> | undefined): Value => new Map(Object.entries(map ?? {}));

function common(id: string, meta: Meta | undefined): Struct {
  return {
    ID: id,
    Version: { Index: meta?.version?.index ?? 0 },
    CreatedAt: timestampText(meta?.createdAt),
    UpdatedAt: timestampText(meta?.updatedAt),
  };
}

const named = (annotations: Annotations | undefined): Struct => ({
  Name: annotations?.name ?? "",
  Labels: mapOf(annotations?.labels),
});

const resources = (given: Resources | undefined): Struct => ({
  NanoCPUs: given?.nanoCpus ?? 0,
  MemoryBytes: given?.memoryBytes ?? 0,
});

const ports = (given: readonly PortConfig[] | undefined): Value =>
  (given ?? []).map(({ name, protocol, targetPort, publishedPort, publishMode }) => ({
    Name: name,
    Protocol: formatEnum(Protocol, protocol),
    TargetPort: targetPort,
    PublishedPort: publishedPort,
    PublishMode: formatEnum(PublishMode, publishMode),
  }));

function taskTemplate(spec: Task["spec"]): Struct {
  const container = containerOf(spec);
  const isContainer = runtimeName(spec) === "container";
  return {
    ...(container
      ? {
          ContainerSpec: {
            Image: container.image,
            Labels: mapOf(container.labels),
            Command: container.command,
            Args: container.args,
            Hostname: container.hostname,
            Env: container.env,
            Dir: container.dir,
            User: container.user,
            Mounts: container.mounts.map(({ type, source, target, readonly }) => ({
              Type: formatEnum(MountType, type),
              Source: source,
              Target: target,
              ReadOnly: readonly,
            })),
            Secrets: container.secrets.map(({ secretId, secretName }) => ({
              SecretID: secretId,
              SecretName: secretName,
            })),
            Configs: container.configs.map(({ configId, configName }) => ({
              ConfigID: configId,
              ConfigName: configName,
            })),
          },
        }
      : {}),
    Resources: {
      Limits: resources(spec?.resources?.limits),
      Reservations: resources(spec?.resources?.reservations),
    },
    RestartPolicy: {
      Condition: formatEnum(RestartCondition, spec?.restart?.condition ?? RestartCondition.ANY).replace(" ", "-"),
      MaxAttempts: spec?.restart?.maxAttempts ?? 0,
    },
    Placement: {
      Constraints: spec?.placement?.constraints ?? [],
      MaxReplicas: spec?.placement?.maxReplicas ?? 0,
    },
    Networks: (spec?.networks ?? []).map(({ target, aliases }) => ({ Target: target, Aliases: aliases })),
    ForceUpdate: spec?.forceUpdate ?? 0,
    Runtime: isContainer ? "container" : runtimeName(spec),
  };
}

function modeOf({ spec }: Service): Struct {
  const mode = spec?.mode;
  switch (mode?.$case) {
    case "replicated":
      return { Replicated: { Replicas: mode.value.replicas } };
    case "replicatedJob":
      return {
        ReplicatedJob: { MaxConcurrent: mode.value.maxConcurrent, TotalCompletions: mode.value.totalCompletions },
      };
    case "globalJob":
      return { GlobalJob: {} };
    default:
      return { Global: {} };
  }
}

export function serviceShape(service: Service): Struct {
  const { id, meta, spec, endpoint, updateStatus } = service;
  const endpointSpec = (given: NonNullable<Service["endpoint"]>["spec"]): Struct => ({
    Mode: given?.mode === EndpointMode.DNSRR ? "dnsrr" : "vip",
    Ports: ports(given?.ports),
  });
  return {
    ...common(id, meta),
    Spec: {
      ...named(spec?.annotations),
      TaskTemplate: taskTemplate(spec?.task),
      Mode: modeOf(service),
      EndpointSpec: endpointSpec(spec?.endpoint),
    },
    Endpoint: {
      Spec: endpointSpec(endpoint?.spec),
      Ports: ports(endpoint?.ports),
      VirtualIPs: (endpoint?.virtualIps ?? []).map(({ networkId, addr }) => ({ NetworkID: networkId, Addr: addr })),
    },
    UpdateStatus: {
      State: updateStatus ? formatEnum(UpdateState, updateStatus.state).replace(" ", "_") : "",
      StartedAt: timestampText(updateStatus?.startedAt),
      CompletedAt: timestampText(updateStatus?.completedAt),
      Message: updateStatus?.message ?? "",
    },
  };
}

export function nodeShape({ id, meta, spec, description, status, managerStatus, role }: Node): Struct {
  return {
    ...common(id, meta),
    Spec: {
      ...named(spec?.annotations),
      Role: formatEnum(NodeRole, spec?.desiredRole ?? role),
      Availability: formatEnum(Availability, spec?.availability),
    },
    Description: {
      Hostname: description?.hostname ?? "",
      Platform: { Architecture: description?.platform?.architecture ?? "", OS: description?.platform?.os ?? "" },
      Resources: resources(description?.resources),
      Engine: {
        EngineVersion: engineVersionOf(description),
        Labels: mapOf(description?.engine?.labels),
        Plugins: (description?.engine?.plugins ?? []).map(({ type, name }) => ({ Type: type, Name: name })),
      },
    },
    Status: { State: formatEnum(NodeState, status?.state), Message: status?.message ?? "", Addr: status?.addr ?? "" },
    // This is absent on workers, where docker's templates find nothing either.
    ManagerStatus: managerStatus && {
      Leader: managerStatus.leader,
      Reachability: formatEnum(Reachability, managerStatus.reachability),
      Addr: managerStatus.addr,
    },
  };
}

export function taskShape(task: Task): Struct {
  const { id, meta, spec, serviceId, slot, nodeId, status, desiredState, networks } = task;
  return {
    ...common(id, meta),
    Spec: taskTemplate(spec),
    ServiceID: serviceId,
    Slot: slot,
    NodeID: nodeId,
    Status: {
      Timestamp: timestampText(status?.timestamp),
      State: formatEnum(TaskState, status?.state),
      Message: status?.message ?? "",
      Err: status?.err ?? "",
    },
    DesiredState: formatEnum(TaskState, desiredState),
    NetworksAttachments: networks.map(({ network, addresses }) => ({
      Network: network ? networkShape(network) : undefined,
      Addresses: addresses,
    })),
  };
}

export function networkShape(network: Network): Struct {
  const { id, meta, spec, ipam } = network;
  const { Name, Labels } = named(spec?.annotations);
  return {
    Name,
    Id: id,
    ID: id,
    Created: timestampText(meta?.createdAt),
    Scope: "swarm",
    Driver: networkDriver(network),
    EnableIPv6: spec?.ipv6Enabled ?? false,
    IPAM: {
      Driver: ipam?.driver?.name ?? "default",
      Config: (ipam?.configs ?? []).map(({ subnet, gateway, range }) => ({
        Subnet: subnet,
        Gateway: gateway,
        IPRange: range,
      })),
    },
    Internal: spec?.internal ?? false,
    Attachable: spec?.attachable ?? false,
    Ingress: spec?.ingress ?? false,
    Options: mapOf(spec?.driverConfig?.options),
    Labels,
  };
}

/** Returns what `docker info` shows of a cluster under Swarm.Cluster. */
export function clusterShape({ id, meta, spec, defaultAddressPool, subnetSize, VXLANUDPPort }: Cluster): Struct {
  return {
    ...common(id, meta),
    Spec: named(spec?.annotations),
    DataPathPort: VXLANUDPPort,
    DefaultAddrPool: defaultAddressPool,
    SubnetSize: subnetSize,
  };
}

/** Converts a secret or config; a secret's data is not available here. */
export function payloadShape({ id, meta, spec }: Payload): Struct {
  const data = Buffer.from(spec?.data ?? []).toString("base64");
  return { ...common(id, meta), Spec: { ...named(spec?.annotations), ...(data === "" ? {} : { Data: data }) } };
}
