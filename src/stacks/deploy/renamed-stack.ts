/** Recognizes a new stack that is probably another one under a new name. The names of its volumes change with it, so it starts without the data. Pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { tsctl } from "../../client/diagnosis/wording.js";
import type { Pins } from "../../client/volumes/pins.js";
import { normalizedName, parseImage } from "../../model/image-reference.js";
import { shownContainer } from "../../model/process-container.js";
import { slotUser, tasksAtOnce, type VolumeUse, volumeBinding, volumeUses } from "../../model/volume-use.js";
import { nameOf, stackOf } from "./live-stack.js";

/** A volume that starts empty, and the one that has the same name in another stack. */
export interface LeftVolume {
  readonly from: string;
  readonly to: string;
  readonly isPerSlot: boolean;
}

export interface FormerStack {
  readonly name: string;
  readonly isDeployed: boolean;
  readonly volumes: readonly LeftVolume[];
}

/** The limit on the volumes that a warning names, and on the replicas whose volumes are looked for. */
const MAX_NAMED = 4;
const MAX_SLOTS = 100;

/**
 * Many stacks have a volume "data", so one that is deployed counts only if its service of the same name runs the same image, in any version.
 * @param specs the services of the new stack
 * @returns the likeliest first
 */
export function formerStacks(
  stack: string,
  specs: readonly ServiceSpec[],
  services: readonly Service[],
  { pins, uses }: Pins,
): readonly FormerStack[] {
  const deployed = new Set(services.map(stackOf));
  if (deployed.has(stack)) return [];
  const withData = pins.filter(({ hasData }) => hasData).map(({ name }) => name);
  const found = new Map<string, Map<string, LeftVolume>>();
  for (const spec of specs) {
    const key = spec.annotations!.name.slice(stack.length);
    for (const { name: to, isPerSlot } of pinnedUses(spec)) {
      if (!to.startsWith(`${stack}_`) || withData.includes(to)) continue;
      const suffix = to.slice(stack.length);
      for (const from of withData.filter((name) => name.endsWith(suffix))) {
        const other = from.slice(0, -suffix.length);
        const twin = services.find((service) => stackOf(service) === other && nameOf(service) === other + key);
        const isLeft = !deployed.has(other) && !uses.some(({ volume }) => volume === from);
        if (isLeft || (twin && repositoryOf(twin.spec!) === repositoryOf(spec))) {
          getOrAdd(found, other, () => new Map()).set(to, { from, to, isPerSlot });
        }
      }
    }
  }
  return [...found]
    .map(([name, volumes]) => ({ name, isDeployed: deployed.has(name), volumes: [...volumes.values()] }))
    .sort((one, other) => other.volumes.length - one.volumes.length || +one.isDeployed - +other.isDeployed);
}

/**
 * What it advises works before the deployment and after it.
 * @param targetFlags those with which a backup reaches a target; undefined when the cluster can write to none
 */
export function renameWarning(stack: string, former: FormerStack, targetFlags: readonly string[] | undefined): string {
  const named = former.volumes.slice(0, MAX_NAMED);
  const more = former.volumes.length > MAX_NAMED ? `, and likewise for ${former.volumes.length - MAX_NAMED} more` : "";
  const first = former.isDeployed ? `remove stack ${former.name} and ` : "";
  const start = `stack ${stack} starts with empty volumes; if it is stack ${former.name} renamed, ${first}`;
  if (targetFlags) {
    const commands = named.flatMap(({ from, to }) => [
      tsctl("backup create", from, ...targetFlags),
      tsctl("backup restore", from, "--as", to, "--replace", ...targetFlags),
    ]);
    return `${start}take the data along with "${commands.join(" && ")}"${more}`;
  }
  const keys = named.map(({ from, isPerSlot }) => `"name: ${isPerSlot ? perSlotName(from) : from}"`);
  return `${start}deploy with the former names under "volumes:" in the file: ${[...new Set(keys)].join(", ")}${more}`;
}

function perSlotName(name: string): string {
  return name.replace(/\d+(?=\D*$)/, "{{.Task.Slot}}");
}

function pinnedUses(spec: ServiceSpec): readonly VolumeUse[] {
  const slots = Array.from({ length: Math.min(tasksAtOnce(spec) || 1, MAX_SLOTS) }, (_, index) => index + 1);
  const uses = slots.flatMap((slot) => volumeUses(slotUser("", spec, slot)));
  return uses.filter((use) => volumeBinding(use, spec) === "pinned");
}

function repositoryOf({ task }: ServiceSpec): string | undefined {
  const image = parseImage((task && shownContainer(task)?.image) ?? "");
  return image && normalizedName(image);
}
