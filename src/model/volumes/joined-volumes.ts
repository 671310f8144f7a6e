/** Finds the volumes that have to be on one node, because tasks mount several of them. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { VolumeCopy_Kind as CopyKind, type VolumePin } from "../../api/generated/tswarm/v1/volume_pins.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { groupOf } from "../budgets/budget-labels.js";
import { ownerName } from "../sidecars.js";
import { slotUser, tasksAtOnce, type VolumeUse, volumeBinding, volumeUses } from "./volume-use.js";

/** The limit on slots of a service whose volumes are looked at. */
const MAX_SLOTS = 100;

/**
 * The volumes that have to be on one node with a service's, separated by commas. `tsctl run` and `up SERVICE` set
 * it, since the services that join them may not be deployed yet. It is no change by itself.
 */
export const JOINED_LABEL = "tswarm.stack.joined-volumes";

export type SpecifiedService = Pick<Service, "id" | "spec">;

/** A slot with the volumes that tie it to a node. It stands for all slots where their volumes are the same. */
export interface JoinedSlot {
  readonly service: SpecifiedService;
  readonly slot: number;
  readonly uses: readonly VolumeUse[];
  /** The service or group from whose other budget members the slot stays apart. */
  readonly memberOf: string | undefined;
}

export interface JoinedVolumes {
  readonly names: readonly string[];
  readonly slots: readonly JoinedSlot[];
}

/** Whether the nodes have reported that the volume is remote or per-node, which its mounts need not say. */
export function isRemoteOrPerNode(pin: VolumePin | undefined): boolean {
  return pin?.copies.some(({ kind }) => kind === CopyKind.REMOTE || kind === CopyKind.PER_NODE) ?? false;
}

/** Divides the pinned volumes into the sets that share a task or a sandbox, directly or through others. */
export function joinVolumes(
  services: readonly SpecifiedService[],
  pinOf: (name: string) => VolumePin | undefined,
): readonly JoinedVolumes[] {
  const left = new Set(tiedSlots(services, pinOf));
  const byLink = new Map<string, JoinedSlot[]>();
  for (const slot of left) for (const link of linksOf(slot)) getOrAdd(byLink, link, () => []).push(slot);
  const sets: JoinedVolumes[] = [];
  for (const first of left) {
    const found = new Set([first]);
    // A set's iterator visits what is added meanwhile, and skips what is deleted.
    for (const slot of found) {
      left.delete(slot);
      for (const link of linksOf(slot)) for (const other of byLink.get(link)!.splice(0)) found.add(other);
    }
    const slots = [...found];
    sets.push({ slots, names: [...new Set(slots.flatMap(({ uses }) => uses.map(({ name }) => name)))] });
  }
  return sets;
}

/** Names a service or group with several budget members on these volumes, which then must not be put on one node. */
export function joinedMembers({ slots }: JoinedVolumes): string | undefined {
  const all = slots.flatMap(({ memberOf }) => memberOf ?? []);
  return all.find((one, at) => all.indexOf(one) < at);
}

function linksOf({ service: { spec }, slot, uses }: JoinedSlot): readonly string[] {
  return [...uses.map(({ name }) => name), `sandbox ${ownerName(spec?.task) ?? spec?.annotations?.name}.${slot}`];
}

function tiedSlots(
  services: readonly SpecifiedService[],
  pinOf: (name: string) => VolumePin | undefined,
): JoinedSlot[] {
  const slots = services.flatMap(slotsOf);
  const pinning = slots.flatMap(({ service, uses }) =>
    uses.filter((use) => volumeBinding(use, service.spec) === "pinned"),
  );
  const pinned = new Set(pinning.map(({ name }) => name));
  const ties = (use: VolumeUse, { spec }: SpecifiedService): boolean => {
    const pin = pinOf(use.name);
    const binding = isRemoteOrPerNode(pin) ? "free" : volumeBinding(use, spec);
    if (binding !== "shared") return binding === "pinned";
    return (pinned.has(use.name) || !!pin?.nodeId) && !pin?.spreadServices.includes(spec?.annotations?.name ?? "");
  };
  return slots
    .map((slot) => ({ ...slot, uses: slot.uses.filter((use) => ties(use, slot.service)) }))
    .filter(({ uses }) => uses.length > 0);
}

function slotsOf(service: SpecifiedService): readonly JoinedSlot[] {
  const { id, spec } = service;
  const usesIn = (slot: number) => volumeUses(slotUser(id, spec, slot));
  const first = usesIn(1);
  if (first.length === 0) return [];
  const length = first.some(({ isPerSlot }) => isPerSlot) ? Math.min(tasksAtOnce(spec) || 1, MAX_SLOTS) : 1;
  const own = length > 1 ? spec?.annotations?.name : undefined;
  const memberOf = spec?.mode?.$case === "replicated" ? (groupOf(spec) ?? own) : undefined;
  return Array.from({ length }, (_, at) => ({ service, slot: at + 1, uses: usesIn(at + 1), memberOf }));
}
