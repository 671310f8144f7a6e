/** The calls that find, stop and restore Compose's containers in a takeover. Each can be repeated. */
import { posix } from "node:path";
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ComposeProjectsService } from "../../api/generated/tswarm/v1/compose_projects.js";
import { type DeploymentPlan, DeploymentsService } from "../../api/generated/tswarm/v1/deployments.js";
import { VolumePinsService } from "../../api/generated/tswarm/v1/volume_pins.js";
import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { ENGINE_LABEL } from "../../model/labels/node-labels.js";
import { deniesHostAccess } from "../../model/privileges/host-access.js";
import { ownerName } from "../../model/sidecars.js";
import { isOver } from "../../model/stacks/deployments.js";
import { mountAt } from "../../model/stacks/project-files.js";
import { takeoverTag } from "../../model/stacks/takeover-tag.js";
import { boundDevice, hostPathOf } from "../../model/volumes/volume-directories.js";
import { containerOf, mountsOf } from "../../model/workload.js";
import { type Connection, hasStatus, unlessStatus } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { releasesIfAny } from "../../operations/history/releases.js";
import { askEachNode } from "../../operations/nodes/ask-each-node.js";
import { byName, listNodes } from "../../operations/objects.js";
import { patientConnection } from "../../operations/patient-connection.js";
import { Status } from "../../operations/rpc-status.js";
import { findStack } from "../../rollout/clean-up.js";
import { prepareNewService } from "../../rollout/prepare-new-service.js";
import type { Stack } from "../../rollout/stack.js";
import { type RemovalOptions, removeStack } from "../deploy/remove-stack.js";
import { type FoundProject, pinnedVolumes, type TakeoverPlan } from "./plan.js";
import { readRecord, type StoredRecord } from "./record.js";

/** What a node gets for each container, beyond its grace period. It covers the wait for its health. */
const CONTAINER_MS = 90_000;

/** @param nodeId the only node to ask @returns also why nodes have not answered */
export async function findContainers(
  connection: Connection,
  project: string,
  nodeId?: string,
): Promise<{ readonly found: readonly FoundProject[]; readonly problems: readonly string[] }> {
  const nodes = (await listNodes(connection)).filter(({ id, description }) =>
    nodeId ? id === nodeId : description?.engine?.labels[ENGINE_LABEL] && !deniesHostAccess(description),
  );
  const ask = ({ id }: { readonly id: string }) =>
    connection.call(ComposeProjectsService.find, { nodeId: id, project });
  const replies = (await askEachNode(nodes, ask)).toSorted((a, b) => byName(a.location.node, b.location.node));
  return {
    found: replies.flatMap((reply) => ("answer" in reply ? { ...reply.answer, ...reply.location } : [])),
    problems: replies.flatMap((reply) => ("problem" in reply ? reply.problem : [])),
  };
}

/** Where the files have a volume that binds a path of the project, gives the containers the path that they really have. */
export async function withBoundPaths(connection: Connection, stack: Stack, found: FoundProject): Promise<FoundProject> {
  const bound = stack.services
    .flatMap(({ name, spec }) => mountsOf(spec).map((mount) => ({ service: name, ...mount })))
    .filter((mount) => mount.type === MountType.VOLUME && stack.projectPaths?.has(hostPathOf(mount) ?? ""));
  if (bound.length === 0 || found.containers.length === 0) return found;
  const { volumes } = await connection.call(VolumeAccessService.list, { nodeId: found.nodeId, name: "" });
  const containers = found.containers.map((container) => {
    const own = bound.filter(({ service }) => service === container.service);
    const mounts = container.mounts.map((mount) => {
      const [inFile, volume] = [mountAt(own, mount.target), volumes.find(({ name }) => name === mount.source)];
      const device = inFile && volume && boundDevice(volume.driver, volume.options);
      return device ? { ...mount, source: posix.join(device, inFile.volumeOptions?.subpath ?? "") } : mount;
    });
    return { ...container, mounts };
  });
  return { ...found, containers };
}

/** Makes sure that each service has its image, its data and its place on the node, while the containers still run. */
export async function prepareNode(
  connection: Connection,
  { stack, nodeId, containers, record }: TakeoverPlan,
  deployment: DeploymentPlan,
  signal: AbortSignal,
): Promise<void> {
  const images = stack.services.map(({ spec }) => containerOf(spec.task)?.image);
  const tagged = record.containers.filter((_, at) => images.includes(takeoverTag(containers[at]!)));
  await connection.call(ComposeProjectsService.tagImages, { nodeId, project: stack.name, containers: tagged });
  // Other nodes may have volumes of the same names.
  for (const name of pinnedVolumes(stack.services)) {
    await connection.call(VolumePinsService.pin, { name, nodeId }).catch((error: unknown) => {
      // It is new, or it turns out to be remote. Whatever else is wrong with it keeps its service from being placed.
      if (!hasStatus(error, Status.NOT_FOUND) && !hasStatus(error, Status.FAILED_PRECONDITION)) throw error;
    });
  }
  // A sidecar has no place until its owner has a task.
  for (const service of deployment.services.filter(({ before, spec }) => !before && !ownerName(spec?.task))) {
    await prepareNewService(connection, deployment, { service, oldService: "Compose" }, signal, () => {});
  }
}

export async function stopContainers(
  connection: Connection,
  { stack, containers, record }: TakeoverPlan,
): Promise<void> {
  const limitMs = containers.reduce((sum, { stopSeconds }) => sum + stopSeconds * 1000, CONTAINER_MS);
  await connection.call(ComposeProjectsService.stop, { ...record, project: stack.name }, limitMs);
}

/** Removes the stack, and has the node restore the containers. The node does that only once the tasks have ended. */
export async function undoTakeover(
  given: Connection,
  stack: string,
  { record, config }: StoredRecord,
  options: RemovalOptions,
): Promise<void> {
  const connection = patientConnection(given, options);
  if ((await readRecord(connection, stack))?.config.meta?.version?.index !== config.meta?.version?.index)
    throw new ClientError(
      "this command stops, because another tsctl command has continued the takeover from Docker Compose in the meantime",
    );
  // A deployment outlives the client that has submitted it, and would create further services.
  for (const { deployment } of (
    await unlessStatus(Status.UNIMPLEMENTED, given.call(DeploymentsService.list, { stack }))
  )?.entries ?? []) {
    const request = { id: deployment!.id, stack, cursor: "", hasSeenFailure: true, interrupts: true };
    if (!isOver(deployment!)) await connection.call(DeploymentsService.follow, request);
  }
  // What an earlier `down` has kept is not the takeover's to remove.
  const { releases } = await releasesIfAny(connection, stack);
  const isDown = releases.some(({ down }) => down);
  if ((await findStack(connection, stack)).length > 0)
    await removeStack(connection, stack, { ...options, detach: false, isDown });
  const limitMs = record.containers.length * CONTAINER_MS;
  await connection.call(ComposeProjectsService.restore, { ...record, project: stack }, limitMs);
  await connection.call(ControlService.removeConfig, { configId: config.id });
}
