/**
 * Tells a recovered cluster what this node has, and keeps what its leader holds, also across a restart of the agent.
 */

import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceRow } from "../../api/generated/tswarm/v1/link.js";
import {
  type SurvivingService,
  type SurvivingTask,
  type SurvivorReport,
  SurvivorsService,
  type UsedCopy,
} from "../../api/generated/tswarm/v1/recovery.js";
import { timestampMs } from "../../api/time.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { bareAddress } from "../../model/network/address.js";
import { SERVICE_DIGEST_LABEL } from "../../model/service-digest.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { isWanted } from "../../model/task-states.js";
import { taskValues } from "../../model/task-values.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import { replaceFile } from "../../security/at-rest/replace-file.js";
import { type CallHandler, unaryHandler } from "../calls/call-handler.js";
import { readStateFile } from "../state-file.js";

export const KEPT_FILE = "kept-services.json";

/** What keeps the things of some services as they are, whatever the managers send. */
export interface Keeper {
  keep(serviceIds: ReadonlySet<string>): void;
}

/** A volume, and the last time at which a move or a restore has brought it, or a task has got it. */
export type Arrival = Pick<UsedCopy, "volume" | "sinceMs">;

export interface SurvivorOptions {
  /** Without it, what is kept is forgotten when the agent restarts. */
  readonly stateDir?: string;
  readonly tasks: () => readonly Task[];
  readonly serviceRows: () => Iterable<ServiceRow>;
  readonly arrivals: () => Promise<readonly Arrival[]>;
  readonly keepers: () => readonly Keeper[];
}

export class Survivor {
  readonly handlers: readonly CallHandler[];
  readonly #options: SurvivorOptions;

  constructor(options: SurvivorOptions) {
    this.#options = options;
    this.handlers = [
      unaryHandler(SurvivorsService.describe, () => this.#describe()),
      unaryHandler(SurvivorsService.keep, async ({ serviceIds }) => {
        await this.#save(serviceIds);
        this.#keep(serviceIds);
        return {};
      }),
    ];
  }

  /** Continues with what the last agent has kept. It must be called before a manager is heard. */
  start(): void {
    const path = this.#path;
    const serviceIds = path && readStateFile(path, (bytes) => JSON.parse(bytes.toString()) as readonly string[]);
    if (serviceIds) this.#keep(serviceIds);
  }

  get #path(): string | undefined {
    const { stateDir } = this.#options;
    return stateDir && join(stateDir, KEPT_FILE);
  }

  async #save(serviceIds: readonly string[]): Promise<void> {
    const path = this.#path;
    if (!path) return;
    if (serviceIds.length > 0) await replaceFile(path, JSON.stringify(serviceIds));
    else await rm(path, { force: true });
  }

  #keep(serviceIds: readonly string[]): void {
    const kept = new Set(serviceIds);
    for (const keeper of this.#options.keepers()) keeper.keep(kept);
  }

  async #describe(): Promise<SurvivorReport> {
    const { tasks, serviceRows, arrivals } = this.#options;
    return {
      arrivals: (await arrivals()).map((one) => ({ ...one, nodeId: "", isInUse: false })),
      tasks: tasks().flatMap((task) => (task.serviceId === "" ? [] : survivingTask(task))),
      services: [...Map.groupBy([...serviceRows()], ({ serviceId }) => serviceId)].map(([id, rows]) =>
        survivingService(id, rows),
      ),
    };
  }
}

function survivingTask(task: Task): SurvivingTask {
  const { name = "", labels = {} } = task.serviceAnnotations ?? {};
  return {
    id: task.id,
    serviceId: task.serviceId,
    serviceName: name,
    stack: labels[STACK_LABEL] ?? "",
    isOfProject: hasComposeMeaning(labels),
    slot: task.slot,
    specVersion: task.specVersion?.index ?? 0,
    version: task.meta?.version?.index ?? 0,
    createdMs: Math.floor(timestampMs(task.meta?.createdAt)),
    isWanted: isWanted(task),
    serviceDigest: labels[SERVICE_DIGEST_LABEL] ?? "",
    values: isWanted(task) ? [...taskValues(task.spec)] : [],
    volumes: volumeUses(task).map((use) => use.name),
    addresses: task.networks.flatMap(({ network, addresses }) =>
      addresses.map((address) => ({ networkId: network?.id ?? "", address: bareAddress(address) })),
    ),
  };
}

function survivingService(id: string, rows: readonly ServiceRow[]): SurvivingService {
  const addresses = rows.flatMap(({ networkId, virtualAddress, virtualAddress6 }) =>
    [virtualAddress, virtualAddress6].filter(Boolean).map((address) => ({ networkId, address })),
  );
  return { id, addresses };
}
