/**
 * Finds what a project's files change beside the images. It names only what is certain, since the command may refuse it: no
 * value that the checkout lacks, and nothing that `up` adds to a service by itself. The module is pure.
 */

import { posix } from "node:path";
import type { Config, Network, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { UnappliedSettings } from "../../api/generated/tswarm/v1/releases.js";
import { isNodeConstraint } from "../../model/constraint.js";
import { PRE_START_OF_LABEL } from "../../model/hooks/pre-start.js";
import { SECRETS_FOLDER } from "../../model/process/process-rules.js";
import { HIDDEN } from "../../model/secrets/hidden-values.js";
import { COMPOSE_LABELS } from "../../model/stacks/compose-labels.js";
import { NO_RESTART_LABEL } from "../../model/stacks/compose-meaning.js";
import { isProjectPart, projectMounts } from "../../model/stacks/project-files.js";
import { isScaledToZero, isStoppedByUser } from "../../model/stacks/user-stop.js";
import { isOfImage, namesAnonymous } from "../../model/volumes/image-volumes.js";
import { heldNode, withHold } from "../../model/volumes/migration-hold.js";
import { cleanPath, isWithin, PIN_LABEL } from "../../model/volumes/volume-directories.js";
import { containerOf, mountsOf, readWorkload } from "../../model/workload.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { asOneShot } from "../../rollout/plan/one-shots.js";
import { differingFields, type ObjectNaming, type SpecFields } from "../../rollout/plan/service-fields.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { writtenFields } from "../checkout/settings.js";
import type { Readings } from "./partial-checkout.js";

/** What the client's certificate can see of the cluster. */
export interface RunningObjects {
  /** Those of the project. */
  readonly services: readonly Service[];
  readonly networks: readonly Network[];
  readonly configs: readonly Config[];
}

/** The images, and the fields that {@link fileFields} replaces. */
const NOT_COMPARED = /^(?:image$|pre_start\[\d+\] image$|mount |secret |config )/;
const LABELS_OF_UP = [
  `label ${PIN_LABEL}`,
  `label ${NO_RESTART_LABEL}`,
  ...COMPOSE_LABELS.map((label) => `container label ${label}`),
];
/** tswarm gives services labels of its own, but none for routes or allow lists. */
const OWN_LABEL = /^(?:container )?label (?:com\.)?tswarm\.(?!http\.|allow-)/;
/** The value of a field of which only the presence can be compared, such as one that the client's certificate may not see. */
const PRESENT = "present";

/** @param chosen the full names of the services to compare; undefined for the whole project */
export function unappliedSettings(
  readings: Readings,
  running: RunningObjects,
  chosen?: readonly string[],
): UnappliedSettings[] {
  return running.services.flatMap((live): UnappliedSettings | [] => {
    const service = nameOf(live);
    if (live.spec!.annotations!.labels[PRE_START_OF_LABEL] !== undefined || chosen?.includes(service) === false)
      return [];
    const [first, second] = readings.map(({ services }) => services.find((one) => nameOf(one) === service));
    if (!first || !second) {
      const isListed = first || second || readings.some(({ inactive }) => inactive?.includes(service));
      return isListed ? [] : { service, fields: [] };
    }
    const fields = certainChanges(
      runningFields(live.spec!, first.spec, running),
      wantedFields(first, readings[0], live.spec!),
      wantedFields(second, readings[1], live.spec!),
    ).filter((field) => isOfFile(field, first, live.spec!));
    return fields.length > 0 ? { service, fields } : [];
  });
}

/**
 * Keeps the differences that a plain `up` would apply from any checkout with these Compose files. It leaves out the
 * number of replicas, which people also change by hand, and removed services, which need --remove-orphans.
 * @param ofComposeFiles the differences that are found without any variable or `env_file`
 */
export function editedSettings(
  differences: readonly UnappliedSettings[],
  ofComposeFiles: readonly UnappliedSettings[],
): UnappliedSettings[] {
  return differences.flatMap(({ service, fields }) => {
    const certain = ofComposeFiles.find((one) => one.service === service)?.fields ?? [];
    const edited = fields.filter((field) => field !== "replicas" && certain.includes(field));
    return edited.length > 0 ? { service, fields: edited } : [];
  });
}

function certainChanges(before: SpecFields, first: SpecFields, second: SpecFields): string[] {
  const kindOf = (field: string): string => field.split(" ")[0]!;
  // A variable may be a part of a field's name, such as a port, and an absent file may have any variable.
  const open = differingFields(first, second).flatMap((one) => (first.has(one) === second.has(one) ? [] : kindOf(one)));
  return differingFields(before, first).filter((field) => {
    const [was, is, alternative] = [before.get(field), first.get(field), second.get(field)];
    if (is === undefined) return !OWN_LABEL.test(field) && !open.includes(kindOf(field));
    if (was === undefined) return alternative !== undefined && is !== "unset";
    return is === alternative && is !== PRESENT && was !== PRESENT;
  });
}

/** Whether the file decides a field, and not a default of the project or a command such as `tsctl stop`. */
function isOfFile(field: string, { hasOrder, hasReplicas }: StackService, live: ServiceSpec): boolean {
  if (field === "replicas") return hasReplicas && !isScaledToZero(live) && !isStoppedByUser(live);
  return field === "update order" ? hasOrder === true : !LABELS_OF_UP.includes(field);
}

function wantedFields(service: StackService, { services, configs }: Stack, live: ServiceSpec): SpecFields {
  const spec = withHold(asOneShot(service, services), heldNode(live));
  const contentOf = (name: string) => configs.find((one) => one.annotations?.name === name)?.data;
  const files = fileFields(spec, (_, name) => contentOf(name));
  // The file of a secret or config may be a folder, which becomes a mount.
  const mounted = mountedPaths(live);
  const isFolder = (field: string) => !field.startsWith("mount ") && mounted.includes(field.replace(/^\w+ /, ""));
  const own = files.map(([field, value]) =>
    isFolder(field) ? ([field.replace(/^\w+/, "mount"), PRESENT] as const) : ([field, value] as const),
  );
  return new Map([...plainFields(spec, (name) => name), ...own]);
}

function runningFields(spec: ServiceSpec, wanted: ServiceSpec, { networks, configs }: RunningObjects): SpecFields {
  const network = (id: string): string => networks.find((one) => one.id === id)?.spec?.annotations?.name ?? id;
  const targets = mountedPaths(wanted);
  // `up` adds the volumes of the image and of a takeover, and mounts a folder's data inside that folder.
  const added = mountsOf(spec)
    .filter((one) => !targets.includes(cleanPath(one.target)))
    .filter((one) => isOfImage(one) || namesAnonymous(one.source) || targets.some((top) => isWithin(one.target, top)))
    .map(({ target }) => `mount ${cleanPath(target)}`);
  const files = fileFields(spec, (id) => configs.find((one) => one.id === id)?.spec?.data);
  const plain = plainFields(spec, network).map(
    ([field, text]) => [field, text.includes(HIDDEN) ? PRESENT : text] as const,
  );
  return new Map([...plain, ...files.filter(([field]) => !added.includes(field))]);
}

function plainFields(spec: ServiceSpec, network: ObjectNaming["network"]): (readonly [string, string])[] {
  const { task } = spec;
  const placement = task?.placement && {
    ...task.placement,
    constraints: task.placement.constraints.filter((one) => !isNodeConstraint(one)),
  };
  const fields = writtenFields({ ...spec, task: task && { ...task, placement } }, { network, payload: () => "" });
  return [...fields].filter(([field]) => !NOT_COMPARED.test(field));
}

/** Describes mounts, secrets and configs by their paths. Where a path of the project is stored is decided by `up`. */
function fileFields(
  spec: ServiceSpec,
  contentOf: (id: string, name: string) => Buffer | undefined,
): (readonly [string, string])[] {
  const { secrets, configs } = readWorkload(spec.task).settings;
  const volumeAt = (path: string): string | undefined => {
    const mount = mountsOf(spec).find(({ target }) => cleanPath(target) === path);
    const isNamed = mount?.type === MountType.VOLUME && !mount.volumeOptions?.driverConfig?.options.device;
    return (isNamed && mount.source) || undefined;
  };
  return [
    ...mountedPaths(spec).map((path) => [`mount ${path}`, volumeAt(path) ?? PRESENT] as const),
    ...secrets
      .filter((one) => !isProjectPart(one))
      .map(({ target }) => [`secret ${posix.resolve(SECRETS_FOLDER, target?.value.name ?? "")}`, PRESENT] as const),
    ...configs.flatMap(({ configId, configName, target }) => {
      if (target?.$case !== "file") return [];
      const content = contentOf(configId, configName)?.toString("hex") || PRESENT;
      return [[`config ${posix.resolve("/", target.value.name)}`, content] as const];
    }),
  ];
}

function mountedPaths(spec: ServiceSpec): readonly string[] {
  return [...mountsOf(spec), ...projectMounts(containerOf(spec.task))].map(({ target }) => cleanPath(target));
}
