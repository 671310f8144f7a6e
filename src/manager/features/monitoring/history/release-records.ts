/** Stores the releases of stacks, a record for each. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { Release, type ReleasedService } from "../../../../api/generated/tswarm/v1/releases.js";
import { PRE_START_OF_LABEL } from "../../../../model/hooks/pre-start.js";
import { STACK_LABEL } from "../../../../model/labels/stack-labels.js";
import { keptReleases } from "../../../../model/stacks/releases.js";
import type { StoreReader } from "../../../../store/tables.js";
import { Records, type RecordWriter } from "../../../resource-records.js";
import { HISTORY_KINDS } from "./lanes.js";
import { recordCodec } from "./record-codec.js";

export const RELEASES = new Records(`${HISTORY_KINDS}releases`, "tswarm.v1.Release", recordCodec(Release), keyOf);

function keyOf({ stack, number }: Release): string {
  return `${stack}/${number}`;
}

/** Returns the releases of a stack, oldest first. */
export function releasesOf(read: StoreReader, stack: string): readonly Release[] {
  return RELEASES.all(read)
    .filter((release) => release.stack === stack)
    .sort((a, b) => a.number - b.number);
}

export function allKeptReleases(read: StoreReader): readonly Release[] {
  const all = RELEASES.all(read).toSorted((a, b) => a.number - b.number);
  return [...Map.groupBy(all, ({ stack }) => stack).values()].flatMap(keptReleases);
}

export function removeReleases(tx: RecordWriter, releases: readonly Release[]): void {
  for (const release of releases) RELEASES.remove(tx, keyOf(release));
}

/** Returns the revisions that the kept releases of all stacks name. */
export function keptServices(read: StoreReader): readonly ReleasedService[] {
  return allKeptReleases(read).flatMap(({ services }) => services);
}

/** The jobs that run pre-start steps belong to their service, and to no stack. */
export function stackOf({ spec }: Service): string | undefined {
  const labels = spec?.annotations?.labels ?? {};
  return labels[PRE_START_OF_LABEL] === undefined ? labels[STACK_LABEL] : undefined;
}

export function servicesOf(read: StoreReader, stack: string): readonly Service[] {
  return read.all("service").filter((service) => stackOf(service) === stack);
}
