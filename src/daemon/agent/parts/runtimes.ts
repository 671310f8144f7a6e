/** The parts that run processes and containers, and keep their images. */
import { attachmentCalls } from "../../../agent/attachments/attachment-calls.js";
import { ContainerAttachments } from "../../../agent/attachments/container-attachments.js";
import { ContainerRecords } from "../../../agent/attachments/container-records.js";
import { EngineDnsReader } from "../../../agent/engine/engine-dns-reader.js";
import { announceAgent, attachedFolder } from "../../../agent/engine/oci-runtime.js";
import { ClusterImages } from "../../../agent/images/cluster-images.js";
import { imageAccess, namedImagesCall } from "../../../agent/images/image-calls.js";
import { DEFAULT_IMAGE_THRESHOLDS } from "../../../agent/images/thresholds.js";
import type { Executor } from "../../../agent/runtime/contract.js";
import { DockerExecutor } from "../../../agent/runtime/docker/docker-executor.js";
import { ProcessExecutor } from "../../../agent/runtime/process/process-executor.js";
import { NO_LOGS, type TaskLogs } from "../../../agent/runtime/task-logs.js";
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { systemClock } from "../../../async/clock.js";
import { runtimeName } from "../../../model/workload.js";
import { ownAddress } from "../../addresses/host-addresses.js";
import type { Offers, Part, PartContext } from "../part.js";
import { loopbackRemedy, runEngineSetup, setupFlags } from "../runtime-registration.js";

export function executorsOf({ processes, containers }: Offers): readonly Executor[] {
  return containers ? [processes, containers] : [processes];
}

export function logsOf(parts: Offers, { spec }: Task): TaskLogs {
  return executorsOf(parts).find(({ runtime }) => runtime === runtimeName(spec))?.logs ?? NO_LOGS;
}

export function processes({ options: { nodeId, runDir, settings, log }, parts }: PartContext): Part<ProcessExecutor> {
  return runtime(new ProcessExecutor({ stateDir: settings.stateDir, runDir, nodeId, volumes: parts.volumes, log }));
}

export function containers({ options, parts }: PartContext): Part<DockerExecutor | undefined> {
  const { nodeId, runDir, settings, log } = options;
  const { engineSocket: socketPath, allowed, apiSockets, imageThresholds } = settings.containers;
  if (socketPath === undefined) return { handlers: imageAccess(undefined) };
  const executor = new DockerExecutor({
    nodeId,
    stateDir: settings.stateDir,
    runDir,
    socketPath,
    apiSockets,
    allowed,
    volumes: parts.volumes,
    clusterImages: parts.clusterImages,
    credentialHelpers: settings.containers.credentialHelpers,
    log,
    needsProof: true,
    registration: () => {
      const flags = setupFlags(settings.stateDir, socketPath, process.env);
      return flags && (() => runEngineSetup(flags, runDir));
    },
    loopbackRemedy: () => loopbackRemedy(settings.stateDir, socketPath, runDir, process.env),
    onRemoved: (id) => parts.attachments?.removed(id),
    onOther: () => parts.serverGuard?.onContainer(),
    imageCleanUp: {
      thresholds: imageThresholds ?? DEFAULT_IMAGE_THRESHOLDS,
      tasks: () => parts.worker.tasks(),
      listNamed: namedImagesCall(() => parts.managers.ofSession()),
    },
  });
  executor.onChange(() => parts.session.describeAnew());
  return { ...runtime(executor), handlers: [...imageAccess(executor.nodeImages), ...executor.lookUps] };
}

function runtime<Runtime extends Executor & { start(): void; stop(): Promise<void> }>(offers: Runtime): Part<Runtime> {
  return {
    offers,
    start: () => {
      offers.start();
      return offers.logs?.start?.();
    },
    stop: () => offers.stop().finally(() => offers.logs?.stop?.()),
  };
}

export function clusterImages({ options: { settings, log }, parts }: PartContext): Part<ClusterImages> {
  const offers = new ClusterImages(settings.stateDir, () => parts.managers.ofSession(true), log);
  return { offers, handlers: offers.handlers };
}

/** Connects the containers of `docker run` to the networks of the cluster. */
export function attachments({ options, parts }: PartContext): Part<ContainerAttachments | undefined> {
  if (!parts.containers) return {};
  const { runDir, settings, underlay, log } = options;
  announceAgent(settings.stateDir);
  const engineDns = new EngineDnsReader(settings.stateDir, log);
  const offers = new ContainerAttachments({
    runDir,
    network: parts.network,
    tasks: () => parts.worker.tasks(),
    log,
    records: new ContainerRecords(attachedFolder(settings.stateDir)),
    containers: parts.containers.containers,
    calls: attachmentCalls(() => parts.managers.ofSession()),
    takenPorts: () => parts.ports.taken,
    closePorts: () => parts.ipv6Clients.update(),
    engineDns: () => engineDns.read(),
    nodeAddress: ownAddress(underlay),
    clock: systemClock,
    random: Math.random,
  });
  return { offers, start: () => offers.start(), stop: () => offers.stop(), onTaskStatus: () => offers.tasksChanged() };
}
