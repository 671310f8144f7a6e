/**
 * Presents the Engine API's JSON to the templates of `inspect --format` as docker's Go structs would: a field that the JSON omits has its zero value,
 * and durations print with units.
 */

import type { Cluster, Network, Node, Secret, Service, Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import { NEWEST_VERSION } from "../engine-api/server/router.js";
import { EVERY_FIELD } from "../engine-api/swarm/convert/codec.js";
import { networkStatusToJson, networkToJson } from "../engine-api/swarm/convert/network.js";
import { nodeToJson } from "../engine-api/swarm/convert/node.js";
import { configToJson, secretToJson } from "../engine-api/swarm/convert/payload.js";
import { serviceToJson } from "../engine-api/swarm/convert/service.js";
import { clusterToJson } from "../engine-api/swarm/convert/swarm.js";
import { taskToJson } from "../engine-api/swarm/convert/task.js";
import { type Struct, type Value, withForms } from "../model/template/values.js";
import { runtimeName } from "../model/workload.js";
import type { SubnetUse } from "../operations/address-use.js";
import type { Payload } from "./payload/kind.js";
import { formatDuration } from "./values/duration.js";

type Json = Readonly<Record<string, unknown>>;

const MAPS = /^(Labels|Options|Sysctls|DriverOpts|AuxiliaryAddresses|Subnets)$/;
const DURATIONS = /^(Delay|Monitor|Window|Timeout|\w*Interval|\w+Period|NodeCertExpiry)$/;

// These tables have the values of fields that the JSON omits. `{{json}}` prints them, since scripts rely on these keys, except for null, which is a
// nil pointer. A list has the table of its items.
const META = { Version: { Index: 0 }, Spec: { Name: "" } };
const AMOUNTS = { NanoCPUs: 0, MemoryBytes: 0 };
const PORTS = [{ Name: "", TargetPort: 0, PublishedPort: 0 }];
const ENDPOINT = { Mode: "vip", Ports: PORTS };
const NETWORK = { IPAM: { Config: [{ Subnet: "", Gateway: "", IPRange: "" }] } };
const TASK_SPEC = {
  ContainerSpec: {
    Image: "",
    Labels: {},
    Command: [],
    Args: [],
    Hostname: "",
    Env: [],
    Dir: "",
    User: "",
    Mounts: [{ Source: "", Target: "", ReadOnly: false }],
    Secrets: [],
    Configs: [],
  },
  Resources: { Limits: AMOUNTS, Reservations: AMOUNTS },
  RestartPolicy: { Condition: "any", MaxAttempts: 0 },
  Placement: { Constraints: [], MaxReplicas: 0 },
  Networks: [{ Target: "", Aliases: [] }],
};
const SERVICE = {
  ...META,
  Spec: {
    Name: "",
    TaskTemplate: TASK_SPEC,
    Mode: { Replicated: null, Global: null, ReplicatedJob: null, GlobalJob: null },
    EndpointSpec: ENDPOINT,
  },
  Endpoint: { Spec: ENDPOINT, Ports: PORTS, VirtualIPs: [] },
  UpdateStatus: { State: "", StartedAt: "", CompletedAt: "", Message: "" },
  PreviousSpec: null,
  JobStatus: null,
};
const TASK = {
  ...META,
  Spec: TASK_SPEC,
  ServiceID: "",
  Slot: 0,
  NodeID: "",
  JobIteration: null,
  Status: { Message: "", Err: "", ContainerStatus: null, PortStatus: { Ports: null } },
  NetworksAttachments: [{ Network: NETWORK, Addresses: [] }],
};
const NODE = {
  ...META,
  Description: {
    Hostname: "",
    Platform: { Architecture: "", OS: "" },
    Resources: AMOUNTS,
    Engine: { EngineVersion: "", Labels: {}, Plugins: [{ Type: "", Name: "" }] },
  },
  Status: { Message: "", Addr: "" },
};

export function serviceShape(service: Service): Struct {
  return shape(SERVICE, (version) => {
    const json = serviceToJson(service, version) as { readonly Spec: { readonly TaskTemplate: Json } };
    // The API calls processes containers, since its clients know nothing else.
    const TaskTemplate = { ...json.Spec.TaskTemplate, Runtime: runtimeName(service.spec?.task) };
    return { ...json, Spec: { ...json.Spec, TaskTemplate } };
  });
}

export function taskShape(task: Task): Struct {
  const networks = task.networks.flatMap(({ network }) => network ?? []);
  return shape({ ...TASK, Spec: { ...TASK_SPEC, Runtime: runtimeName(task.spec) } }, (version) => {
    const json = taskToJson(task, version) as { readonly NetworksAttachments?: readonly { readonly Network: Json }[] };
    // An attached network also has the fields of `network inspect`.
    const NetworksAttachments = json.NetworksAttachments?.map((one, at) => ({
      ...one,
      Network: { ...one.Network, ...networkToJson(networks[at]!, version) },
    }));
    return { ...json, NetworksAttachments };
  });
}

export function nodeShape(node: Node): Struct {
  const ManagerStatus = node.managerStatus && { Leader: false, Addr: "" };
  return shape({ ...NODE, ManagerStatus }, (version) => nodeToJson(node, version));
}

export function networkShape(network: Network, subnets: readonly SubnetUse[] = []): Struct {
  return shape({ ...NETWORK, ID: network.id }, (version) => ({
    ...networkToJson(network, version),
    ...networkStatusToJson(subnets),
  }));
}

/** Returns what `docker info` shows of a cluster under Swarm.Cluster. */
export function clusterShape(cluster: Cluster): Struct {
  return shape(META, (version) => clusterToJson(cluster, version));
}

/** Converts a secret or config. */
export function payloadShape(payload: Payload): Struct {
  const isSecret = payload.spec !== undefined && "driver" in payload.spec;
  return shape(META, (version) => (isSecret ? secretToJson : configToJson)(payload as Secret, version));
}

function shape(table: Json, convert: (version: number) => object): Struct {
  return templateValue("", convert(NEWEST_VERSION), convert(EVERY_FIELD), table) as Struct;
}

/** @param full the same value as `json`, with every field that the API omits */
function templateValue(name: string, json: unknown, full: unknown, table: unknown): Value {
  const value = json ?? table ?? full;
  if (DURATIONS.test(name) && name !== "SnapshotInterval") return durationOf(Number(value ?? 0));
  if (typeof value === "bigint") return withForms({}, { text: String(value), json: Number(value), isTrue: true });
  if (typeof value !== "object" || value === null) return value as Value;
  if (Array.isArray(value)) {
    const items = (json ?? []) as readonly unknown[];
    return items.map((item, at) => templateValue("", item, member(full, at), member(table, 0)));
  }
  if (MAPS.test(name)) return new Map(Object.entries(value));
  const struct = {};
  for (const key of Object.keys({ ...(json as Json), ...(table as Json), ...(full as Json) })) {
    const own = member(json, key);
    const filled = member(table, key);
    const enumerable = own !== undefined || (Object.hasOwn(table ?? {}, key) && filled !== null);
    Object.defineProperty(struct, key, { value: templateValue(key, own, member(full, key), filled), enumerable });
  }
  return json === undefined ? withForms(struct, { isTrue: false }) : struct;
}

function member(json: unknown, key: string | number): unknown {
  return (json as Json | null | undefined)?.[key];
}

/** Go prints all units below the largest: `1h0m0s`. */
function durationOf(ns: number): Value {
  const text = formatDuration({ seconds: Math.trunc(ns / 1e9), nanos: ns % 1e9 })
    .replace(/h(?!\d+m)/, "h0m")
    .replace(/m$/, "m0s");
  return withForms({}, { text, json: ns, isTrue: ns !== 0 });
}
