/** Assembles the parts of an agent that copy the data of volumes for the leader: moves, restores and backups. */
import { ResticSteps } from "../../agent/backups/restic-steps.js";
import { RestoreSteps } from "../../agent/backups/restore-steps.js";
import type { CallHandler } from "../../agent/calls/call-handler.js";
import { isUnitProcess } from "../../agent/daemon-unit.js";
import type { ClusterImages } from "../../agent/images/cluster-images.js";
import type { NodeVolumes } from "../../agent/volumes/node-volumes.js";
import type { TransferNode } from "../../agent/volumes/transfer/transfer-context.js";
import { VolumeTransfers } from "../../agent/volumes/transfer/volume-transfers.js";
import type { Worker } from "../../agent/worker/worker.js";
import type { AgentOptions } from "./agent-options.js";
import type { isolatedTasks } from "./isolated-tasks.js";

/** The other parts of the agent that the steps use. */
export interface VolumeStepDependencies
  extends Pick<TransferNode, "network" | "fetchImages">,
    Pick<Worker, "tasks" | "controller"> {
  readonly nodeName: string;
  readonly volumes: NodeVolumes;
  readonly clusterImages: ClusterImages;
  readonly isolated: ReturnType<typeof isolatedTasks>;
}

export class AgentVolumeSteps {
  readonly #parts: readonly [VolumeTransfers, RestoreSteps, ResticSteps];

  constructor(options: AgentOptions, dependencies: VolumeStepDependencies) {
    const { nodeId, runDir, identity, clusterId, writeState, log } = options;
    const { stateDir, containers } = options.settings;
    const { noHostAccess = false } = containers;
    const { nodeName, volumes, clusterImages, isolated, network, fetchImages, tasks, controller } = dependencies;
    const node = { nodeId, stateDir, runDir, volumes, log, noHostAccess, tasks, isUnit: isUnitProcess() };
    const transferNode: TransferNode = { ...node, identity, network, fetchImages };
    this.#parts = [
      new VolumeTransfers(transferNode),
      new RestoreSteps(transferNode, isolated),
      new ResticSteps({
        ...node,
        nodeName,
        controller,
        clusterId,
        writeState,
        collectImages: (folder, warn, signal) => clusterImages.collect(folder, warn, signal),
      }),
    ];
  }

  get handlers(): readonly CallHandler[] {
    return this.#parts.flatMap((part) => part.handlers);
  }

  start(): void {
    for (const part of this.#parts) part.start();
  }

  async stop(): Promise<void> {
    for (const part of this.#parts) await part.stop();
  }
}
