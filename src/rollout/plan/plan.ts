/** Compares a stack with the cluster and plans what a deployment does. The module is pure. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NetworkSpec, ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { isPausedByPreStop } from "../../model/hooks/early-pre-stop.js";
import { isPausedByStep } from "../../model/hooks/pre-start.js";
import { canBeAttachable } from "../../model/network/attachable.js";
import { hasSchedule } from "../../model/schedules/labels.js";
import { isJob } from "../../model/service-spec.js";
import { withRestrictionsByHand } from "../../model/updates/set-by-hand.js";
import { containerOf } from "../../model/workload.js";
import { ClientError } from "../../operations/failure.js";
import type { ImageOptions } from "../../operations/image/service-writes.js";
import type { Stack, StackService } from "../stack.js";
import { type LiveObjects, nameOf, stackOf } from "./live-stack.js";
import { type NetworkDrift, networkDrift } from "./network-drift.js";
import type { ReplacedNetwork } from "./network-replacement.js";
import { asOneShot } from "./one-shots.js";
import {
  type Payload,
  type PayloadKind,
  type PayloadPlan,
  payloadsInUse,
  planPayload,
  routeSecrets,
  VERSION_LABEL,
  versionsOf,
} from "./payload-versions.js";
import { namingOf, referencesOf, withIds } from "./references.js";
import { changesBetween, type FieldChange, mergedSpec } from "./service-change.js";

export interface StackPlan {
  readonly takeover?: Stack["takeover"];
  readonly stack: string;
  /** The networks to create. */
  readonly networks: readonly NetworkSpec[];
  /** The existing networks that become attachable. */
  readonly attachable?: readonly StackObject[];
  /** The existing networks that give up their names to some of the new ones. */
  readonly replaced?: readonly ReplacedNetwork[];
  readonly drift: readonly NetworkDrift[];
  readonly payloads: readonly PayloadPlan[];
  /** All services of the file, each after those that it depends on. */
  readonly services: readonly ServicePlan[];
  /** What belongs to the stack and is not in the file any more, services first. It is removed only when asked for. */
  readonly orphans: readonly StackObject[];
  /** The orphans that stop early, because others take their volumes or ports. Only a deployment that prunes has them. */
  readonly handovers?: readonly Handover[];
}

/** The old service (`predecessor`) stops after all new ones are prepared, and before the first of them is written. */
export interface Handover {
  readonly predecessor: Service;
  readonly successors: readonly NewService[];
}

export interface NewService {
  readonly name: string;
  /** The riskiest thing that it takes from the old service: "database" is a volume in which both are servers. */
  readonly kind: "database" | "volume" | "port";
  /** That thing for people: "volume shop_data", "port 80/tcp". */
  readonly takes: string;
  /** False when both services ask for it already, so that one of them may be waiting for the other. */
  readonly isNew: boolean;
}

/** An object of the cluster. */
export interface StackObject {
  readonly kind: "service" | PayloadKind | "network";
  readonly id: string;
  readonly name: string;
}

export interface ServicePlan {
  /** What the file says, with the image that was found. */
  readonly wanted: StackService;
  readonly name: string;
  /** The service in the cluster; undefined for a new one. */
  readonly live: Service | undefined;
  readonly action: "create" | "update" | "keep";
  readonly changes: readonly FieldChange[];
  /** How the leader is to resolve the service's tags. */
  readonly images?: ImageOptions;
}

const FORCED: FieldChange = { part: "runtime", field: "tasks", before: "present", after: "recreated" };

/**
 * Plans a deployment. Its preconditions are checked beforehand, by {@link checkConflicts}.
 * @param specs the services' specifications with the images that they shall run
 * @throws ClientError when services depend on each other
 */
export function planDeployment(stack: Stack, live: LiveObjects, specs: ReadonlyMap<string, ServiceSpec>): StackPlan {
  const payloads = planPayloads(stack, live);
  const naming = namingOf(live);
  const references = referencesOf(payloads, live);
  const services = inStartOrder(stack.services).map((service): ServicePlan => {
    const found = { ...service, spec: specs.get(service.name) ?? service.spec };
    const name = found.spec.annotations?.name ?? "";
    const present = live.services.find((one) => nameOf(one) === name);
    const wanted = { ...found, spec: withRestrictionsByHand(present?.spec, asOneShot(found, stack.services)) };
    if (!present?.spec) return { wanted, name, live: undefined, action: "create", changes: [] };
    const after = mergedSpec(present.spec, withIds(wanted.spec, references), naming, !wanted.hasReplicas);
    const changes = [...changesBetween(present.spec, after, naming), ...(wanted.isForced ? [FORCED] : [])];
    const isChanged =
      changes.length > 0 ||
      hasNewCredentials(present.spec, wanted.spec) ||
      isPausedByStep(present) ||
      isPausedByPreStop(present);
    return { wanted, name, live: present, action: isChanged ? "update" : "keep", changes };
  });
  const networks = stack.networks.map((spec) => {
    const { id = "", spec: present } = live.networks.find((one) => nameOf(one) === spec.annotations?.name) ?? {};
    const opens = present && spec.attachable && !present.attachable && canBeAttachable(present);
    return { id, spec, opens, present: opens ? { ...present, attachable: true } : present };
  });
  return {
    stack: stack.name,
    ...(stack.takeover && { takeover: stack.takeover }),
    networks: networks.filter(({ present }) => !present).map(({ spec }) => spec),
    attachable: networks.flatMap((one) => (one.opens ? { kind: "network", id: one.id, name: nameOf(one) } : [])),
    drift: networks.flatMap(({ spec, present }) => (present ? networkDrift(present, spec) : [])),
    payloads,
    services,
    orphans: findOrphans(stack, live),
  };
}

/** Tells whether a deployment by this plan would change anything. */
export function changesAnything({ networks, attachable = [], payloads, services }: StackPlan): boolean {
  return (
    networks.length > 0 ||
    attachable.length > 0 ||
    payloads.some(({ action }) => action !== "keep") ||
    services.some(({ action }) => action !== "keep")
  );
}

export function specsByKind({ services, networks, secrets, configs }: Stack) {
  return { service: services.map(({ spec }) => spec), network: networks, secret: secrets, config: configs };
}

function findOrphans(stack: Stack, live: LiveObjects): readonly StackObject[] {
  const untouched = [...(stack.inactive ?? []), ...stack.services.filter(({ isKept }) => isKept).map(nameOf)];
  const inactive = live.services.filter((one) => untouched.includes(nameOf(one)));
  const spared = new Set([
    ...inactive.flatMap(({ id, spec }) => [id, ...(spec?.task?.networks ?? []).map(({ target }) => target)]),
    ...payloadsInUse(inactive.map(({ spec }) => spec)),
  ]);
  const inFile = specsByKind(stack);
  return (["service", "secret", "config", "network"] as const).flatMap((kind) => {
    const names = new Set(inFile[kind].map(({ annotations }) => annotations?.name));
    return live[`${kind}s`]
      .filter(
        (one) => stackOf(one) === stack.name && !names.has(one.spec?.annotations?.labels[VERSION_LABEL] ?? nameOf(one)),
      )
      .filter(({ id }) => !spared.has(id))
      .map((one) => ({ kind, id: one.id, name: nameOf(one) }));
  });
}

/**
 * Returns whether registry credentials need an update. They are passed on without replacing a task; a job without a schedule would run again. Most managers do not show the
 * present ones.
 */
function hasNewCredentials(live: ServiceSpec, wanted: ServiceSpec): boolean {
  const auth = containerOf(wanted.task)?.pullOptions?.registryAuth;
  const runsAgain = isJob(wanted) && !hasSchedule(wanted);
  return !runsAgain && auth !== undefined && auth !== containerOf(live.task)?.pullOptions?.registryAuth;
}

function planPayloads(stack: Stack, live: LiveObjects): readonly PayloadPlan[] {
  const kept = (stack.absentSecrets ?? []).flatMap(({ keptId }) => keptId ?? []);
  const inUse = new Set([...payloadsInUse(live.services.map(({ spec }) => spec)), ...kept]);
  const ofRoutes = stack.services.flatMap(({ spec }) => routeSecrets(stack.name, spec));
  const secrets = stack.secrets.map((spec) => {
    const versions = versionsOf(spec, live.secrets, stack.name);
    // A route uses the newest version, so an earlier one that a release has kept would not take effect.
    const usable = ofRoutes.includes(spec.annotations?.name ?? "") ? versions.slice(-1) : versions;
    const isCurrent = ({ id }: Payload) => live.currentSecrets.has(id) && usable.some((one) => one.id === id);
    return planPayload("secret", spec, versions, isCurrent, inUse);
  });
  const configs = stack.configs.map((spec) => {
    const isCurrent = (payload: Payload) => payload.spec?.data.equals(spec.data) === true;
    return planPayload("config", spec, versionsOf(spec, live.configs, stack.name), isCurrent, inUse);
  });
  return [...secrets, ...configs];
}

/** Returns the services, each after those that it depends on, and otherwise as they were. @throws ClientError when they depend on each other */
export function inStartOrder<T extends Pick<StackService, "name" | "dependsOn">>(services: readonly T[]): readonly T[] {
  const byName = new Map(services.map((service) => [service.name, service]));
  const ordered = new Set<T>();
  const visit = (service: T, path: readonly string[]): void => {
    if (ordered.has(service)) return;
    const at = path.indexOf(service.name);
    if (at >= 0) {
      const cycle = [...path.slice(at), service.name].join(" → ");
      throw new ClientError(`depends_on has a dependency cycle: ${cycle}`);
    }
    for (const { service: name } of service.dependsOn) {
      const first = byName.get(name);
      if (first) visit(first, [...path, service.name]);
    }
    ordered.add(service);
  };
  for (const service of services) visit(service, []);
  return [...ordered];
}

/** Numbers services from 0, each higher than all that it depends on. @param services in their start order */
export function startRounds(services: readonly StackService[]): ReadonlyMap<string, number> {
  const rounds = new Map<string, number>();
  for (const { name, dependsOn } of services)
    rounds.set(name, Math.max(-1, ...dependsOn.map(({ service }) => rounds.get(service) ?? -1)) + 1);
  return rounds;
}
