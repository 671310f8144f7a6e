/**
 * Describes a service by named fields, which are what two specifications are compared by. Clients write the same in many ways: a default may be there or
 * missing, and lists without an order may have any. Equal fields mean an equal service, and a difference can be shown to people.
 */

import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { PlacementPreference } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Duration } from "../../api/generated/google/protobuf/duration.js";
import {
  ContainerSpec as ContainerJson,
  EndpointSpec as EndpointJson,
  ServiceSpec as ServiceJson,
} from "../../api/generated-json/docker/swarmkit/v1/specs.js";
import {
  Driver as DriverJson,
  ResourceRequirements as ResourcesJson,
  RestartPolicy as RestartJson,
  UpdateConfig as UpdateJson,
} from "../../api/generated-json/docker/swarmkit/v1/types.js";
import { ProcessSpec as ProcessJson } from "../../api/generated-json/tswarm/v1/process.js";
import { mountBackupLabels } from "../../model/backups/labels.js";
import { DEFAULT_RESTART, DEFAULT_UPDATE } from "../../model/policy-defaults.js";
import { portRanges, publishedText, targetText } from "../../model/ports/port-ranges.js";
import { restartPolicyOf } from "../../model/schedules/labels.js";
import { variableName } from "../../model/secrets/variable-name.js";
import { isJob } from "../../model/service-spec.js";
import {
  DEFAULTS_LABEL,
  NO_RESTART_LABEL,
  OVERRIDES_LABEL,
  VARIABLES_LABEL,
} from "../../model/stacks/compose-meaning.js";
import { meaningOf } from "../../model/task-meaning.js";
import { JOINED_LABEL } from "../../model/volumes/joined-volumes.js";
import { readWorkload } from "../../model/workload.js";
import { freeText, type Json, lines, listText, text } from "./field-text.js";

/** The values of fields by their names: `image`, `env LEVEL`, `update parallelism`. A field without a value is missing. */
export type SpecFields = ReadonlyMap<string, string>;

/** The parts of a service, each of which can be taken over unchanged when its fields are equal. */
export const PARTS = [
  "labels",
  "runtime",
  "resources",
  "restart",
  "placement",
  "logDriver",
  "networks",
  "mode",
  "update",
  "rollback",
  "endpoint",
] as const;
export type SpecPart = (typeof PARTS)[number];

/** Finds the names of the objects that a specification refers to. */
export interface ObjectNaming {
  /** Returns the name of a network; a name stays as it is. */
  network(id: string): string;
  /** Returns what a secret or config is called: its name, with a remark when the object is gone. */
  payload(id: string, name: string): string;
}

/** Compares specifications of the cluster, which both have ids. */
export const BY_ID: ObjectNaming = { network: (id) => id, payload: (id) => id };

/** The grace period that applies when a service has none. */
const DEFAULT_GRACE: Duration = { seconds: 10, nanos: 0 };

/** Returns the fields of one part of a service. */
export function fieldsOf(part: SpecPart, spec: ServiceSpec, naming: ObjectNaming): SpecFields {
  return new Map([...READERS[part](spec, naming)].filter(([, value]) => value !== ""));
}

/** Lists the fields whose values differ, or that only one side has. */
export function differingFields(one: SpecFields, other: SpecFields): readonly string[] {
  return [...new Set([...one.keys(), ...other.keys()])].filter((field) => one.get(field) !== other.get(field));
}

type Reader = (spec: ServiceSpec, naming: ObjectNaming) => Iterable<readonly [string, string]>;

const READERS: Readonly<Record<SpecPart, Reader>> = {
  labels: (spec) => {
    // Every change runs a job again, so a job gets the label for restarts only together with another change.
    const ofJob = isJob(spec) ? [NO_RESTART_LABEL] : [];
    const silent = [VARIABLES_LABEL, OVERRIDES_LABEL, DEFAULTS_LABEL, JOINED_LABEL, ...ofJob];
    return named("label", spec.annotations?.labels ?? {}).filter(([field]) =>
      silent.every((name) => field !== `label ${name}`),
    );
  },
  runtime: ({ task }, naming) => runtimeFields(task, naming),
  resources: ({ task }) => lines("resources", task?.resources && ResourcesJson.toJSON(task.resources)),
  restart: (spec) => {
    const restart = restartPolicyOf(spec);
    const json = RestartJson.toJSON({ ...restart, delay: restart.delay ?? DEFAULT_RESTART.delay }) as object;
    return lines("restart", { condition: "NONE", ...json });
  },
  // The platforms belong to the image, and are found anew together with it.
  placement: ({ task }) => [
    ["placement constraints", listText([...(task?.placement?.constraints ?? [])].sort())],
    ["placement preferences", listText((task?.placement?.preferences ?? []).map(preferenceText))],
    ["placement max replicas per node", String(task?.placement?.maxReplicas || "")],
  ],
  logDriver: ({ task }) => lines("log driver", task?.logDriver && DriverJson.toJSON(task.logDriver)),
  networks: ({ task, networks }, naming) =>
    (task?.networks.length ? task.networks : networks).map(({ target, aliases, driverAttachmentOpts }) => {
      const options = Object.entries(driverAttachmentOpts).map(([key, value]) => `${key}=${value}`);
      return [
        `network ${naming.network(target)}`,
        ["joined", ...[...aliases].sort().map((one) => `as ${one}`), ...options.sort()].join(", "),
      ];
    }),
  mode: ({ mode }) => {
    const json = ServiceJson.toJSON({ ...ServiceJson.fromJSON({}), mode }) as Json;
    const { replicated, global, replicatedJob, globalJob } = json as Readonly<Record<string, Json>>;
    if (replicated) return [["replicas", String(mode?.$case === "replicated" ? mode.value.replicas : 0)]];
    if (global) return [["mode", "global"]];
    return [["mode", globalJob ? "global-job" : "replicated-job"], ...lines("job", replicatedJob)];
  },
  update: (spec) => policy("update", spec, spec.update),
  rollback: (spec) => policy("rollback", spec, spec.rollback),
  endpoint: ({ endpoint }) => {
    const ranges = portRanges(endpoint?.ports ?? []);
    const { mode = "", ports = [] } = (endpoint ? EndpointJson.toJSON({ ...endpoint, ports: [...ranges] }) : {}) as {
      mode?: string;
      ports?: Json[];
    };
    const published = ports.map((port, at) => {
      const { protocol = "TCP", publishMode = "INGRESS" } = port as Readonly<Record<string, string>>;
      const numbers = [publishedText(ranges[at]!), targetText(ranges[at]!)].filter(Boolean).join(":");
      return [`port ${numbers}/${protocol.toLowerCase()}`, publishMode.toLowerCase()] as const;
    });
    return [["endpoint mode", mode.toLowerCase()], ...published];
  },
};

function preferenceText({ Preference }: PlacementPreference): string {
  return `spread=${Preference?.value.spreadDescriptor ?? ""}`;
}

function policy(name: string, spec: ServiceSpec, config: ServiceSpec["update"]): Iterable<readonly [string, string]> {
  // A job is never updated task by task.
  if (isJob(spec)) return [];
  const { parallelism, ...rest } = config ?? DEFAULT_UPDATE;
  const monitor = config?.monitor ?? DEFAULT_UPDATE.monitor;
  // The wire format keeps seven digits of it.
  const maxFailureRatio = Number(rest.maxFailureRatio.toPrecision(6));
  const json = UpdateJson.toJSON({ ...rest, monitor, maxFailureRatio, parallelism: 0 }) as object;
  return [
    [`${name} parallelism`, parallelism === 0 ? "all" : String(parallelism)],
    ...lines(name, { failureAction: "PAUSE", order: "STOP_FIRST", ...json }),
  ];
}

function named(kind: string, values: Readonly<Record<string, string>>): (readonly [string, string])[] {
  return Object.entries(values).map(([key, value]) => [`${kind} ${key}`, freeText(value)]);
}

/** What a container and a process have alike, as their JSON has it. */
interface Runtime {
  readonly image?: string;
  readonly env?: readonly string[];
  readonly hosts?: readonly string[];
  readonly labels?: Readonly<Record<string, string>>;
  readonly sysctls?: Readonly<Record<string, string>>;
  readonly mounts?: readonly ({ readonly target?: string; readonly source?: string } & Readonly<
    Record<string, Json>
  >)[];
  readonly ulimits?: readonly ({ readonly name?: string } & Readonly<Record<string, Json>>)[];
  readonly capabilityAdd?: readonly string[];
  readonly capabilityDrop?: readonly string[];
}

function* runtimeFields(task: TaskSpec | undefined, naming: ObjectNaming): Iterable<readonly [string, string]> {
  // dockerd writes a duration that is not set as zero.
  const workload = readWorkload(task && meaningOf(task));
  if (workload.kind === "other") return;
  const { settings } = workload;
  const stopGracePeriod = workload.spec.stopGracePeriod ?? DEFAULT_GRACE;
  // Credentials of registries are never shown by a manager, and restart nothing.
  const json =
    workload.kind === "container"
      ? ContainerJson.toJSON({ ...workload.spec, stopGracePeriod, pullOptions: undefined, secrets: [], configs: [] })
      : ProcessJson.toJSON({ ...workload.spec, stopGracePeriod, secrets: [], configs: [] });
  const {
    env = [],
    hosts = [],
    labels = {},
    sysctls = {},
    mounts = [],
    ulimits = [],
    capabilityAdd = [],
    capabilityDrop = [],
    ...rest
  } = json as Runtime;
  yield ["runtime", workload.kind === "container" ? "" : workload.kind];
  yield* lines("", rest as Json);
  for (const variable of env) {
    const name = variableName(variable);
    yield [`env ${name}`, name === variable ? "unset" : freeText(variable.slice(name.length + 1))];
  }
  yield ["hosts", listText([...hosts].sort())];
  yield* named("container label", labels);
  yield* named("sysctl", sysctls);
  for (const { target = "", source = "", ...mount } of mounts) {
    yield [`mount ${target}`, text({ type: "BIND", source: withoutTrailingSlash(source), ...mount })];
  }
  for (const [target, own] of Object.entries(mountBackupLabels(task))) yield* named(`mount ${target} label`, own);
  for (const { name = "", ...limits } of ulimits) yield [`ulimit ${name}`, text(limits)];
  yield ["capability add", listText([...capabilityAdd].sort())];
  yield ["capability drop", listText([...capabilityDrop].sort())];
  for (const { secretId, secretName, target } of settings.secrets) {
    yield fileField("secret", naming.payload(secretId, secretName), target?.value);
  }
  for (const { configId, configName, target } of settings.configs) {
    const source = naming.payload(configId, configName);
    yield target?.$case === "file"
      ? fileField("config", source, target.value)
      : [`config ${source}`, "for the runtime"];
  }
}

/** Removes a trailing slash, which makes no difference to the engine. */
function withoutTrailingSlash(path: string): string {
  return path.length > 1 ? path.replace(/\/$/, "") : path;
}

interface File {
  readonly name: string;
  readonly uid: string;
  readonly gid: string;
  readonly mode: number;
}

/** Returns the field for a mounted secret or config. Its key is the file name in the task, since the source may change. */
function fileField(kind: "secret" | "config", source: string, file: File | undefined): readonly [string, string] {
  const { name = "", uid = "", gid = "", mode = 0 } = file ?? {};
  const owner = (uid || "0") === "0" && (gid || "0") === "0" ? "" : ` of ${uid || 0}:${gid || 0}`;
  const rights = (mode & 0o7777) === 0o444 ? "" : ` mode ${(mode & 0o7777).toString(8).padStart(4, "0")}`;
  return [`${kind} ${name}`, source + owner + rights];
}
