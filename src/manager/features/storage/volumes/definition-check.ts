/** Refuses a mount whose driver or options differ from the existing volume's, since Docker would ignore them. Pure. */

import { isDeepStrictEqual } from "node:util";
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { NodeVolume } from "../../../../api/generated/tswarm/v1/volumes.js";
import { isBackupLabel } from "../../../../model/backups/labels.js";
import { directoryOf, PIN_LABEL } from "../../../../model/volumes/volume-directories.js";
import {
  slotUser,
  usesVolume,
  VOLUME_SCOPE_LABEL,
  type VolumeUse,
  volumeUses,
} from "../../../../model/volumes/volume-use.js";
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf } from "../../../calls/names.js";
import type { VolumeSurvey } from "./node-survey.js";
import { PINS } from "./records.js";
import { slotsOf } from "./volume-users.js";

/** A volume whose driver or options a specification sets anew. */
export interface ChangedDefinition {
  readonly use: VolumeUse;
  /** How the stored service defines the volume; undefined when it does not mount it. */
  readonly before: VolumeUse | undefined;
}

/** Lists the volumes whose definition has to be checked. Those that the stored service defines in the same way never are. */
export function changedDefinitions(
  service: Service,
  stored: Service | undefined,
  read: StoreReader,
): readonly ChangedDefinition[] {
  const storedSpec = stored && withoutPinLabel(stored).spec;
  return slotsOf(withoutPinLabel(service), read).flatMap(({ slot, uses }) => {
    const earlier = stored ? volumeUses(slotUser(stored.id, storedSpec, slot)) : [];
    return uses.flatMap((use) => {
      const before = earlier.find(({ name }) => name === use.name);
      const isChanged = before ? differences(use, before).length > 0 : isDefined(use);
      return isChanged ? [{ use, before }] : [];
    });
  });
}

/** The engine mounts a volume with o=bind by its own name, also when its directory is pinned. */
function withoutPinLabel(service: Service): Service {
  const { spec } = service;
  const { [PIN_LABEL]: pinned, ...labels } = spec?.annotations?.labels ?? {};
  return pinned === undefined
    ? service
    : { ...service, spec: { ...spec!, annotations: { ...spec!.annotations!, labels } } };
}

/** Says why a changed definition would not take effect; undefined when it would. Values of options are not shown, because they can be passwords. */
export function definitionProblem(
  { use, before }: ChangedDefinition,
  serviceId: string,
  { found, silent }: VolumeSurvey,
  read: StoreReader,
): string | undefined {
  const { name } = use;
  // A mount that says nothing about its volume, as that of an external one, asks for the volume as it is.
  if (!isDefined(use) && use.driver === "" && Object.keys(use.labels).length === 0) return undefined;
  const conflicts = [...found].flatMap(([nodeId, copy]) => {
    const differing = hasTemplates(use) ? (before ? differences(use, before) : []) : copyDifferences(use, copy);
    return differing.length > 0 ? [{ nodeId, differing }] : [];
  });
  for (const nodeId of before ? silent : []) {
    const hasIt =
      PINS.get(read, name)?.nodeId === nodeId ||
      read.find("task", "node", nodeId).some((task) => task.serviceId === serviceId && usesVolume(task, name));
    if (hasIt) conflicts.push({ nodeId, differing: differences(use, before!) });
  }
  const [first] = conflicts;
  if (!first) return undefined;
  const nodes = conflicts.map(({ nodeId }) => nodeNameOf(read, nodeId)).sort();
  const where =
    nodes.length === 1
      ? `node ${nodes[0]}`
      : `nodes ${nodes.slice(0, 5).join(", ")}${nodes.length > 5 ? " and more" : ""}`;
  const removing = `tsctl volume rm --force --node ${nodes.length === 1 ? nodes[0] : "NODE"} ${name}`;
  // The data of such a volume is on its device or its server, so a removal deletes only the definition.
  const keepsData = conflicts.every(({ nodeId }) => {
    const { driver, options } = found.get(nodeId) ?? before!;
    return driverOf(driver) === "local" && options.device !== undefined;
  });
  const otherwise = keepsData ? `, or stop the tasks that use it and run "${removing}"` : ", and copy the data there";
  return (
    `volume ${name} exists on ${where} with a different ${first.differing.join(", ")}, and a volume cannot be changed; ` +
    `use another name${otherwise}`
  );
}

/** Lists the labels that a mount asks for and an existing volume does not have. Those of tswarm take effect from the mount. */
export function missingLabels(use: VolumeUse, copy: NodeVolume): readonly string[] {
  if (directoryOf(use.name) !== undefined) return [];
  const isOwn = (key: string) => key === VOLUME_SCOPE_LABEL || isBackupLabel(key) || key.startsWith("com.docker.");
  return Object.entries(use.labels).flatMap(([key, value]) =>
    isOwn(key) || value.includes("{{") || copy.labels[key] === value ? [] : [key],
  );
}

function isDefined({ driver, options }: VolumeUse): boolean {
  return driverOf(driver) !== "local" || Object.keys(options).length > 0;
}

function hasTemplates({ options }: VolumeUse): boolean {
  return Object.values(options).some((value) => value.includes("{{"));
}

function copyDifferences(use: VolumeUse, copy: NodeVolume): readonly string[] {
  // An engine does not know the options of a plugin's volume that was created on another host.
  const isUnknown = driverOf(copy.driver) !== "local" && Object.keys(copy.options).length === 0;
  return differences(use, isUnknown ? { driver: copy.driver, options: use.options } : copy);
}

type Definition = Pick<VolumeUse, "driver" | "options">;

function differences(one: Definition, other: Definition): readonly string[] {
  if (driverOf(one.driver) !== driverOf(other.driver)) return ["driver"];
  if (isDeepStrictEqual(one.options, other.options)) return [];
  const keys = new Set([...Object.keys(one.options), ...Object.keys(other.options)]);
  return [...keys].filter((key) => one.options[key] !== other.options[key]).map((key) => `driver option "${key}"`);
}

function driverOf(name: string): string {
  return name.replace(/:latest$/, "") || "local";
}
