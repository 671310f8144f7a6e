/** Reads what the cluster and its nodes have of the paths that a project mounts. */
import { posix } from "node:path";
import type { Config, Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { askEachNode } from "../../client/ask-each-node.js";
import type { Connection } from "../../client/connection.js";
import { listNodes, listServices, nodeName } from "../../client/objects.js";
import { listPins } from "../../client/volumes/pins.js";
import { hasComposeMeaning } from "../../model/compose-meaning.js";
import { deniesHostAccess } from "../../model/host-access.js";
import { mountAt } from "../../model/project-files.js";
import { cleanPath, directoryVolumeName } from "../../model/volume-directories.js";
import { nameOf } from "../deploy/live-stack.js";
import { STACK_LABEL, type Stack } from "../stack.js";
import type { Facts, FolderOnNode, Origin, PathState } from "./facts.js";
import { dataBinds } from "./host-paths.js";
import { findMemory, memoryIn } from "./memory.js";
import { mountsOf, type Use } from "./uses.js";

const ASK_TIMEOUT_MS = 5000;

export interface Whereabouts {
  /** Where Compose runs the project. */
  readonly inPlace?: FolderOnNode | undefined;
  /** The node on which the client runs. */
  readonly ownNodeId?: string | undefined;
}

export async function observeCluster(
  connection: Connection,
  stack: Stack,
  uses: readonly Use[],
  where: Whereabouts,
): Promise<{ readonly facts: Facts; readonly config: Config | undefined }> {
  const [config, nodes, services, { pins, uses: mounted }] = await Promise.all([
    findMemory(connection, stack.name),
    listNodes(connection),
    listServices(connection, { labels: { [STACK_LABEL]: stack.name } }),
    listPins(connection),
  ]);
  const live = new Map(services.map((one) => [nameOf(one), one.spec!]));
  const origins = new Map<string, Origin>();
  for (const use of uses) {
    const origin = originOf(use, live.get(nameOf(use.service)), where);
    if (origin && !origins.get(use.path)?.isUsed) origins.set(use.path, origin);
  }
  const ofHosts = stack.services.flatMap((one) => dataBinds(stack, one)).map(({ source }) => cleanPath(source));
  const pathsOn = ({ id }: Node): string[] => [
    ...ofHosts,
    ...[...origins.values()].flatMap(({ nodeId = id, source }) => (nodeId === id ? source : [])),
  ];
  const asked = nodes.filter((node) => !deniesHostAccess(node.description) && pathsOn(node).length > 0);
  const replies = await askEachNode(asked, (node) => lookAt(connection, node.id, [...new Set(pathsOn(node))]));
  const facts: Facts = {
    memory: memoryIn(config),
    live,
    origins,
    pins: new Map(pins.map((pin) => [pin.name, pin])),
    mounted: new Set(mounted.map(({ volume }) => volume)),
    nodeNames: new Map(nodes.map((node) => [node.id, nodeName(node)])),
    onNodes: new Map(replies.map((reply) => [reply.location.nodeId, "answer" in reply ? reply.answer : undefined])),
  };
  return { facts, config };
}

function originOf(use: Use, live: ServiceSpec | undefined, { inPlace, ownNodeId }: Whereabouts): Origin | undefined {
  const { service, mount, name, path } = use;
  if (inPlace) {
    const source = inPlace.sourceOf?.(service.name, mount.target) ?? posix.join(inPlace.directory, name);
    return { nodeId: inPlace.nodeId, source: cleanPath(source), isUsed: true };
  }
  const before = hasComposeMeaning(live?.annotations?.labels) ? undefined : mountAt(mountsOf(live), mount.target);
  if (before?.type === MountType.BIND) return { source: cleanPath(before.source), isUsed: true };
  return ownNodeId ? { nodeId: ownNodeId, source: path, isUsed: false } : undefined;
}

async function lookAt(connection: Connection, nodeId: string, paths: string[]): Promise<Map<string, PathState>> {
  const names = paths.map(directoryVolumeName);
  const question = { nodeId, name: names[0]!, directories: { names, keeps: false } };
  const [{ local, missing }, { volumes, directories }] = await Promise.all([
    connection.call(VolumeAccessService.findDirectories, { nodeId, paths }, ASK_TIMEOUT_MS),
    connection.call(VolumeAccessService.list, question, ASK_TIMEOUT_MS),
  ]);
  const stateOf = (path: string, name: string): PathState => {
    const isRefused = directories?.refusals[name] !== undefined;
    if (missing.includes(path)) return isRefused ? "barred" : "missing";
    if (!local.includes(path)) return isRefused ? "file" : "shared";
    if (directories?.vacant.includes(name)) return "empty";
    return volumes.some((one) => one.name === name) ? "data" : "unpinnable";
  };
  return new Map(paths.map((path, at) => [path, stateOf(path, names[at]!)]));
}
