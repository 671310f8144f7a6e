/**
 * COMPAT(0.5.0): it merged some override files wrongly. Keeps the correct result from changing a running service, or
 * switching it away from its data, unless the user asks for that.
 */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { OVERRIDES_LABEL } from "../../model/stacks/compose-meaning.js";
import { mountAt, partTarget, pathOfArchive, projectMounts } from "../../model/stacks/project-files.js";
import { volumeName } from "../../model/stacks/project-volumes.js";
import { directoryVolumeName } from "../../model/volumes/volume-directories.js";
import { containerOf, mountsOf } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { listServices } from "../../operations/objects.js";
import { listPins } from "../../operations/volumes/pins.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { differingFields, fieldsOf, type ObjectNaming, PARTS } from "../../rollout/plan/service-fields.js";
import { type Correction, FORMER_READING, type FormerReading, STACK_LABEL, type Stack } from "../../rollout/stack.js";
import { shortList } from "../compose/warnings.js";

export const OVERRIDES_FLAG = "--accept-overrides";

const READ_ONLY = "(read-only)";
const AS_WRITTEN: ObjectNaming = { network: (name) => name, payload: (_, name) => name };

/** Lists what needs {@link OVERRIDES_FLAG}. @throws ClientError */
export async function readCorrections(connection: Connection, stack: Stack): Promise<readonly string[]> {
  if (!stack.services.some(({ corrections, formerReading }) => corrections ?? formerReading)) return [];
  const labels = { [STACK_LABEL]: stack.name };
  const [live, { pins }] = await Promise.all([listServices(connection, { labels }), listPins(connection)]);
  return correctionObstacles(stack, live, new Set(pins.flatMap(({ name, hasData }) => (hasData ? name : []))));
}

/** @param withData the pinned volumes that have been used */
export function correctionObstacles(
  stack: Stack,
  live: readonly Pick<Service, "spec">[],
  withData: ReadonlySet<string>,
): readonly string[] {
  return stack.services.flatMap(({ spec, corrections = [], formerReading }) => {
    const name = nameOf({ spec });
    const present = live.find((one) => nameOf(one) === name)?.spec;
    const obstacles = corrections.flatMap((correction) => {
      const { key, position, former } = correction;
      if (present && !isChanged(correction, present, spec)) return [];
      if (!former) return present ? loggingText(present, spec, position) : [];
      const had = present ? mountText(present, key) : leftBehind(former, spec, stack, withData);
      if (had === undefined) return [];
      const gets = mountText(spec, key);
      const cause = `tswarm 0.5.0 ignored the mount in ${position} by mistake, and this version applies it`;
      const source = had.replace(READ_ONLY, "").trim();
      if (source !== gets?.replace(READ_ONLY, "").trim())
        return `service ${name} would switch from ${had} to ${gets} at ${key}; ${cause}; to keep using the present data, remove that mount from the file; to switch without copying any data, add ${OVERRIDES_FLAG}`;
      const access = gets === source ? "become writable" : "become read-only";
      return `the mount of ${source} at ${key} in service ${name} would ${had === gets ? "get other options" : access}; ${cause}; to leave the service as it is, remove that mount from the file; to apply the mount, add ${OVERRIDES_FLAG}`;
    });
    if (!formerReading) return obstacles;
    const changes = present
      ? changedFields(formerReading, present, spec)
      : mountsOf(formerReading.specs[0]).flatMap((mount) => leftBehind(mount, spec, stack, withData) ?? []);
    if (changes.length === 0) return obstacles;
    const text = `service ${name} would ${present ? "change" : "no longer use"} ${shortList(changes)}, because tswarm 0.5.0 read ${formerReading.positions} differently`;
    return [
      ...obstacles,
      `${text}; to keep the service as it is, edit the Compose files; to accept the change, add ${OVERRIDES_FLAG}`,
    ];
  });
}

function loggingText(present: ServiceSpec, wanted: ServiceSpec, position: string): string {
  const has = present.task?.logDriver?.options ?? {};
  const added = Object.keys(wanted.task?.logDriver?.options ?? {}).filter((option) => !Object.hasOwn(has, option));
  const named = added.length > 0 ? ` (${shortList(added)})` : "";
  return `service ${nameOf({ spec: wanted })} was not deployed, because it would get new logging options${named}; several of your Compose files set "logging" for this service; tswarm now merges these settings, as Compose does, while tswarm 0.5.0 used only those of the last file; to accept the options, add ${OVERRIDES_FLAG}; to use only the options in ${position}, write "logging: !override" there`;
}

/** The fields that a deployment rewrites, so that a service's own cannot be compared with what the files gave. */
const REWRITTEN = /^(?:mount|secret|config|network|image|restart)\b/;

/** Lists the fields in which the service still has what 0.5.0 read, and would get another value. */
function changedFields({ specs, others }: FormerReading, present: ServiceSpec, wanted: ServiceSpec): readonly string[] {
  if (isAccepted(FORMER_READING, present)) return [];
  const differing = (a: ServiceSpec, b: ServiceSpec) =>
    PARTS.flatMap((part) => differingFields(fieldsOf(part, a, AS_WRITTEN), fieldsOf(part, b, AS_WRITTEN)));
  const [changing, edited] = [differing(present, wanted), differing(present, specs[0])];
  const fields = differing(...specs).filter((field) => {
    // The read-only files of a project are no mounts once they are deployed.
    const target = /^mount (.*)/.exec(field)?.[1];
    if (target && mountText(present, target) !== mountText(wanted, target)) return true;
    return changing.includes(field) && (REWRITTEN.test(field) || !edited.includes(field));
  });
  return [...fields, ...others];
}

/** Once a service has been deployed with an override, a change there is an ordinary one. */
function isAccepted(key: string, present: ServiceSpec): boolean {
  return present.annotations?.labels[OVERRIDES_LABEL]?.includes(JSON.stringify(key)) ?? false;
}

function isChanged({ key, former }: Correction, present: ServiceSpec, wanted: ServiceSpec): boolean {
  if (isAccepted(key, present)) return false;
  const stateOf = (spec: ServiceSpec): string =>
    former
      ? [fieldsOf("runtime", spec, AS_WRITTEN).get(`mount ${key}`), mountText(spec, key)].join()
      : [...fieldsOf("logDriver", spec, AS_WRITTEN)].sort().join();
  return stateOf(present) !== stateOf(wanted);
}

function mountText(spec: ServiceSpec, target: string): string | undefined {
  const { readOnly } = projectMounts(containerOf(spec.task)).find((one) => one.target === target) ?? {};
  if (readOnly) return pathOfArchive(partTarget(readOnly, ""));
  const mount = mountAt(mountsOf(spec), target);
  if (!mount) return undefined;
  const kind = mount.type === MountType.BIND ? "" : MountType[mount.type].toLowerCase();
  return [kind, mount.source, mount.readonly && READ_ONLY].filter(Boolean).join(" ");
}

/** Names the data that a removed service had, unless the stack still uses it, or has used the new mount too. */
function leftBehind(
  former: Mount,
  wanted: ServiceSpec,
  stack: Stack,
  withData: ReadonlySet<string>,
): string | undefined {
  const pinName = ({ type, source }: Mount): string => (type === MountType.BIND ? directoryVolumeName(source) : source);
  const next = mountAt(mountsOf(wanted), former.target);
  if (next && withData.has(pinName(next))) return undefined;
  const path = stack.projectPaths?.get(former.source);
  const mounted = stack.services.flatMap(({ spec }) => mountsOf(spec).map(pinName));
  const name = [pinName(former), ...(path ? [volumeName(stack.name, path)] : [])].find(
    (one) => withData.has(one) && !mounted.includes(one),
  );
  return name && `volume ${name}`;
}
