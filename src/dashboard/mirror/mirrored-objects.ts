/** The objects of a mirror, and how lists and the events of a watch change them. This module does no I/O. */

import { isDeepStrictEqual } from "node:util";
import type { Network, Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { WatchActionKind, type WatchMessage_Event } from "../../api/generated/docker/swarmkit/v1/watch.js";
import type { SourceName } from "../../diagnosis/sources/sources.js";
import type { Answers } from "../../operations/snapshot/cluster-snapshot.js";
import { type ClusterSnapshot, snapshotOf } from "../../operations/snapshot/cluster-snapshot.js";
import type { Leaderless } from "../../operations/snapshot/leaderless.js";

type Versioned = Pick<Task, "id" | "meta">;

export interface ObjectLists {
  readonly nodes: readonly Node[];
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
  readonly networks: readonly Network[];
}

export class MirroredObjects {
  readonly #nodes = new Map<string, Node>();
  readonly #services = new Map<string, Service>();
  readonly #tasks = new Map<string, Task>();
  readonly #networks = new Map<string, Network>();
  readonly #answers: Partial<Record<SourceName, unknown>> = {};
  #leaderless: Leaderless | undefined;

  /** @param complete adds to a node of an event what `listNodes` adds to those of a list */
  constructor(private readonly complete: (node: Node) => Node = (node) => node) {}

  snapshot(): ClusterSnapshot {
    return snapshotOf({
      nodes: this.#nodes.values(),
      services: this.#services.values(),
      tasks: this.#tasks.values(),
      networks: this.#networks.values(),
      leaderless: this.#leaderless,
      ...(this.#answers as Answers),
    });
  }

  lists(): Pick<ObjectLists, "nodes" | "services"> {
    return { nodes: [...this.#nodes.values()], services: [...this.#services.values()] };
  }

  replace({ nodes, services, tasks, networks }: ObjectLists): void {
    replaceAll(this.#nodes, nodes);
    replaceAll(this.#services, services);
    replaceAll(this.#tasks, tasks);
    replaceAll(this.#networks, networks);
  }

  apply({ action, object }: WatchMessage_Event): void {
    const watched = object?.Object;
    if (watched?.$case === "node") change(this.#nodes, action, this.complete(this.#withKnownStatus(watched.value)));
    else if (watched?.$case === "service") change(this.#services, action, watched.value);
    else if (watched?.$case === "task") change(this.#tasks, action, watched.value);
    else if (watched?.$case === "network") change(this.#networks, action, watched.value);
  }

  /** @returns whether it differs from the known one */
  setAnswer(name: SourceName, answer: unknown): boolean {
    if (isDeepStrictEqual(answer, this.#answers[name])) return false;
    this.#answers[name] = answer;
    return true;
  }

  /** @returns whether it differs from the known one */
  setLeaderless(leaderless: Leaderless | undefined): boolean {
    if (leaderless === this.#leaderless) return false;
    this.#leaderless = leaderless;
    return true;
  }

  /** Beside Docker's managers the statuses of managers are not stored, so only lists have them. @returns whether one has changed */
  setManagerStatuses(managers: readonly Node[]): boolean {
    let hasChanged = false;
    for (const listed of managers) {
      const known = this.#nodes.get(listed.id);
      if (!known || versionOf(known) !== versionOf(listed)) continue;
      if (isDeepStrictEqual(known.managerStatus, listed.managerStatus)) continue;
      this.#nodes.set(listed.id, this.complete(listed));
      hasChanged = true;
    }
    return hasChanged;
  }

  #withKnownStatus(node: Node): Node {
    if (node.managerStatus || node.role !== NodeRole.MANAGER) return node;
    return { ...node, managerStatus: this.#nodes.get(node.id)?.managerStatus };
  }
}

function replaceAll<T extends Versioned>(objects: Map<string, T>, listed: readonly T[]): void {
  const kept = listed.map((object) => {
    const known = objects.get(object.id);
    return known && isDeepStrictEqual(known.meta, object.meta) ? known : object;
  });
  objects.clear();
  for (const object of kept) objects.set(object.id, object);
}

/** A watch begins before the lists are made, so its first events may be older than they are. */
function change<T extends Versioned>(objects: Map<string, T>, action: WatchActionKind, object: T): void {
  const known = objects.get(object.id);
  if (action === WatchActionKind.WATCH_ACTION_REMOVE) objects.delete(object.id);
  else if (!known || versionOf(known) <= versionOf(object)) objects.set(object.id, object);
}

function versionOf({ meta }: Versioned): number {
  return meta?.version?.index ?? 0;
}
