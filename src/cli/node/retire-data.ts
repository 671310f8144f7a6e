/** Lists the data that services and projects have on a node. The module is pure. */

import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { RecordedPath } from "../../api/generated/tswarm/v1/stack_records.js";
import type { WrittenDirectory } from "../../api/generated/tswarm/v1/volume_pins.js";
import { tiedNode } from "../../model/nodes/node-ties.js";
import { volumeName } from "../../model/stacks/project-volumes.js";
import { hasEnded } from "../../model/task-states.js";
import { isSideFile } from "../../model/volumes/side-files.js";
import { anonymousData, NO_DATA, unpinnedBinds } from "../../model/volumes/unpinned-data.js";
import {
  cleanPath,
  directoryOf,
  directoryVolumeName,
  isWithin,
  systemPathReason,
} from "../../model/volumes/volume-directories.js";
import { tasksAtOnce } from "../../model/volumes/volume-use.js";
import { mountsOf } from "../../model/workload.js";
import { byName, serviceName } from "../../operations/objects.js";
import type { Pins } from "../../operations/volumes/pins.js";
import { heldBy } from "../../operations/volumes/volume-states.js";

export interface NodeFacts {
  readonly node: Node;
  readonly nodes: readonly Node[];
  readonly services: readonly Service[];
  /** The tasks of the node. */
  readonly tasks: readonly Task[];
  readonly pins: Pins;
  /** What `tsctl up` has recorded for all projects. */
  readonly paths: readonly (RecordedPath & { readonly project: string })[];
}

export interface NodeData {
  /** A volume, a path of the host, or SERVICE:TARGET for an anonymous volume. */
  readonly name: string;
  /** The name of its pin. What has none has no backups either. */
  readonly volume?: string | undefined;
  /** The names of the services that need it. */
  readonly services: readonly string[];
  /** The project that uses it in place. Only its checkout can make it anew. */
  readonly project?: string | undefined;
  /** Whether it is a project's file in a volume, which an empty volume gets again from the last deployment. */
  readonly isSentFile?: boolean;
  /** Whether its services have been free to start elsewhere without it. */
  readonly isLeft?: boolean;
}

export function dataOn(facts: NodeFacts): readonly NodeData[] {
  const pinned = pinnedData(facts);
  return [...pinned, ...unpinnedData(facts, pinned)];
}

/** Lists the directories on a node that services have written to, and have not left. */
export function writtenOn(nodeId: string, { derived }: Pins): readonly WrittenDirectory[] {
  return derived?.directories.filter((one) => one.nodeId === nodeId && !one.isLeft) ?? [];
}

function pinnedData({ node, pins, paths }: NodeFacts): readonly NodeData[] {
  return heldBy(node.id, pins).map(({ name: volume, services }) => {
    const path = paths.find(({ project, name, inPlace }) =>
      inPlace ? directoryVolumeName(inPlace.source) === volume : volumeName(project, name) === volume,
    );
    const origin = path?.inPlace ? { project: path.project } : path?.isFile && { isSentFile: true };
    return { name: directoryOf(volume) ?? volume, volume, services, ...origin };
  });
}

function unpinnedData({ node, services, tasks, pins, paths }: NodeFacts, pinned: readonly NodeData[]): NodeData[] {
  const directories = pins.pins.flatMap(({ name, nodeId }) => (nodeId && directoryOf(name)) || []);
  const isPinned = (path: string): boolean => directories.some((one) => isWithin(path, one) || isSideFile(path, one));
  const found = new Map<string, NodeData>();
  for (const { inPlace, project } of paths) {
    if (inPlace?.nodeId === node.id && !inPlace.isPinned && !isPinned(inPlace.source))
      found.set(inPlace.source, { name: inPlace.source, services: [], project });
  }
  const places = [...found.values()];
  for (const service of services) {
    const user = serviceName(service);
    const isTied = tiedNode(service.spec) === node.id;
    const hasFilesHere = writtenOn(node.id, pins).some((one) => one.serviceId === service.id && one.isTied);
    const waits = isTied || hasFilesHere || pinned.some((one) => one.services.includes(user));
    const own = tasks.filter((task) => task.serviceId === service.id && !hasEnded(task));
    // What a global service keeps on each node is of no use without that node.
    if (!waits && (own.length === 0 || tasksAtOnce(service.spec) === undefined)) continue;
    const written = writtenOn(node.id, pins).flatMap((one) => (one.serviceId === service.id ? one.path : []));
    const binds = [
      ...written,
      ...unpinnedBinds(service.spec).map(({ source }) => source),
      ...(isTied ? readPaths(service) : []),
    ]
      .map(cleanPath)
      .filter((path) => !isPinned(path))
      .map((path) => places.find(({ name }) => isWithin(path, name))?.name ?? path);
    const anonymous = own.flatMap((task) => anonymousData(task, node, service)).map((target) => `${user}:${target}`);
    for (const name of new Set([...binds, ...anonymous])) {
      const before = found.get(name);
      const isLeft = !waits && (before?.isLeft ?? !before);
      found.set(name, { ...before, name, services: [...(before?.services ?? []), user], isLeft });
    }
  }
  return [...found.values()].sort((a, b) => byName(a.name, b.name));
}

/** Lists the paths that a service only reads, and that may be the reason for its tie. */
function readPaths({ spec }: Service): readonly string[] {
  return mountsOf(spec)
    .flatMap(({ type, readonly, source }) => (type === MountType.BIND && readonly ? cleanPath(source) : []))
    .filter((path) => !NO_DATA.test(path) && systemPathReason(path) === undefined);
}
