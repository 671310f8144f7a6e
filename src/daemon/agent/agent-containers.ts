/** Assembles the parts of an agent that need a Docker Engine. */
import { attachmentCalls } from "../../agent/attachments/attachment-calls.js";
import { ContainerAttachments } from "../../agent/attachments/container-attachments.js";
import { ContainerRecords } from "../../agent/attachments/container-records.js";
import { systemClock } from "../../agent/clock.js";
import { announceAgent, attachedFolder } from "../../agent/engine/oci-runtime.js";
import type { ClusterImages } from "../../agent/images/cluster-images.js";
import { namedImagesCall } from "../../agent/images/image-calls.js";
import { DEFAULT_IMAGE_THRESHOLDS } from "../../agent/images/thresholds.js";
import type { Ipv6Clients } from "../../agent/ipv6-clients/ipv6-clients.js";
import type { AgentNetwork } from "../../agent/network/agent-network.js";
import { DockerExecutor } from "../../agent/runtime/docker/docker-executor.js";
import type { Managers } from "../../agent/session/managers.js";
import type { NodeVolumes } from "../../agent/volumes/node-volumes.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ownAddress } from "../addresses/host-addresses.js";
import type { PortsInUse } from "../addresses/ports-in-use.js";
import type { AgentOptions } from "./agent-options.js";

/** The other parts of the agent. */
interface AgentParts {
  readonly volumes: NodeVolumes;
  readonly clusterImages: ClusterImages;
  readonly network: AgentNetwork;
  readonly ports: PortsInUse;
  readonly ipv6Clients: Ipv6Clients;
  readonly tasks: () => readonly Task[];
  readonly connect: Managers["ofSession"];
}

export interface AgentContainers {
  readonly executor: DockerExecutor;
  readonly attachments: ContainerAttachments;
}

/** @returns undefined for a node without an engine */
export function agentContainers(options: AgentOptions, parts: AgentParts): AgentContainers | undefined {
  const { nodeId, runDir, settings, underlay, log } = options;
  const { stateDir } = settings;
  const { engineSocket: socketPath, allowed, apiSockets, imageThresholds } = settings.containers;
  if (socketPath === undefined) return undefined;
  const { volumes, clusterImages, network, ports, ipv6Clients, tasks, connect } = parts;
  const thresholds = imageThresholds ?? DEFAULT_IMAGE_THRESHOLDS;
  const executor = new DockerExecutor({
    nodeId,
    stateDir,
    runDir,
    socketPath,
    apiSockets,
    allowed,
    volumes,
    clusterImages,
    log,
    needsProof: true,
    onRemoved: (id) => attachments.removed(id),
    imageCleanUp: { thresholds, tasks, listNamed: namedImagesCall(connect) },
  });
  announceAgent(stateDir);
  const attachments: ContainerAttachments = new ContainerAttachments({
    runDir,
    network,
    tasks,
    log,
    records: new ContainerRecords(attachedFolder(stateDir)),
    containers: executor.containers,
    calls: attachmentCalls(connect),
    takenPorts: () => ports.taken,
    closePorts: () => ipv6Clients.update(),
    nodeAddress: ownAddress(underlay),
    clock: systemClock,
    random: Math.random,
  });
  return { executor, attachments };
}
