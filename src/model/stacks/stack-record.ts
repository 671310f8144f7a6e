/** Works out what deployments and removals make of a stack's record. The module is pure. */
import { isDeepStrictEqual } from "node:util";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { DeployedCheckout } from "../../api/generated/tswarm/v1/checkout.js";
import { type Deployment, Deployment_State as State } from "../../api/generated/tswarm/v1/deployments.js";
import {
  PathsRecord,
  type PlannedRecord,
  type RecordedPath,
  StackRecord,
} from "../../api/generated/tswarm/v1/stack_records.js";
import { PRE_START_OF_LABEL } from "../hooks/pre-start.js";
import { lastingMounts } from "../volumes/image-volumes.js";

export const EMPTY_RECORD: StackRecord = StackRecord.fromPartial({});
export const NO_PATHS: PathsRecord = PathsRecord.fromPartial({});

/** What becomes of the content of a mounted path that git does not track. Each is also the name of a flag. */
export const DECISIONS = ["follow", "copy-once", "start-empty"] as const;
export type PathDecision = (typeof DECISIONS)[number];

export interface VersionedRecord {
  readonly record: StackRecord;
  /** It changes whenever the record does, and is 0 while the stack has none. */
  readonly version: number;
}

export type RecordEdit = (record: StackRecord) => StackRecord;

/** What one stage of a deployment wants to have recorded, and when. */
export interface RecordEdits {
  readonly atBegin?: RecordEdit | undefined;
  readonly afterSuccess?: RecordEdit | undefined;
  readonly afterUndo?: RecordEdit | undefined;
  /** Whether the deployment must not go ahead without them. A limited certificate then cannot make it. */
  readonly isRequired?: boolean;
}

export function planRecord({ record, version }: VersionedRecord, edits: readonly RecordEdits[]): PlannedRecord {
  const edited = (start: StackRecord, moment: "atBegin" | "afterSuccess" | "afterUndo"): StackRecord =>
    edits.reduce((result, one) => one[moment]?.(result) ?? result, start);
  const begun = edited(record, "atBegin");
  const ifOther = (other: StackRecord): StackRecord | undefined => (isSameRecord(other, begun) ? undefined : other);
  return {
    version,
    begun,
    succeeded: ifOther(edited(begun, "afterSuccess")),
    undone: ifOther(edited(begun, "afterUndo")),
    isRequired: edits.some(({ isRequired }) => isRequired),
  };
}

/** Drops all that a limited certificate may not record, which is everything but the commit that it deploys. */
export function limitedToHistory(planned: PlannedRecord, stored: StackRecord): PlannedRecord {
  const limited = (wanted: StackRecord | undefined): StackRecord | undefined => {
    if (!wanted) return undefined;
    const history = wanted.checkout?.history;
    if (!history && !stored.checkout) return stored;
    return { ...stored, checkout: DeployedCheckout.fromPartial({ ...stored.checkout, history }) };
  };
  const { begun, succeeded, undone } = planned;
  return { ...planned, begun: limited(begun), succeeded: limited(succeeded), undone: limited(undone) };
}

/**
 * Returns the record after a deployment that has begun and ended.
 * @param services those of the stack as the deployment has left them
 */
export function recordAtEnd(
  present: StackRecord,
  planned: PlannedRecord | undefined,
  { state, kept }: Pick<Deployment, "state" | "kept">,
  services: readonly Service[],
): StackRecord {
  const record = withDeployedVolumes(present, services);
  if (state === State.SUCCEEDED) return withChanges(record, planned?.begun, planned?.succeeded);
  if (state === State.ROLLED_BACK && !kept) return withChanges(record, planned?.begun, planned?.undone);
  return record;
}

/** Applies the difference between two records, except to the parts that have changed since the first of them. */
function withChanges(present: StackRecord, from: StackRecord | undefined, to: StackRecord | undefined): StackRecord {
  if (!from || !to) return present;
  const [now, before] = [normalised(present), normalised(from)];
  const merged = <Part>(partOf: (record: StackRecord) => Part): Part =>
    isDeepStrictEqual(partOf(now), partOf(before)) ? partOf(to) : partOf(now);
  const names = Object.keys({ ...now.pulls, ...to.pulls });
  const pulls = names.flatMap((name) => {
    const pull = merged((record) => record.pulls[name]);
    return pull ? [[name, pull] as const] : [];
  });
  return {
    ...now,
    paths: merged(({ paths }) => paths),
    checkout: merged(({ checkout }) => checkout),
    pulls: Object.fromEntries(pulls),
  };
}

/** Records the volumes that services have, for the time in which these services do not exist. */
export function withDeployedVolumes(record: StackRecord, services: readonly Service[]): StackRecord {
  const volumes = new Map(Object.entries(record.replicaVolumes));
  for (const { spec } of services) {
    const { name, labels } = spec!.annotations!;
    if (labels[PRE_START_OF_LABEL] !== undefined) continue;
    const mounts = lastingMounts(spec);
    if (mounts.length > 0) volumes.set(name, { mounts });
    else volumes.delete(name);
  }
  return { ...record, replicaVolumes: Object.fromEntries(volumes) };
}

export function withEachPath(record: StackRecord, change: (path: RecordedPath) => RecordedPath): StackRecord {
  const { paths } = record;
  return paths ? { ...record, paths: { ...paths, paths: paths.paths.map(change) } } : record;
}

export function isSameRecord(one: StackRecord, other: StackRecord): boolean {
  return one === other || isDeepStrictEqual(normalised(one), normalised(other));
}

/** Gives a record the form in which it is read, so that an absent field equals an undefined one. */
function normalised(record: StackRecord): StackRecord {
  const paths = record.paths ?? NO_PATHS;
  return StackRecord.decode(StackRecord.encode({ ...record, paths }).finish());
}
