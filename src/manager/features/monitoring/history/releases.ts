/** Records the releases of stacks, and forgets what no release needs any more. */

import { isDeepStrictEqual } from "node:util";
import type { Config, Secret, Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import type { Author } from "../../../../api/generated/tswarm/v1/history.js";
import {
  type BeginReleaseRequest,
  type FinishReleaseRequest,
  Release,
  type ReleasedService,
  Release_State as State,
} from "../../../../api/generated/tswarm/v1/releases.js";
import { STACK_LABEL, STACK_NAME } from "../../../../model/labels/stack-labels.js";
import { expiredReleases, isGood, MAX_RELEASE_MESSAGE, sinceDown } from "../../../../model/stacks/releases.js";
import { limitUnapplied } from "../../../../model/stacks/unapplied.js";
import { failedPrecondition, invalidArgument, notFound } from "../../../../rpc/status-error.js";
import { StoreError } from "../../../../store/errors.js";
import type { Store } from "../../../../store/store.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { serviceName } from "../../../calls/names.js";
import { mayBeginDefault } from "../../../derived-defaults.js";
import { addExtension, type RecordWriter } from "../../../resource-records.js";
import { describeDown } from "./project-down.js";
import { withImageCommit } from "./release-commit.js";
import { releasedAs, withFinished, withSchemaMigrations } from "./release-comparison.js";
import { judgedReleases, unrecordedRelease } from "./release-convergence.js";
import { releasedSpecs } from "./release-needs.js";
import { allKeptReleases, RELEASES, releasesOf, removeReleases, servicesOf, stackOf } from "./release-records.js";
import { specVersionsOf } from "./release-rollback.js";
import { orphanedRevisions, removeRevisions, storePresentRevision } from "./revision-records.js";

/** Enough for a stack of a thousand services. */
const MAX_RELEASE_BYTES = 384 * 1024;
const COMMIT = /^[0-9a-f]{0,64}$/;
const ENDS: readonly State[] = [State.DEPLOYED, State.DETACHED, State.FAILED, State.INTERRUPTED];

/** Runs a transaction that begins or finishes a release. If it is too large, the revisions are stored first. */
export async function withRevisions<T>(store: Store, stack: string, body: (tx: Transaction) => T): Promise<T> {
  try {
    return await store.update(body);
  } catch (error) {
    if (!(error instanceof StoreError && error.code === "too-large")) throw error;
  }
  await store.batch(
    store.view((read) => servicesOf(read, stack)),
    (tx, { id }) => {
      const service = tx.get("service", id);
      if (service) storePresentRevision(tx, service);
    },
  );
  return store.update(body);
}

/** @returns the number of the release to finish; 0 for none @throws StatusError */
export function beginRelease(tx: Transaction, request: BeginReleaseRequest, author: Author | undefined): number {
  const { stack, origin } = request;
  if (!STACK_NAME.test(stack)) throw invalidArgument("invalid name of a stack");
  if (!origin || origin.message.length > MAX_RELEASE_MESSAGE || !COMMIT.test(origin.commit))
    throw invalidArgument("invalid message or commit of a release");
  const newest = releasesOf(tx, stack).at(-1);
  if (newest && Object.keys(newest.removals).length > 0) save(tx, { ...newest, removals: {} });
  if (!request.changesServices) {
    // A rollback skips schema migrations, so it must not mark another failed release as deployed.
    if (origin.restores && origin.restores !== newest?.origin?.restores) return 0;
    return newest && !isGood(newest) && isDeepStrictEqual(newest.services, presentServices(tx, stack))
      ? newest.number
      : 0;
  }
  const number = recordPresent(tx, stack) + 1;
  const limited = { ...origin, unapplied: limitUnapplied(origin.unapplied) };
  save(tx, Release.fromPartial({ stack, number, time: tx.now, author, origin: limited, state: State.UNFINISHED }));
  removeReleases(tx, expiredReleases(releasesOf(tx, stack)));
  return number;
}

/** Makes a release of what the stack runs, whoever has written it. @returns the number of the newest release */
function recordPresent(tx: Transaction, stack: string): number {
  for (const release of releasesOf(tx, stack)) {
    const marked = withFinished(tx, release);
    if (marked !== release) save(tx, marked);
  }
  const releases = judgedReleases(tx, stack);
  const newest = releases.at(-1);
  const last = newest?.number ?? 0;
  if (newest?.doubt) save(tx, newest);
  const found = unrecordedRelease(tx, servicesOf(tx, stack), releases);
  if (!found) return last;
  // Other clients record no `depends_on`, so the order for a rollback comes from the release before.
  const origin = newest?.origin && { dependencies: newest.origin.dependencies };
  const services = presentServices(tx, stack);
  const release = { ...found, stack, number: last + 1, time: tx.now, state: State.FOUND, origin, services };
  save(tx, withSchemaMigrations(tx, Release.fromPartial(release), releases));
  return last + 1;
}

/** @throws StatusError */
export function finishRelease(tx: Transaction, { stack, number, state }: FinishReleaseRequest): void {
  if (!ENDS.includes(state)) throw invalidArgument("invalid state of a release");
  const release = releasesOf(tx, stack).find((one) => one.number === number);
  if (!release) throw notFound(`the stack ${stack} has no release ${number}`);
  // The call must be repeatable, since its answer may have been lost.
  if (isGood(release)) return;
  const services = presentServices(tx, stack);
  const earlier = releasesOf(tx, stack).filter((one) => one.number < number);
  const finished = withSchemaMigrations(tx, { ...release, state, services }, earlier);
  if (services.length > 0) save(tx, { ...finished, origin: withImageCommit(tx, finished, earlier) });
  else removeReleases(tx, sinceDown(releasesOf(tx, stack)));
  removeOrphans(tx);
}

/** Records that a project's default has undone a release, and how that has left the services. */
export function markUndone(tx: Transaction, stack: string, number: number): void {
  const release = releasesOf(tx, stack).find((one) => one.number === number);
  if (release) RELEASES.put(tx, { ...release, undone: { specVersions: specVersionsOf(tx, stack) } }, MAX_RELEASE_BYTES);
}

function save(tx: RecordWriter, release: Release): void {
  addExtension(tx, RELEASES.kind);
  if (!RELEASES.put(tx, release, MAX_RELEASE_BYTES))
    throw failedPrecondition("cannot record a release in the history, because the stack is too large");
}

function presentServices(tx: RecordWriter, stack: string): readonly ReleasedService[] {
  return servicesOf(tx, stack)
    .map((service) => ({ name: serviceName(service), id: service.id, revision: storePresentRevision(tx, service) }))
    .sort((a, b) => a.name.localeCompare(b.name));
}

/** A service's revisions outlast it while a kept release names it. The releases of a stack end with its last service, unless `down` has kept them. */
export function forgetService(tx: Transaction, service: Service): void {
  const stack = stackOf(service);
  const releases = stack === undefined ? [] : releasesOf(tx, stack);
  if (releases.length === 0) {
    removeRevisions(tx, service.id);
    return;
  }
  if (servicesOf(tx, stack!).length === 0) removeReleases(tx, sinceDown(releases));
  else if (!releases.at(-1)!.down) noteRemoval(tx, releases.at(-1)!, serviceName(service));
  removeOrphans(tx);
}

/** Lets the releases of a project outlast its services. @throws StatusError */
export function keepReleases(tx: Transaction, stack: string): void {
  if (!mayBeginDefault(tx) || servicesOf(tx, stack).length === 0) return;
  recordPresent(tx, stack);
  const releases = releasesOf(tx, stack);
  if (releases.length > 0) save(tx, { ...releases.at(-1)!, down: describeDown(tx, releases) });
}

/** Removes the releases that `down` has kept, unless the stack has services again. */
export function forgetReleases(tx: Transaction, stack: string): void {
  const releases = releasesOf(tx, stack);
  if (!releases.some(({ down }) => down) || servicesOf(tx, stack).length > 0) return;
  removeReleases(tx, releases);
  removeOrphans(tx);
}

/** After `down`, the `stack rm` of Docker's client finds only secrets and configs. The releases end with the last of them. */
export function forgetPayload(tx: Transaction, { spec }: Secret | Config): void {
  const stack = spec?.annotations?.labels[STACK_LABEL];
  if (stack === undefined || !releasesOf(tx, stack).some(({ down }) => down)) return;
  const left = [...tx.all("secret"), ...tx.all("config")];
  if (!left.some((one) => one.spec?.annotations?.labels[STACK_LABEL] === stack)) forgetReleases(tx, stack);
}

/** A release under way has no services yet, so what its deployment prunes is not noted. */
function noteRemoval(tx: Transaction, release: Release, name: string): void {
  if (!releasedAs(release, name)) return;
  RELEASES.put(tx, { ...release, removals: { ...release.removals, [name]: tx.now } }, MAX_RELEASE_BYTES);
}

function removeOrphans(tx: RecordWriter): void {
  for (const id of orphanedRevisions(tx)) tx.remove("resource", id);
}

/** Returns the ids of the records of stacks that were removed under a leader that knows no releases. */
export function orphanedReleases(read: StoreReader): readonly string[] {
  const stacks = new Set(read.all("service").map(stackOf));
  return read.find("resource", "kind", RELEASES.kind).flatMap((one) => {
    const { stack, state, number } = RELEASES.of(one);
    // The first deployment of a stack may be under way.
    if (stacks.has(stack) || state === State.UNFINISHED) return [];
    return sinceDown(releasesOf(read, stack)).some((release) => release.number === number) ? one.id : [];
  });
}

/** Returns the specifications of the kept releases of all stacks. */
export function keptSpecs(read: StoreReader): readonly ServiceSpec[] {
  return allKeptReleases(read).flatMap((release) => releasedSpecs(read, release).map(({ spec }) => spec));
}
