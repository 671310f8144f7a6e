/**
 * Records the versions of a service whose pre-start steps have not all passed. No task is created from such a version. Versions are known by
 * their number, which a rollback restores, so a rollback skips the steps unless it returns to a version that never passed them.
 */
import { isDeepStrictEqual } from "node:util";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampOf } from "../../api/time.js";
import { PRE_START_MESSAGE, type PreStartStep, stepsOf } from "../../model/pre-start.js";
import { containerOf } from "../../model/workload.js";
import type { StoreReader } from "../../store/tables.js";
import { specOf } from "../orchestrator/new-task.js";
import { addExtension, type Codec, Records, type RecordWriter } from "../resource-records.js";

/** The steps of one version. */
export interface PendingRun {
  /** The numbers of the specifications that have these steps and tasks. They differ only in such things as the number of replicas. */
  readonly versions: readonly number[];
  /** How many steps have passed. */
  readonly passed: number;
  /** The run of the job that performs the next step, once it was started. */
  readonly started?: { readonly jobId: string; readonly iteration: number };
}

interface PendingRuns {
  readonly serviceId: string;
  readonly runs: readonly PendingRun[];
}

const AS_JSON: Codec<PendingRuns> = {
  encode: (value) => ({ finish: () => Buffer.from(JSON.stringify(value)) }),
  decode: (bytes) => JSON.parse(Buffer.from(bytes).toString()) as PendingRuns,
};

export const PENDING_RUNS = new Records("tswarm.pre-start", "tswarm.v1.PendingRuns", AS_JSON, (one) => one.serviceId);

/** Returns the run that holds back the service's present version, if there is one. */
export function pendingRun(read: StoreReader, service: Service): PendingRun | undefined {
  const run = runsOf(read, service).find(({ versions }) => versions.includes(versionOf(service)));
  return run && stepsOf(service.spec).length > 0 ? run : undefined;
}

/** Replaces the run of the service's present version. @param run undefined when all steps have passed */
export function saveRun(tx: RecordWriter, service: Service, run: PendingRun | undefined): void {
  const others = runsOf(tx, service).filter(({ versions }) => !versions.includes(versionOf(service)));
  save(tx, service, run ? [...others, run] : others);
}

/**
 * Holds back a specification that a client has sent, if it has steps to run. Sending the same one again retries a step that has failed.
 * @param before the service as it was; undefined for a new one
 * @returns the service to store
 */
export function holdForSteps(tx: RecordWriter, service: Service, before: Service | undefined, nowMs: number): Service {
  const steps = stepsOf(service.spec);
  if (steps.length === 0) return service;
  const isSame = before !== undefined && isDeepStrictEqual(subjectOf(before), subjectOf(service));
  const earlier = isSame ? pendingRun(tx, before) : undefined;
  if (isSame && !earlier) return service;
  const run = { passed: 0, ...earlier, versions: [...(earlier?.versions ?? []), versionOf(service)] };
  save(tx, service, [...runsOf(tx, service).filter((one) => one !== earlier), run]);
  const message = `${PRE_START_MESSAGE} ${run.passed + 1} of ${steps.length} is next`;
  const startedAt = timestampOf(nowMs);
  return { ...service, updateStatus: { state: UpdateState.UPDATING, startedAt, completedAt: undefined, message } };
}

/** Returns what the steps run once for: themselves, and the tasks wherever they are placed and however their image is pulled. */
function subjectOf(service: Service): readonly [readonly PreStartStep[], TaskSpec] {
  const task = { ...specOf(service), placement: undefined };
  const container = containerOf(task);
  const runtime: TaskSpec["runtime"] = container
    ? { $case: "container", value: { ...container, pullOptions: undefined } }
    : task.runtime;
  return [stepsOf(service.spec), { ...task, runtime }];
}

/** Stores the runs of the present and the previous specification; the service cannot return to any other. */
function save(tx: RecordWriter, service: Service, runs: readonly PendingRun[]): void {
  const reachable = [versionOf(service), service.previousSpec && (service.previousSpecVersion?.index ?? 0)];
  const kept = runs
    .map((run) => ({ ...run, versions: run.versions.filter((version) => reachable.includes(version)) }))
    .filter(({ versions }) => versions.length > 0);
  if (kept.length === 0) {
    PENDING_RUNS.remove(tx, service.id);
    return;
  }
  addExtension(tx, PENDING_RUNS.kind);
  PENDING_RUNS.put(tx, { serviceId: service.id, runs: kept });
}

function runsOf(read: StoreReader, { id }: Service): readonly PendingRun[] {
  return PENDING_RUNS.get(read, id)?.runs ?? [];
}

function versionOf({ specVersion }: Service): number {
  return specVersion?.index ?? 0;
}
