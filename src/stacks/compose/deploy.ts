/** Reads `deploy`: how many tasks a service has, where they run, and how they are updated and restarted. */
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  RestartPolicy_RestartCondition as Condition,
  UpdateConfig_FailureAction as FailureAction,
  type GenericResource,
  UpdateConfig_UpdateOrder as Order,
  type Resources,
  type UpdateConfig,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { RESTART_CONDITIONS, UPDATE_ACTIONS, UPDATE_ORDERS } from "../../model/policy-defaults.js";
import { readPlatform } from "../../model/text/platform.js";
import type { Field } from "./field.js";
import { checkKeys, LIMITS, PLACEMENT, RESERVATIONS, RESOURCES, RESTART, UPDATE } from "./keys.js";
import type { ComposeWarnings } from "./warnings.js";

const MODES = {
  replicated: "replicated",
  global: "global",
  "replicated-job": "job",
  "global-job": "globalJob",
} as const;

/** The conditions that Compose also accepts in `restart_policy`, with swarm mode's words for them. */
export const CONDITION_SYNONYMS = { always: "any", "unless-stopped": "any", no: "none" } as const;
const CONDITIONS = {
  ...RESTART_CONDITIONS,
  ...Object.fromEntries(Object.entries(CONDITION_SYNONYMS).map(([word, own]) => [word, RESTART_CONDITIONS[own]])),
};

/** Reads how many tasks a service has. @returns the mode, and whether the file gives a number */
export function readMode(service: Field): { readonly mode: ServiceSpec["mode"]; readonly hasReplicas: boolean } {
  const deploy = service.get("deploy");
  const mode = deploy?.get("mode")?.oneOf(MODES) ?? "replicated";
  const given = deploy?.get("replicas") ?? service.get("scale");
  const replicas = given?.whole() ?? 1;
  if (mode === "global" || mode === "globalJob") {
    if (given) throw given.error('a global service has one task on each node; remove "replicas:"');
    return { mode: { $case: mode, value: {} }, hasReplicas: false };
  }
  const hasReplicas = given !== undefined;
  if (mode === "replicated") return { mode: { $case: mode, value: { replicas } }, hasReplicas };
  const value = { maxConcurrent: replicas, totalCompletions: replicas };
  return { mode: { $case: "replicatedJob", value }, hasReplicas };
}

/** Reads `update_config` or `rollback_config`. */
export function readUpdate(
  field: Field | undefined,
  service: string,
  notes: ComposeWarnings,
): UpdateConfig | undefined {
  if (!field) return undefined;
  checkKeys(field, UPDATE, notes, service, "deploy.update_config.");
  return {
    parallelism: field.get("parallelism")?.whole() ?? 1,
    delay: field.get("delay")?.duration(),
    failureAction: field.get("failure_action")?.oneOf(UPDATE_ACTIONS) ?? FailureAction.PAUSE,
    monitor: field.get("monitor")?.duration(),
    maxFailureRatio: field.get("max_failure_ratio")?.ratio() ?? 0,
    order: field.get("order")?.oneOf(UPDATE_ORDERS) ?? Order.STOP_FIRST,
  };
}

/** Reads `deploy.restart_policy`, or else `restart`, which Compose has for one host. */
export function readRestart(service: Field, name: string, notes: ComposeWarnings): TaskSpec["restart"] {
  const policy = service.get("deploy")?.get("restart_policy");
  if (policy) {
    checkKeys(policy, RESTART, notes, name, "deploy.restart_policy.");
    return {
      condition: policy.get("condition")?.oneOf(CONDITIONS) ?? Condition.ANY,
      delay: policy.get("delay")?.duration(),
      maxAttempts: policy.get("max_attempts")?.whole() ?? 0,
      window: policy.get("window")?.duration(),
    };
  }
  const restart = service.get("restart");
  if (!restart || restart.text() === "") return undefined;
  const [, word, attempts = "0"] = /^([a-z-]+)(?::(\d{1,9}))?$/.exec(restart.text()) ?? [];
  const rest = { delay: undefined, maxAttempts: Number(attempts), window: undefined };
  switch (word) {
    case "always":
    case "unless-stopped":
      return { condition: Condition.ANY, ...rest };
    case "on-failure":
      return { condition: Condition.ON_FAILURE, ...rest };
    case "no":
    case "false":
      // As with Docker, a task is replaced all the same: otherwise the service would end with its node.
      notes.ignore('restart: "no", for which swarm mode uses deploy.restart_policy.condition: none', name);
      return undefined;
    default:
      throw restart.wrong("is not one of no, always, unless-stopped, on-failure, on-failure:3");
  }
}

/** Reads `deploy.resources`, and the older keys of a service for the same. */
export function readResources(service: Field, name: string, notes: ComposeWarnings): TaskSpec["resources"] {
  const resources = service.get("deploy")?.get("resources");
  const limits = resources?.get("limits");
  const reservations = resources?.get("reservations");
  if (resources) checkKeys(resources, RESOURCES, notes, name, "deploy.resources.");
  if (limits) checkKeys(limits, LIMITS, notes, name, "deploy.resources.limits.");
  if (reservations) checkKeys(reservations, RESERVATIONS, notes, name, "deploy.resources.reservations.");
  const swap = service.get("memswap_limit");
  const memory = limits?.get("memory") ?? service.get("mem_limit");
  return {
    limits: amounts(limits, limits?.get("cpus") ?? service.get("cpus"), memory),
    reservations: amounts(
      reservations,
      reservations?.get("cpus"),
      reservations?.get("memory") ?? service.get("mem_reservation"),
    ),
    swapBytes: swap && swapOf(swap, memory),
    memorySwappiness: service.get("mem_swappiness")?.whole(-1, 100),
  };
}

/** Converts Compose's limit on memory and swap together into SwarmKit's, which is on swap alone. */
function swapOf(swap: Field, memory: Field | undefined): number {
  if (swap.text() === "-1") return -1;
  const bytes = swap.bytes() - (memory?.bytes() ?? 0);
  if (!memory || bytes < 0)
    throw swap.error("the limit covers memory and swap together, so it must be larger than mem_limit");
  return bytes;
}

function amounts(own: Field | undefined, cpus: Field | undefined, memory: Field | undefined): Resources | undefined {
  if (!own && !cpus && !memory) return undefined;
  const generic = own?.get("generic_resources")?.list().map(readGeneric) ?? [];
  return { nanoCpus: cpus?.nanoCpus() ?? 0, memoryBytes: memory?.bytes() ?? 0, generic };
}

function readGeneric(field: Field): GenericResource {
  const discrete = field.get("discrete_resource_spec");
  const kind = discrete?.get("kind");
  const value = discrete?.get("value");
  if (!kind || !value) throw field.error("discrete_resource_spec with kind and value is required");
  return { resource: { $case: "discreteResourceSpec", value: { kind: kind.text(), value: value.whole() } } };
}

/** Reads `deploy.placement` and `platform`. */
export function readPlacement(service: Field, name: string, notes: ComposeWarnings): TaskSpec["placement"] {
  const field = service.get("deploy")?.get("placement");
  if (field) checkKeys(field, PLACEMENT, notes, name, "deploy.placement.");
  const text = service.get("platform");
  const platform = text && readPlatform(text.text());
  if (text && !platform) throw text.wrong("is not a platform; use OS/ARCHITECTURE, such as linux/amd64");
  return {
    constraints: field?.get("constraints")?.list().map(readConstraint) ?? [],
    preferences: (field?.get("preferences")?.list() ?? []).map((one) => {
      const spread = one.get("spread");
      if (!spread) throw one.error('the preference is empty; add "spread: node.labels.NAME"');
      return { Preference: { $case: "spread", value: { spreadDescriptor: spread.text() } } };
    }),
    platforms: platform ? [platform] : [],
    maxReplicas: field?.get("max_replicas_per_node")?.whole() ?? 0,
  };
}

function readConstraint(field: Field): string {
  const text = field.text();
  if (!/^\s*[\w.-]+\s*(?:==|!=)\s*\S/.test(text)) {
    throw field.wrong("is not a constraint; use KEY == VALUE or KEY != VALUE, such as node.role == worker");
  }
  return text;
}
