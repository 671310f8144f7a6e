/**
 * Shows processes as containers. Clients of Docker's API and swarmctl know nothing else, and many fail on a service without a ContainerSpec: its image then says what
 * runs, and everything that a process shares with a container is in the usual field.
 */
import { ContainerSpec, type TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { ProcessSpec } from "../../api/generated/tswarm/v1/process.js";
import { containerVariables, processVariables, variableEntries } from "../secrets/secret-variables.js";
import { processRuntime, readWorkload, runtimeName } from "../workload.js";
import { labelEntries } from "./process-labels.js";

type Shared = Omit<ContainerSpec, "image" | "args" | "dnsConfig">;

/** The longest tag that an image can have. */
const MAX_TAG = 128;

/** Returns what takes the place of an image: `process:nginx`. It has the form of an image's name, since clients take it apart. */
function imageOf(kind: string, program = ""): string {
  const name = program.slice(program.lastIndexOf("/") + 1).replace(/[^\w.-]/g, "_");
  const tag = name.replace(/^[.-]+/, "").slice(0, MAX_TAG);
  const repository = kind.toLowerCase().replace(/[^a-z0-9]+/g, "-") || "process";
  return tag === "" ? repository : `${repository}:${tag}`;
}

/** Returns the container as which a task is shown; undefined for the attachment of a container that no service runs. */
export function shownContainer(task: TaskSpec): ContainerSpec | undefined {
  const workload = readWorkload(task);
  if (workload.kind === "container") return workload.spec;
  if (workload.kind === "other") {
    if (task.runtime?.$case !== "generic") return undefined;
    return ContainerSpec.fromPartial({ image: imageOf(runtimeName(task)) });
  }
  const { spec, settings } = workload;
  const shared: Partial<Shared> = settings;
  const { nameservers, search, options } = settings.dns;
  const hasDns = nameservers.length + search.length + options.length > 0;
  return {
    ...ContainerSpec.fromPartial({}),
    ...pick(shared),
    image: imageOf("process", spec.command[0]),
    command: spec.command,
    dnsConfig: hasDns ? settings.dns : undefined,
  };
}

/** The fields that a process and a container have in common. */
const SHARED = [
  ...(["env", "dir", "user", "groups", "hostname", "hosts", "mounts", "secrets", "configs"] as const),
  ...([
    "stopSignal",
    "stopGracePeriod",
    "healthcheck",
    "pidsLimit",
    "capabilityAdd",
    "capabilityDrop",
    "ulimits",
  ] as const),
];

function pick(from: Partial<Shared>): Partial<Shared> {
  return Object.fromEntries(SHARED.map((name) => [name, from[name]]));
}

/**
 * Restores the runtime of a non-container service that a client sends back as a container, and applies the client's changes to it. If the client has
 * changed the image, the task becomes a container.
 * @param before the task as it was shown to the client
 */
export function restoreRuntime(wanted: TaskSpec, before: TaskSpec | undefined): TaskSpec {
  const container = wanted.runtime?.$case === "container" ? wanted.runtime.value : undefined;
  if (!container || !before || before.runtime?.$case !== "generic") return wanted;
  const shown = shownContainer(before);
  if (shown === undefined || withoutDigest(container.image) !== shown.image) return wanted;
  if (readWorkload(before).kind !== "process") return { ...wanted, runtime: before.runtime };
  const { nameservers = [], search = [], options = [] } = container.dnsConfig ?? {};
  const process: ProcessSpec = {
    ...ProcessSpec.fromPartial({}),
    ...(pick(container) as Partial<ProcessSpec>),
    command: [...container.command, ...container.args],
    dnsNameservers: nameservers,
    dnsSearch: search,
    dnsOptions: options,
  };
  const added = containerVariables(container);
  const own = process.env.filter((text) => !labelEntries(container.labels).some((one) => nameOf(one) === nameOf(text)));
  const all = [...own, ...labelEntries(container.labels)];
  const env = Object.keys(added).length > 0 ? variableEntries({ ...processVariables(process), ...added }, all) : all;
  return { ...wanted, runtime: processRuntime({ ...process, env }) };
}

function nameOf(variable: string): string {
  return variable.split("=", 1)[0]!;
}

function withoutDigest(image: string): string {
  return image.replace(/@sha256:.*$/, "");
}
