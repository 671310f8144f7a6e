/** The parts that copy the data of volumes for the leader: moves, restores and backups. */
import { thawRecorded } from "../../../agent/backups/cgroup-freezer.js";
import { ResticSteps } from "../../../agent/backups/restic-steps.js";
import { RestoreSteps } from "../../../agent/backups/restore-steps.js";
import { isUnitProcess } from "../../../agent/daemon-unit.js";
import { TaskFreezes } from "../../../agent/task-freezes.js";
import { nodeIngress } from "../../../agent/volumes/transfer/node-ingress.js";
import type { PeerNetwork } from "../../../agent/volumes/transfer/peer-connections.js";
import type { TransferNode } from "../../../agent/volumes/transfer/transfer-context.js";
import { VolumeTransfers } from "../../../agent/volumes/transfer/volume-transfers.js";
import { templateNodeOf } from "../agent-description.js";
import { isolatedTasks } from "../isolated-tasks.js";
import type { Part, PartContext } from "../part.js";
import { executorsOf } from "./runtimes.js";
import { assignedTasks } from "./tasks.js";

type Steps = Required<Pick<Part, "handlers" | "start" | "stop">>;

export function transfers(context: PartContext): Part {
  return transferring(context, (node) => new VolumeTransfers(node));
}

export function restores(context: PartContext): Part {
  const { options, parts } = context;
  const isolated = isolatedTasks(parts.worker, parts.network, executorsOf(parts), options.log);
  return transferring(context, (node) => new RestoreSteps(node, isolated));
}

export function freezes({ options: { runDir } }: PartContext): Part<TaskFreezes> {
  const offers = new TaskFreezes();
  return { offers, start: () => offers.noteThawed(thawRecorded(runDir)) };
}

export function backups(context: PartContext): Part {
  const { options, parts } = context;
  const { nodeId, settings, clusterId, writeState } = options;
  return partOf(
    new ResticSteps({
      ...stepNode(context),
      nodeName: templateNodeOf(nodeId, settings.hostname).hostname,
      controller: assignedTasks(parts).controller,
      freezes: parts.freezes,
      clusterId,
      writeState,
      collectImages: (folder, warn, signal) => parts.clusterImages.collect(folder, warn, signal),
    }),
  );
}

function transferring(context: PartContext, stepsOf: (node: TransferNode) => Steps): Part {
  const { options, parts } = context;
  const { address: hostAddress, boundAddress } = options.underlay;
  let ingress: PeerNetwork["ingress"];
  const steps = stepsOf({
    ...stepNode(context),
    identity: options.identity,
    network: () => ({ hostAddress, boundAddress, ingress, publishedPorts: parts.ports.published }),
    fetchImages: async (task, signal) => parts.containers?.fetchImages(task, signal),
  });
  return {
    ...partOf(steps),
    onNode: (node) => {
      ingress = nodeIngress(node);
    },
  };
}

function stepNode({ options, parts }: PartContext): Omit<TransferNode, "identity" | "network" | "fetchImages"> {
  const { nodeId, runDir, log } = options;
  const { stateDir, containers } = options.settings;
  const { noHostAccess = false } = containers;
  const { tasks } = assignedTasks(parts);
  const completeDatabases = async (path: string) => parts.containers?.databases.complete(path);
  return {
    nodeId,
    stateDir,
    runDir,
    volumes: parts.volumes,
    completeDatabases,
    log,
    noHostAccess,
    tasks,
    isUnit: isUnitProcess(),
  };
}

function partOf(steps: Steps): Part {
  return { handlers: steps.handlers, start: () => steps.start(), stop: () => steps.stop() };
}
