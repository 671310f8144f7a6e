/** Warns when a new stack is probably another one renamed: its volumes get new names, and start empty. Pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { applicationOf } from "../../model/stacks/stack-application.js";
import { tsctl } from "../../model/text/shell-quote.js";
import { slotUser, tasksAtOnce, type VolumeUse, volumeBinding, volumeUses } from "../../model/volumes/volume-use.js";
import { nameList } from "../../operations/name-list.js";
import type { Pins } from "../../operations/volumes/pins.js";
import { stackOf } from "../../rollout/plan/live-stack.js";

/** A volume that starts empty, and the one that has the same name in another stack. */
export interface LeftVolume {
  readonly from: string;
  readonly to: string;
  readonly isPerSlot: boolean;
}

export interface FormerStack {
  readonly name: string;
  readonly volumes: readonly LeftVolume[];
}

/** The limit on the volumes that a warning names, and on the replicas whose volumes are looked for. */
const MAX_NAMED = 4;
const MAX_SLOTS = 100;

/**
 * Many stacks have a volume "data" and a service "db" with the same image, so all services have to match. A stack
 * that is still deployed does not count, because the new one is then a copy of it, as for staging.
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
  const withData = pins.filter(({ hasData }) => hasData);
  const own = applicationOf(stack, specs);
  const found = new Map<string, Map<string, LeftVolume>>();
  for (const spec of specs) {
    for (const { name: to, isPerSlot } of pinnedUses(spec)) {
      if (!to.startsWith(`${stack}_`) || withData.some(({ name }) => name === to)) continue;
      const suffix = to.slice(stack.length);
      for (const { name: from, application } of withData.filter(({ name }) => name.endsWith(suffix))) {
        const other = from.slice(0, -suffix.length);
        const isLeft = application === own && !uses.some(({ volume }) => volume === from);
        if (isLeft && !deployed.has(other)) {
          getOrAdd(found, other, () => new Map()).set(to, { from, to, isPerSlot });
        }
      }
    }
  }
  return [...found]
    .map(([name, volumes]) => ({ name, volumes: [...volumes.values()] }))
    .sort((one, other) => other.volumes.length - one.volumes.length);
}

/**
 * Words the warning. Its advice must work both before and after the deployment.
 * @param targetFlags those with which a backup reaches a target; undefined when the cluster can write to none
 */
export function renameWarning(stack: string, former: FormerStack, targetFlags: readonly string[] | undefined): string {
  const named = former.volumes.slice(0, MAX_NAMED);
  const more = former.volumes.length > MAX_NAMED ? `, and likewise for ${former.volumes.length - MAX_NAMED} more` : "";
  const start = `stack ${stack} starts with empty volumes; if you have renamed stack ${former.name}, `;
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

/** A project of `up` is named after its folder, and some of its volumes stand for paths, which have no key `name`. */
export function renamedProjectWarning(stack: string, { name, volumes }: FormerStack): string {
  const left = nameList(volumes.map(({ from }) => from));
  return `stack ${stack} starts with empty volumes; if you have renamed project ${name}, its data is still in ${left}; to use that data, write "name: ${name}" at the top of the Compose file, and run "${tsctl("down -p", stack)}" before you deploy again`;
}

function perSlotName(name: string): string {
  return name.replace(/\d+(?=\D*$)/, "{{.Task.Slot}}");
}

function pinnedUses(spec: ServiceSpec): readonly VolumeUse[] {
  const slots = Array.from({ length: Math.min(tasksAtOnce(spec) || 1, MAX_SLOTS) }, (_, index) => index + 1);
  const uses = slots.flatMap((slot) => volumeUses(slotUser("", spec, slot)));
  return uses.filter((use) => volumeBinding(use, spec) === "pinned");
}
