/** Converts the task template of a service. */
import { type ContainerSpec, TaskSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  NetworkAttachmentConfig,
  Placement,
  type PlacementPreference,
  ResourceRequirements,
  Resources,
  RestartPolicy_RestartCondition as RestartCondition,
  RestartPolicy,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { shownContainer } from "../../../model/process/process-container.js";
import { ApiError } from "../../route.js";
import { always, asObject, type Codec, group, listOf, objectCodec, pathOf, unknownPart, valueAt } from "./codec.js";
import { containerSpec } from "./container.js";
import { driver } from "./mount.js";
import { platform } from "./node.js";
import { resources } from "./resources.js";
import { counter, int64, namedEnum, optionalDuration, text, textMap, uint64 } from "./values.js";

export const networkAttachment = objectCodec<NetworkAttachmentConfig>(() => NetworkAttachmentConfig.fromPartial({}), {
  Target: ["target", text],
  Aliases: ["aliases", listOf(text)],
  DriverOpts: ["driverAttachmentOpts", textMap],
});

const restartPolicy = objectCodec<RestartPolicy>(() => RestartPolicy.fromPartial({ condition: RestartCondition.ANY }), {
  Condition: ["condition", namedEnum(RestartCondition, "RestartCondition")],
  Delay: ["delay", optionalDuration],
  MaxAttempts: ["maxAttempts", always(uint64)],
  Window: ["window", optionalDuration],
});

const preference: Codec<PlacementPreference> = {
  encode: ({ Preference }) => ({ Spread: { SpreadDescriptor: Preference?.value.spreadDescriptor ?? "" } }),
  decode(json, version, where) {
    const spread = valueAt(asObject(json, where), "Spread");
    if (spread === undefined) return { Preference: undefined };
    const descriptor = valueAt(asObject(spread, pathOf(where, "Spread")), "SpreadDescriptor") ?? "";
    const spreadDescriptor = text.decode(descriptor, version, pathOf(where, "Spread.SpreadDescriptor"));
    return { Preference: { $case: "spread", value: { spreadDescriptor } } };
  },
};

const placement = objectCodec<Placement>(() => Placement.fromPartial({}), {
  Constraints: ["constraints", listOf(text)],
  Preferences: ["preferences", listOf(preference), 28],
  MaxReplicas: ["maxReplicas", uint64, 40],
  Platforms: ["platforms", listOf(platform), 30],
});

/** The resource limits of a task. The limit on processes belongs to the container in SwarmKit's messages. */
interface Limits extends Resources {
  readonly pids: number;
}

const limits = objectCodec<Limits>(() => ({ ...Resources.fromPartial({}), pids: 0 }), {
  NanoCPUs: ["nanoCpus", int64],
  MemoryBytes: ["memoryBytes", int64],
  Pids: ["pids", int64, 41],
});

interface Requirements {
  readonly limits: Limits | undefined;
  readonly reservations: Resources | undefined;
  readonly swapBytes?: number | undefined;
  readonly memorySwappiness?: number | undefined;
}

const requirements = group(
  objectCodec<Requirements>(() => ({ limits: undefined, reservations: undefined }), {
    Limits: ["limits", group(limits)],
    Reservations: ["reservations", resources],
    SwapBytes: ["swapBytes", always(int64), 52],
    MemorySwappiness: ["memorySwappiness", always(int64), 52],
  }),
);

const rest = objectCodec<TaskSpec>(() => TaskSpec.fromPartial({}), {
  RestartPolicy: ["restart", restartPolicy],
  Placement: ["placement", group(placement)],
  Networks: ["networks", listOf(networkAttachment)],
  LogDriver: ["logDriver", driver],
  ForceUpdate: ["forceUpdate", always(counter), 25],
});

function requirementsOf(given: ResourceRequirements | undefined, pids: number): Requirements | undefined {
  if (given === undefined && pids === 0) return undefined;
  const { limits: most, reservations, swapBytes, memorySwappiness } = given ?? {};
  const hasLimits = most !== undefined || pids !== 0;
  const limits = hasLimits ? { ...(most ?? Resources.fromPartial({})), pids } : undefined;
  return { limits, reservations, swapBytes, memorySwappiness };
}

/** Reads `Resources`, which may be missing. */
function readRequirements(json: unknown, version: number, where: string, stored?: TaskSpec): Requirements | undefined {
  const before = stored && requirementsOf(stored.resources, shownContainer(stored)?.pidsLimit ?? 0);
  if (before === undefined) return json === undefined ? undefined : requirements.decode(json, version, where);
  // A swap limit needs a memory limit, so it ends with it: a client that does not know the first could not remove the second otherwise.
  const hasMemoryLimit = Boolean(requirements.decode(json ?? {}, version, where).limits?.memoryBytes);
  const kept = hasMemoryLimit || !before.limits?.memoryBytes ? before : { ...before, swapBytes: undefined };
  return json === undefined
    ? unknownPart(requirements, version, kept)
    : requirements.decode(json, version, where, kept);
}

/** The API's names of runtimes; an empty one means containers. */
const CONTAINER = "container";
const PLUGIN = "plugin";

export const taskTemplate: Codec<TaskSpec> = {
  encode(task, version) {
    const container = shownContainer(task);
    const required = requirementsOf(task.resources, container?.pidsLimit ?? 0);
    return {
      ...(container ? { ContainerSpec: containerSpec.encode(container, version) } : {}),
      ...(task.runtime?.$case === "attachment"
        ? { NetworkAttachmentSpec: { ContainerID: task.runtime.value.containerId } }
        : {}),
      ...(required ? { Resources: requirements.encode(required, version) } : {}),
      ...(rest.encode(task, version) as object),
    };
  },
  decode(json, version, where, stored) {
    const given = asObject(json, where);
    const at = (key: string) => [valueAt(given, key), pathOf(where, key)] as const;
    const [runtime, runtimePath] = at("Runtime");
    const word = text.decode(runtime ?? "", version, runtimePath);
    if (word === PLUGIN) throw new ApiError(501, 'runtime type "plugin" is not supported: tswarm does not run plugins');
    if (word !== "" && word !== CONTAINER) throw new ApiError(400, "unsupported runtime");
    const [container, containerPath] = at("ContainerSpec");
    if (container === undefined) throw new ApiError(400, "mismatched Runtime and *Spec fields");
    const [required, requiredPath] = at("Resources");
    const needs = readRequirements(required, version, requiredPath, stored);
    const { pids = 0, ...most } = needs?.limits ?? {};
    const sent = containerSpec.decode(container, version, containerPath, stored && shownContainer(stored));
    const spec: ContainerSpec = { ...sent, pidsLimit: pids };
    return {
      ...rest.decode(json, version, where, stored),
      runtime: { $case: "container", value: spec },
      resources: needs && {
        ...ResourceRequirements.fromPartial({ swapBytes: needs.swapBytes, memorySwappiness: needs.memorySwappiness }),
        limits: needs.limits && { ...Resources.fromPartial({}), ...most },
        reservations: needs.reservations,
      },
    };
  },
};
