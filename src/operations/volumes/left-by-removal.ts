/** Finds the volumes with files that no service names once some services are removed. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { mayHaveVolumes, slotUser, tasksAtOnce, type VolumeUse, volumeUses } from "../../model/volumes/volume-use.js";
import type { Connection } from "../connection.js";
import { unlessFailed } from "../failure.js";
import { listNodes } from "../objects.js";
import { type FilledCopies, findFilledCopies, nodesText } from "./filled-copies.js";
import { listPins, type Pins } from "./pins.js";

/** A node that is up answers in milliseconds, and no command should wait long for one that does not. */
const TIMEOUT_MS = 4000;

export interface ObservedVolumes extends FilledCopies {
  readonly pins: Pins;
}

export interface LeftVolume {
  readonly name: string;
  readonly service: Service;
  /** "node a". */
  readonly where: string;
}

/** @returns undefined when the cluster cannot tell, which stops no command */
export function observeVolumes(connection: Connection): Promise<ObservedVolumes | undefined> {
  const observe = async (): Promise<ObservedVolumes> => {
    const [nodes, pins] = await Promise.all([listNodes(connection), listPins(connection)]);
    return { ...(await findFilledCopies(connection, nodes, pins.pins, TIMEOUT_MS)), pins };
  };
  return unlessFailed(observe());
}

/** A volume on a node that does not answer counts if a task has run on it. */
export function leftByRemoval(removed: readonly Service[], facts: ObservedVolumes): readonly LeftVolume[] {
  const { pins, uses } = facts.pins;
  const byId = new Map(removed.map((service) => [service.id, service]));
  const kept = new Set(uses.flatMap(({ serviceId, volume }) => (byId.has(serviceId) ? [] : volume)));
  const left = new Map(
    uses.flatMap(({ serviceId, volume }) => (kept.has(volume) ? [] : [[volume, byId.get(serviceId)!]])),
  );
  const unseen = pins.filter(({ hasData, nodeId }) => hasData && facts.unsureNodeIds.includes(nodeId));
  return [...left].flatMap(([name, service]) => {
    const copies = [...facts.copies, ...unseen.map((pin) => ({ ...pin, node: pin.nodeName }))];
    const nodes = new Map(copies.filter((copy) => copy.name === name).map((copy) => [copy.nodeId, copy]));
    return nodes.size > 0 ? { name, service, where: nodesText([...nodes.values()]) } : [];
  });
}

export function stayingText({ name, where }: Pick<LeftVolume, "name" | "where">): string {
  return `volume ${name} stays on ${where} with its files`;
}

/** Returns a line for each volume that the removal of services leaves. @param written the services that may get them */
export async function removalNotes(
  connection: Connection,
  removed: readonly Service[],
  written: readonly (ServiceSpec | undefined)[] = [],
): Promise<readonly string[]> {
  if (!removed.some(({ spec }) => mayHaveVolumes(spec))) return [];
  const kept = new Set(written.flatMap(replicaVolumes).map(({ name }) => name));
  const facts = await observeVolumes(connection);
  return (facts ? leftByRemoval(removed, facts) : []).filter(({ name }) => !kept.has(name)).map(stayingText);
}

/** Lists the volumes of all replicas. */
export function replicaVolumes(spec: ServiceSpec | undefined): readonly VolumeUse[] {
  const first = volumeUses(slotUser("", spec, 1));
  const length = first.some(({ isPerSlot }) => isPerSlot) ? tasksAtOnce(spec) || 1 : 1;
  return Array.from({ length }, (_, at) => volumeUses(slotUser("", spec, at + 1))).flat();
}
