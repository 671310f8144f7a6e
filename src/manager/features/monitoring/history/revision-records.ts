/** Stores the revisions of services. Each has a record of its own, so that an update writes one specification and not all of them. */

import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { type Author, StoredRevision } from "../../../../api/generated/tswarm/v1/history.js";
import { CREDENTIALS_FIELD } from "../../../../model/history/spec-changes.js";
import { listBytes, MAX_LIST_BYTES } from "../../../../model/network/allow-list-labels.js";
import type { StoreReader } from "../../../../store/tables.js";
import { specVersionOf } from "../../../orchestrator/new-task.js";
import { PRIVATE_PORTS } from "../../../private-ports.js";
import { addExtension, Records, type RecordWriter } from "../../../resource-records.js";
import { withoutCredentials } from "../../../task-rules/registry-credentials.js";
import { CHANGES, HISTORY_KINDS } from "./lanes.js";
import { recordCodec } from "./record-codec.js";
import { keptServices } from "./release-records.js";
import {
  type KeptRevision,
  leastNeeded,
  MAX_REVISIONS,
  nextRevision,
  type RevisionFacts,
  withUnrecorded,
} from "./revisions.js";

/** Larger revisions are not stored. Specifications are a few kilobytes, and one with a seccomp profile about 20. */
const MAX_REVISION_BYTES = 64 * 1024;

export const REVISIONS = new Records(
  `${HISTORY_KINDS}revisions`,
  "tswarm.v1.StoredRevision",
  recordCodec(StoredRevision),
  keyOf,
);

/** Long allow lists do not count against the limit on a revision, since they have their own. */
function maxBytes(spec: ServiceSpec | undefined): number {
  return MAX_REVISION_BYTES + Math.min(listBytes(spec), MAX_LIST_BYTES);
}

function keyOf({ serviceId, slot }: Pick<StoredRevision, "serviceId" | "slot">): string {
  return `${serviceId}/${slot}`;
}

/** Returns the revisions of a service, oldest first. The last one is its present specification. */
export function revisionsOf(read: StoreReader, service: Service): readonly KeptRevision[] {
  const stored = storedRevisions(read, service.id);
  return withUnrecorded(stored, service, read, stored.length === 0 ? creatorOf(read, service.id) : undefined);
}

/** A service has no record until its first update, which spares every creation a copy of its specification. */
function creatorOf(read: StoreReader, serviceId: string): Author | undefined {
  for (const { events } of CHANGES.pages.all(read)) {
    const creation = events.find(({ id, action }) => id === serviceId && action === "create");
    if (creation) return creation.author;
  }
  return undefined;
}

/** A service's records have the slots from 0 on, without a gap. */
export function storedRevisions(read: StoreReader, serviceId: string): KeptRevision[] {
  const revisions: KeptRevision[] = [];
  for (let slot = 0; ; slot++) {
    const stored = REVISIONS.get(read, keyOf({ serviceId, slot }));
    if (!stored) return revisions.sort((a, b) => a.revision.number - b.revision.number);
    revisions.push({ ...stored, revision: stored.revision! });
  }
}

export function findRevision(read: StoreReader, serviceId: string, number: number): KeptRevision | undefined {
  return storedRevisions(read, serviceId).find(({ revision }) => revision.number === number);
}

/** Gives the present specification a record, which outlasts its service. @returns its number; 0 when it is too large */
export function storePresentRevision(tx: RecordWriter, service: Service): number {
  const revisions = revisionsOf(tx, service);
  const { slot, revision } = revisions.at(-1)!;
  if (slot !== undefined) return revision.number;
  save(tx, service.id, revisions);
  return findRevision(tx, service.id, revision.number) ? revision.number : 0;
}

/** Records the specification that an update has given a service, if it is new. */
export function recordRevision(tx: RecordWriter, before: Service, service: Service, facts: RevisionFacts): void {
  const known = revisionsOf(tx, before);
  const last = known.at(-1)!;
  // Credentials are not part of what rolls back.
  const changes = facts.changes.filter(({ field }) => field !== CREDENTIALS_FIELD);
  if (changes.length > 0) {
    save(tx, service.id, [...known, nextRevision(last, service, { ...facts, changes })]);
    return;
  }
  if (specVersionOf(last) === specVersionOf(service)) return;
  // The same specification was sent again. Its new version is the one by which its pre-start steps are known.
  const revision = { ...last.revision, spec: withoutCredentials(service.spec!) };
  const renewed = { revision, specVersion: service.specVersion };
  if (last.slot === undefined) save(tx, service.id, known.with(-1, renewed));
  else REVISIONS.put(tx, { ...renewed, serviceId: service.id, slot: last.slot }, maxBytes(revision.spec));
}

/** Gives a record to the revisions that have none. */
function save(tx: RecordWriter, serviceId: string, revisions: readonly KeptRevision[]): void {
  addExtension(tx, REVISIONS.kind);
  const released = () => keptServices(tx).flatMap(({ id, revision }) => (id === serviceId ? revision : []));
  let stored = revisions.filter(({ slot }) => slot !== undefined);
  for (const { revision, specVersion } of revisions.slice(stored.length)) {
    const replaced = stored.length >= MAX_REVISIONS ? leastNeeded(stored, released()) : undefined;
    const record = { serviceId, slot: replaced?.slot ?? stored.length, revision, specVersion };
    if (REVISIONS.put(tx, record, maxBytes(revision.spec)))
      stored = [...stored.filter((one) => one !== replaced), record];
  }
}

/** The record of a service's private ports lasts as long as its revisions, since a rollback may create the service again. */
export function removeRevisions(tx: RecordWriter, serviceId: string): void {
  PRIVATE_PORTS.remove(tx, serviceId);
  for (let slot = 0; tx.get("resource", REVISIONS.idOf(keyOf({ serviceId, slot }))); slot++) {
    REVISIONS.remove(tx, keyOf({ serviceId, slot }));
  }
}

/** Returns the ids of the records whose services were removed, and are in no kept release. */
export function orphanedRevisions(read: StoreReader): readonly string[] {
  const ids = [REVISIONS, PRIVATE_PORTS].flatMap(({ kind }) => read.find("resource", "kind", kind)).map(({ id }) => id);
  const released = new Set(keptServices(read).map(({ id }) => id));
  const isNeeded = (serviceId: string) => released.has(serviceId) || read.get("service", serviceId) !== undefined;
  return ids.filter((id) => !isNeeded(id.split("/")[1]!));
}
