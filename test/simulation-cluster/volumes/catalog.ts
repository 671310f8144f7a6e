/** The services that simulated users run. A name always means the same volumes and guarantees, so both can be read from a task after its service is gone. */
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec, type TaskSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  RestartPolicy_RestartCondition as Condition,
  UpdateConfig_FailureAction as FailureAction,
  Mount_Type as MountType,
  UpdateConfig_UpdateOrder as Order,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { PROGRESS_DEADLINE_LABEL } from "../../../src/model/updates/progress-deadline.js";
import { AT_MOST_ONE_LABEL } from "../../../src/model/volumes/volume-use.js";
import type { SeededRandom } from "../../simulation/random.js";
import { GOOD } from "../people.js";

interface ServiceKind {
  readonly writes: readonly string[];
  readonly reads?: readonly string[];
  /** Default: 1. */
  readonly maxReplicas?: number;
  readonly isGlobal?: boolean;
  readonly isJob?: boolean;
  readonly startsFirst?: boolean;
  readonly atMostOne?: boolean;
  /** A database server has two names, between which users rename it. */
  readonly otherName?: string;
}

const SLOT = "{{.Task.Slot}}";
/** Several replicas may name this volume, each node then has a copy of its own, and nothing is promised about its data. */
export const SPREAD_VOLUME = "spread-data";

/** Only services whose names begin with "first" may have two tasks in a slot; see startsFirst in ledger.ts. */
export const CATALOG: Readonly<Record<string, ServiceKind>> = {
  db: { writes: ["db-data"], maxReplicas: 2, otherName: "postgres" },
  postgres: { writes: ["db-data"], maxReplicas: 2, startsFirst: true, otherName: "db" },
  eager: { writes: ["eager-data"], startsFirst: true },
  journal: { writes: ["journal-data", "journal-log"] },
  shards: { writes: [`shard-${SLOT}`], maxReplicas: 3 },
  indexer: { writes: ["index"], reads: ["db-data"] },
  reporter: { writes: [], reads: ["db-data", "journal-data"] },
  migration: { writes: ["db-data"], isJob: true },
  singleton: { writes: [], maxReplicas: 2, startsFirst: true, atMostOne: true },
  collector: { writes: [], isGlobal: true, atMostOne: true },
  "first-web": { writes: ["uploads"], startsFirst: true, atMostOne: false },
  spreading: { writes: [SPREAD_VOLUME], maxReplicas: 3 },
};

export interface Mounted {
  readonly name: string;
  readonly isWritable: boolean;
}

export function serviceOf(task: Task): string {
  return task.serviceAnnotations?.name ?? "";
}

/** Lists a task's volumes, without help from the code under test. */
export function mountsOf(task: Task): readonly Mounted[] {
  const { writes, reads = [] } = CATALOG[serviceOf(task)]!;
  return [...writes, ...reads].map((source) => ({
    name: source.replace(SLOT, String(task.slot)),
    isWritable: writes.includes(source),
  }));
}

/** Names the things that no other task may have while this one runs. */
export function exclusiveClaims(task: Task): readonly string[] {
  const service = serviceOf(task);
  const { atMostOne, otherName } = CATALOG[service]!;
  if (atMostOne !== undefined) return atMostOne ? [`slot ${service}.${task.slot || task.nodeId}`] : [];
  const written = mountsOf(task).filter(({ name, isWritable }) => isWritable && name !== SPREAD_VOLUME);
  return written.map(({ name }) => (otherName ? `volume ${name}` : `volume ${name} of ${service}`));
}

export function newServiceSpec(name: string, random: SeededRandom): ServiceSpec {
  const { writes, reads = [], maxReplicas = 1, isGlobal, isJob, startsFirst, atMostOne, otherName } = CATALOG[name]!;
  const mounts = [...writes, ...reads].map((source, at) => ({
    type: MountType.VOLUME,
    source,
    target: `/data${at}`,
    readonly: !writes.includes(source),
  }));
  const args = otherName ? ["postgres", "-D", "/data0"] : [];
  const config = (...actions: readonly FailureAction[]) => ({
    parallelism: random.pick([0, 1]),
    failureAction: random.pick([FailureAction.PAUSE, FailureAction.CONTINUE, ...actions]),
    monitor: { seconds: random.pick([0, 5]) },
    order: startsFirst ? Order.START_FIRST : Order.STOP_FIRST,
  });
  const labels = {
    [PROGRESS_DEADLINE_LABEL]: random.pick(["15s", "1m"]),
    ...(atMostOne !== undefined && { [AT_MOST_ONE_LABEL]: String(atMostOne) }),
  };
  return ServiceSpec.fromPartial({
    annotations: { name, labels },
    task: {
      runtime: { $case: "container", value: { image: `${GOOD}:0`, args, mounts } },
      restart: { condition: Condition.ANY, delay: { seconds: random.pick([1, 5]) } },
      resources: { reservations: { nanoCpus: random.pick([0, 2e8]) } },
    },
    mode: isJob
      ? { $case: "replicatedJob", value: { totalCompletions: 1 + random.int(2), maxConcurrent: 1 } }
      : isGlobal
        ? { $case: "global", value: {} }
        : { $case: "replicated", value: { replicas: otherName ? 1 : 1 + random.int(maxReplicas) } },
    ...(!isJob && { update: config(FailureAction.ROLLBACK), rollback: config() }),
  });
}

export function imageOf(spec: TaskSpec | undefined): string {
  return spec?.runtime?.$case === "container" ? spec.runtime.value.image : "";
}

export function withImage(spec: ServiceSpec, image: string): ServiceSpec {
  const { runtime } = spec.task!;
  if (runtime?.$case !== "container") return spec;
  return { ...spec, task: { ...spec.task!, runtime: { ...runtime, value: { ...runtime.value, image } } } };
}

export function withReplicas(spec: ServiceSpec, replicas: number): ServiceSpec {
  return spec.mode?.$case === "replicated" ? { ...spec, mode: { $case: "replicated", value: { replicas } } } : spec;
}
