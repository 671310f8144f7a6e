/** Warns of volumes whose data no service mounts after a deployment, because their service leaves the stack. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { serverVolumes } from "../../model/volumes/database-servers.js";
import { keepsDatabase, replicaOf } from "../../model/volumes/replica-volumes.js";
import { ANONYMOUS_NAME } from "../../model/volumes/unpinned-data.js";
import { isPutAside } from "../../model/volumes/volume-needs.js";
import { mayHaveVolumes, slotUser } from "../../model/volumes/volume-use.js";
import type { Connection } from "../../operations/connection.js";
import { nodesText } from "../../operations/volumes/filled-copies.js";
import {
  leftByRemoval,
  type ObservedVolumes,
  observeVolumes,
  replicaVolumes,
  stayingText,
} from "../../operations/volumes/left-by-removal.js";
import { type LiveObjects, nameOf, stackOf } from "../../rollout/plan/live-stack.js";
import type { ServicePlan, StackPlan } from "../../rollout/plan/plan.js";

export interface LeftData {
  /** About data that a new service probably expects, and does not get. */
  readonly warnings: readonly string[];
  /** About data whose service is removed without a replacement. */
  readonly notes: readonly string[];
}

const NOTHING: LeftData = { warnings: [], notes: [] };

/** Covers services that leave the stack. The leader sees one service at a time, and warns of the volumes it drops. */
export async function leftData(
  connection: Connection,
  plan: StackPlan,
  live: LiveObjects,
  isPruned: boolean,
): Promise<LeftData> {
  const leaving = live.services.filter(({ id }) => plan.orphans.some((one) => one.id === id));
  const isFirst = !live.services.some((service) => stackOf(service) === plan.stack);
  const hasVolumes = isFirst
    ? plan.services.some(({ wanted }) => replicaVolumes(wanted.spec).length > 0)
    : leaving.some(({ spec }) => mayHaveVolumes(spec));
  const facts = hasVolumes && (await observeVolumes(connection));
  if (!facts) return NOTHING;
  const kept = new Set(plan.services.flatMap(({ wanted }) => replicaVolumes(wanted.spec)).map(({ name }) => name));
  if (isFirst) return { warnings: leftByFormerServices(plan, kept, facts), notes: [] };
  const left = leftByRemoval(leaving, facts).filter(({ name }) => !kept.has(name));
  const newServices = left.map(({ name, service }) => newServiceOf(service, name, plan.services));
  return {
    warnings: left.flatMap(({ name, service, where }, at) => {
      const newService = newServices[at];
      // The plan of handovers warns of a database that is renamed, also on a bind mount.
      if (!newService || isSameDatabase(service.spec, newService.wanted.spec, name)) return [];
      return `service ${newService.name} does not get the data of ${nameOf(service)}; the data stays in volume ${name} on ${where}; if you are renaming the service, mount the same volume under the new name`;
    }),
    notes: left.filter((_, at) => isPruned && !newServices[at]).map(stayingText),
  };
}

/** Names the volumes that a failed deployment has brought and filled, and that its rollback has taken away again. */
export async function leftByUndo(connection: Connection, { services }: StackPlan): Promise<readonly string[]> {
  const before = new Set(services.flatMap(({ live }) => replicaVolumes(live?.spec)).map(({ name }) => name));
  const added = services.flatMap(({ wanted }) => replicaVolumes(wanted.spec)).filter(({ name }) => !before.has(name));
  const facts = added.length > 0 && (await observeVolumes(connection));
  if (!facts) return [];
  const copies = facts.copies.filter(
    ({ name }) => added.some((use) => use.name === name) && facts.pins.uses.every(({ volume }) => volume !== name),
  );
  return [...Map.groupBy(copies, ({ name }) => name)].map(([name, own]) => {
    const { target } = added.find((use) => use.name === name)!;
    return `the failed deployment had mounted volume ${name} at ${target}, and the rollback removed that mount; the volume and its files are kept on ${nodesText(own)}`;
  });
}

/** Warns when a stack that was removed returns with a new volume, and without one that it has filled. */
function leftByFormerServices(plan: StackPlan, kept: ReadonlySet<string>, facts: ObservedVolumes): readonly string[] {
  if ([...kept].every((name) => facts.names.includes(name))) return [];
  const { pins, uses } = facts.pins;
  const services = new Set(plan.services.map(({ name }) => name));
  // The leader warns of these itself, since their service is deployed again.
  const known = pins.filter(({ spreadServices }) => spreadServices.some((name) => services.has(name)));
  const named = new Set([...kept, ...uses.map(({ volume }) => volume), ...known.map(({ name }) => name)]);
  // A replica gets its anonymous volume back, although no specification names it.
  const copies = facts.copies.filter(
    ({ stack, name }) => stack === plan.stack && !named.has(name) && !isPutAside(name) && !ANONYMOUS_NAME.test(name),
  );
  return [...Map.groupBy(copies, ({ name }) => name)].map(
    ([name, own]) => `no service mounts volume ${name} of this stack any more; its data stays on ${nodesText(own)}`,
  );
}

/** Finds a new service that has another volume at the place of this one. */
function newServiceOf({ spec }: Service, volume: string, services: readonly ServicePlan[]): ServicePlan | undefined {
  const target = replicaVolumes(spec).find(({ name }) => name === volume)?.target;
  const takesItsPlace = (next: ServiceSpec): boolean =>
    target === undefined
      ? [spec, next].every((one) => keepsDatabase(replicaOf(one)))
      : replicaVolumes(next).some((use) => use.target === target);
  return services.find(({ live, wanted }) => !live && takesItsPlace(wanted.spec));
}

function isSameDatabase(old: ServiceSpec | undefined, newService: ServiceSpec, volume: string): boolean {
  const database = serverVolumes(slotUser("", old, 1)).find(({ name }) => name === volume)?.database;
  return Boolean(database) && serverVolumes(slotUser("", newService, 1)).some((one) => one.database === database);
}
