/** Records the releases of stacks, and forgets what no release needs any more. */
import { isDeepStrictEqual } from "node:util";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Author } from "../../api/generated/tswarm/v1/history.js";
import {
  type BeginReleaseRequest,
  type FinishReleaseRequest,
  Release,
  type ReleasedService,
  Release_State as State,
} from "../../api/generated/tswarm/v1/releases.js";
import { expiredReleases, isGood, MAX_RELEASE_MESSAGE } from "../../model/releases.js";
import { failedPrecondition, invalidArgument, notFound } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";
import type { Transaction } from "../../store/transaction.js";
import { serviceName } from "../names.js";
import { addExtension, type RecordWriter } from "../resource-records.js";
import { keptServices, RELEASES, releasesOf, removeReleases, servicesOf, stackOf } from "./release-records.js";
import { findRevision, orphanedRevisions, removeRevisions, storePresentRevision } from "./revision-records.js";

/** Enough for a stack of a thousand services. */
const MAX_RELEASE_BYTES = 256 * 1024;
const STACK_NAME = /^[\w-]{1,63}$/;
const COMMIT = /^[0-9a-f]{0,64}$/;
const ENDS: readonly State[] = [State.DEPLOYED, State.DETACHED, State.FAILED, State.INTERRUPTED];

/** @returns the number of the release to finish; 0 for none @throws StatusError */
export function beginRelease(tx: Transaction, request: BeginReleaseRequest, author: Author | undefined): number {
  const { stack, origin } = request;
  if (!STACK_NAME.test(stack)) throw invalidArgument("invalid name of a stack");
  if (!origin || origin.message.length > MAX_RELEASE_MESSAGE || !COMMIT.test(origin.commit))
    throw invalidArgument("invalid message or commit of a release");
  const newest = releasesOf(tx, stack).at(-1);
  if (!request.changesServices) {
    return newest && !isGood(newest) && isDeepStrictEqual(newest.services, presentServices(tx, stack))
      ? newest.number
      : 0;
  }
  // A stack that Docker or an earlier tsctl has deployed can be rolled back from its first release on.
  const found = newest ? [] : presentServices(tx, stack);
  if (found.length > 0) {
    save(tx, Release.fromPartial({ stack, number: 1, time: tx.now, state: State.FOUND, services: found }));
  }
  const number = (newest?.number ?? Math.min(1, found.length)) + 1;
  save(tx, { stack, number, time: tx.now, author, origin, state: State.UNFINISHED, services: [] });
  removeReleases(tx, expiredReleases(releasesOf(tx, stack)));
  return number;
}

/** @throws StatusError */
export function finishRelease(tx: Transaction, { stack, number, state }: FinishReleaseRequest): void {
  if (!ENDS.includes(state)) throw invalidArgument("invalid state of a release");
  const release = releasesOf(tx, stack).find((one) => one.number === number);
  if (!release) throw notFound(`the stack ${stack} has no release ${number}`);
  // A client repeats a call whose answer was lost.
  if (isGood(release)) return;
  const services = presentServices(tx, stack);
  if (services.length > 0) save(tx, { ...release, state, services });
  else removeReleases(tx, releasesOf(tx, stack));
  removeOrphans(tx);
}

function save(tx: RecordWriter, release: Release): void {
  addExtension(tx, RELEASES.kind);
  if (!RELEASES.put(tx, release, MAX_RELEASE_BYTES)) throw failedPrecondition("the stack is too large for a release");
}

function presentServices(tx: RecordWriter, stack: string): readonly ReleasedService[] {
  return servicesOf(tx, stack)
    .map((service) => ({ name: serviceName(service), id: service.id, revision: storePresentRevision(tx, service) }))
    .sort((a, b) => a.name.localeCompare(b.name));
}

/** A service's revisions outlast it while a kept release names it. The releases of a stack end with its last service. */
export function forgetService(tx: RecordWriter, service: Service): void {
  const stack = stackOf(service);
  const releases = stack === undefined ? [] : releasesOf(tx, stack);
  if (releases.length === 0) {
    removeRevisions(tx, service.id);
    return;
  }
  if (servicesOf(tx, stack!).length === 0) removeReleases(tx, releases);
  removeOrphans(tx);
}

function removeOrphans(tx: RecordWriter): void {
  for (const id of orphanedRevisions(tx)) tx.remove("resource", id);
}

/** Returns the ids of the records of stacks that were removed under a leader that knows no releases. */
export function orphanedReleases(read: StoreReader): readonly string[] {
  const stacks = new Set(read.all("service").map(stackOf));
  return read.find("resource", "kind", RELEASES.kind).flatMap((one) => {
    const { stack, state } = RELEASES.of(one);
    // The first deployment of a stack may be under way.
    return stacks.has(stack) || state === State.UNFINISHED ? [] : one.id;
  });
}

/** Returns the specifications of the kept releases of all stacks. */
export function keptSpecs(read: StoreReader): readonly ServiceSpec[] {
  return keptServices(read).flatMap(({ id, revision }) => findRevision(read, id, revision)?.revision.spec ?? []);
}
