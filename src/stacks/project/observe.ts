/** Reads what the cluster and its nodes have of the paths that a project mounts. */
import { posix } from "node:path";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  type FindDirectoriesResponse,
  VolumeAccessService,
  type VolumeListResponse,
} from "../../api/generated/tswarm/v1/volumes.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { deniesHostAccess } from "../../model/privileges/host-access.js";
import { volumeName } from "../../model/stacks/project-volumes.js";
import { cleanPath, directoryVolumeName } from "../../model/volumes/volume-directories.js";
import type { Connection } from "../../operations/connection.js";
import { askEachNode } from "../../operations/nodes/ask-each-node.js";
import { listNodes, nodeName } from "../../operations/objects.js";
import { findVolumes } from "../../operations/volumes/find-volumes.js";
import type { Stack } from "../../rollout/stack.js";
import type { EarlierDeployment } from "./earlier-mounts.js";
import type { FolderOnNode, PathFacts, PathOrigin, PathState, PlaceProblem } from "./facts.js";
import { dataBinds } from "./host-paths.js";
import { nodeOfPlace, placeProblem } from "./in-place-problems.js";
import type { PathUse } from "./path-uses.js";

const ASK_TIMEOUT_MS = 5000;

export interface ProjectLocation {
  /** Where Compose runs the project. */
  readonly inPlace?: FolderOnNode | undefined;
  /** The node on which the client runs. */
  readonly ownNodeId?: string | undefined;
}

export async function observeCluster(
  connection: Connection,
  stack: Stack,
  uses: readonly PathUse[],
  where: ProjectLocation,
  { recorded, live, pins, mounted }: EarlierDeployment & Pick<PathFacts, "mounted">,
): Promise<PathFacts> {
  const nodes = await listNodes(connection);
  const origins = new Map<string, PathOrigin>();
  for (const use of uses) {
    const origin = originOf(use, where);
    if (origin && !origins.has(use.path)) origins.set(use.path, origin);
  }
  const ofHosts = stack.services.flatMap((one) => dataBinds(stack, one)).map(({ source }) => cleanPath(source));
  // A file that has no pin yet gets one as soon as its node and the managers can.
  const places = recorded.paths.flatMap(({ inPlace, isFile }) =>
    inPlace && (live.size === 0 || (isFile && !pins.get(directoryVolumeName(inPlace.source))?.nodeId)) ? inPlace : [],
  );
  const pathsOn = ({ id }: Node): string[] => [
    ...ofHosts,
    ...places.flatMap((place) => (nodeOfPlace(place, pins) === id ? place.source : [])),
    ...[...origins.values()].flatMap(({ nodeId, source }) => (nodeId === id ? source : [])),
  ];
  const asked = nodes.filter((node) => !deniesHostAccess(node.description) && pathsOn(node).length > 0);
  const replies = await askEachNode(asked, (node) => lookAt(connection, node.id, [...new Set(pathsOn(node))]));
  const answers = new Map(replies.map((one) => [one.location.nodeId, "answer" in one ? one.answer : undefined]));
  const pinsFiles = !nodes.some((one) => one.role === NodeRole.MANAGER && isDockerNode(one.description));
  const known: PathFacts = {
    recorded,
    live,
    origins,
    pins,
    mounted,
    nodeNames: new Map(nodes.map((node) => [node.id, nodeName(node)])),
    pinnableFiles: new Map([...answers].map(([id, answer]) => [id, new Set(pinsFiles ? answer?.files : [])])),
    onNodes: new Map([...answers].map(([id, answer]) => [id, answer?.states])),
  };
  return { ...known, unused: await checkUnusedVolumes(connection, stack.name, uses, nodes, known) };
}

/** Checks the recorded paths. It asks the nodes, since `docker volume prune` deletes a volume and leaves its pin. */
async function checkUnusedVolumes(
  connection: Connection,
  stack: string,
  uses: readonly PathUse[],
  nodes: readonly Node[],
  known: PathFacts,
): Promise<NonNullable<PathFacts["unused"]>> {
  const { recorded, mounted, nodeNames, origins, pins } = known;
  const unused = new Map<string, "present" | "gone" | PlaceProblem>();
  for (const { name, inPlace } of recorded.paths) {
    const origin = origins.get(uses.find((use) => use.name === name)?.path ?? "");
    const problem = inPlace && placeProblem(inPlace, origin, known);
    if (problem) unused.set(directoryVolumeName(inPlace.source), problem);
  }
  const paths = recorded.paths.filter(({ name, inPlace }) => !inPlace && !mounted.has(volumeName(stack, name)));
  if (paths.length === 0) return unused;
  const { volumes, silentNodeIds } = await findVolumes(connection, nodes);
  for (const { name, isUnused } of paths) {
    const volume = volumeName(stack, name);
    const pin = pins.get(volume);
    // A volume whose node does not answer is not gone: its tasks wait for that node.
    const isAwaited = pin && (silentNodeIds.has(pin.nodeId) || !nodeNames.has(pin.nodeId));
    if (volumes.some((one) => one.name === volume)) unused.set(volume, "present");
    else if (pin ? pin.hasData && !isAwaited : !isUnused) unused.set(volume, "gone");
  }
  return unused;
}

function originOf(
  { service, mount, name, path }: PathUse,
  { inPlace, ownNodeId }: ProjectLocation,
): PathOrigin | undefined {
  if (inPlace) {
    const source = inPlace.sourceOf?.(service.name, mount.target) ?? posix.join(inPlace.directory, name);
    return { nodeId: inPlace.nodeId, source: cleanPath(source), isUsed: true };
  }
  return ownNodeId ? { nodeId: ownNodeId, source: path, isUsed: false } : undefined;
}

interface NodeAnswer {
  readonly states: ReadonlyMap<string, PathState>;
  /** The paths of the single files that the node can pin. */
  readonly files: readonly string[];
}

async function lookAt(connection: Connection, nodeId: string, paths: string[]): Promise<NodeAnswer> {
  const names = paths.map(directoryVolumeName);
  const question = { nodeId, name: names[0]!, directories: { names, keeps: false } };
  const [onDisks, listed] = await Promise.all([
    connection.call(VolumeAccessService.findDirectories, { nodeId, paths }, ASK_TIMEOUT_MS),
    connection.call(VolumeAccessService.list, question, ASK_TIMEOUT_MS),
  ]);
  return {
    states: new Map(paths.map((path) => [path, pathState(path, onDisks, listed)])),
    files: paths.filter((path) => listed.directories?.files.includes(directoryVolumeName(path))),
  };
}

/** Joins two answers of a node. Only the second one has looked into shares and into memory. */
export function pathState(
  path: string,
  { local, missing }: FindDirectoriesResponse,
  { volumes, directories, problem }: VolumeListResponse,
): PathState {
  const name = directoryVolumeName(path);
  const isRefused = directories?.refusals[name] !== undefined;
  const isEmpty = directories?.vacant.includes(name);
  const hasData = volumes.some((one) => one.name === name);
  if (missing.includes(path)) return isRefused ? "barred" : "missing";
  if (local.includes(path)) {
    if (isEmpty) return "empty";
    return hasData ? "data" : "unpinnable";
  }
  if (isRefused) return "file";
  // A share that was not searched may have data.
  return hasData || isEmpty || problem || !directories ? "shared" : "missing-shared";
}
