/** A node as the scheduler sees it: what the node reports about itself, and what its tasks take. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { GenericResource } from "../../api/generated/docker/swarmkit/v1/types.js";
import { DISK_PRESSURE_LABEL } from "../../model/labels/node-labels.js";
import { faultyDisksOf, stopsWrites } from "../../model/nodes/disk-faults.js";
import { acceptsTasks, isOutdated } from "../../model/nodes/node-state.js";
import type { Demand } from "./demand.js";
import { chooseGeneric, type GenericAmounts, GenericClaims, genericAmounts } from "./generic-resources.js";

const NANO = 1e9;
/** The amount of memory that counts as much as one CPU when free resources are compared. It is the usual ratio of general-purpose machines. */
const BYTES_PER_CPU = 4 * 2 ** 30;

export class NodeEntry {
  readonly id: string;
  /** The row of the node in every ranking. */
  readonly index: number;
  /** Decides between nodes that are otherwise equal. */
  readonly rank: number;
  /** The node's object; undefined while only tasks refer to the node. */
  node: Node | undefined;
  /** Whether the node is READY and ACTIVE. */
  isOpen = false;
  /** Whether the node's agent reports a full or read-only disk, so that tasks would probably fail there. */
  isDiskFull = false;
  /** How far behind the others the node is ranked for its disks: 1 when one is nearly full, and 2 when one is full. */
  diskRank = 0;
  /** Whether the node is chosen for the ingress proxy, which takes ports 80 and 443. */
  runsProxy = false;
  /** The number of tasks that are meant to run here. */
  tasks = 0;
  /** The CPUs and the memory that are reserved by all tasks that have not ended. */
  nanoCpus = 0;
  memoryBytes = 0;
  /** The number of tasks that hold something here, which are those that have not ended. */
  holders = 0;
  hostPorts: Map<string, number> | undefined;
  claims: GenericClaims | undefined;
  /** How many tasks have failed here recently, by service and version of its specification. */
  failures: Map<string, number> | undefined;
  #totalCpus = 0;
  #totalMemory = 0;

  /** The position of the entry among all entries by the time of their last change. */
  changedAt = 0;
  factsChangedAt = 0;
  isListed = false;
  older: NodeEntry | undefined;
  newer: NodeEntry | undefined;

  constructor(id: string, index: number, rank: number) {
    this.id = id;
    this.index = index;
    this.rank = rank;
  }

  setNode(node: Node | undefined): void {
    this.node = node;
    this.isOpen = node !== undefined && acceptsTasks(node);
    const disks = faultyDisksOf(node?.description).filter(({ onlyVolumes }) => !onlyVolumes);
    this.isDiskFull = disks.some(stopsWrites) || node?.description?.engine?.labels[DISK_PRESSURE_LABEL] !== undefined;
    this.diskRank = this.isDiskFull ? 2 : Math.min(disks.length, 1);
    this.#totalCpus = node?.description?.resources?.nanoCpus ?? 0;
    this.#totalMemory = node?.description?.resources?.memoryBytes ?? 0;
  }

  hasRoomFor({ nanoCpus, memoryBytes }: Demand): boolean {
    return (
      (nanoCpus === 0 || this.nanoCpus + nanoCpus <= this.#totalCpus) &&
      (memoryBytes === 0 || this.memoryBytes + memoryBytes <= this.#totalMemory)
    );
  }

  /** Chooses the generic resources that a task would get; undefined when there are not enough. */
  chooseGeneric(wanted: GenericAmounts): readonly GenericResource[] | undefined {
    return chooseGeneric(wanted, genericAmounts(this.node?.description?.resources), this.claims);
  }

  hasPortsFree(ports: readonly string[]): boolean {
    return this.hostPorts === undefined || !ports.some((port) => this.hostPorts!.has(port));
  }

  /** The free resources, expressed in CPUs: the scarcer of free CPUs and free memory, where 4 GiB count as one CPU. It is never negative. */
  get headroom(): number {
    const cpus = (this.#totalCpus - this.nanoCpus) / NANO;
    const memory = (this.#totalMemory - this.memoryBytes) / BYTES_PER_CPU;
    return Math.max(0, Math.min(cpus, memory));
  }

  hold(demand: Demand, generic: readonly GenericResource[], sign: 1 | -1): void {
    this.holders += sign;
    this.nanoCpus += sign * demand.nanoCpus;
    this.memoryBytes += sign * demand.memoryBytes;
    if (demand.hostPorts.length > 0) this.#countPorts(demand.hostPorts, sign);
    if (generic.length > 0) {
      this.claims ??= new GenericClaims();
      this.claims.change(generic, sign);
      if (this.claims.isEmpty) this.claims = undefined;
    }
  }

  #countPorts(ports: readonly string[], sign: 1 | -1): void {
    const counts = this.hostPorts ?? new Map<string, number>();
    for (const port of ports) {
      const count = (counts.get(port) ?? 0) + sign;
      if (count > 0) counts.set(port, count);
      else counts.delete(port);
    }
    this.hostPorts = counts.size > 0 ? counts : undefined;
  }
}

/** Whether everything that the filters look at is the same. */
export function sameFacts(a: Node | undefined, b: Node | undefined): boolean {
  if (a === b) return true;
  return (
    a !== undefined &&
    b !== undefined &&
    a.spec === b.spec &&
    a.description === b.description &&
    a.status?.state === b.status?.state &&
    a.status?.addr === b.status?.addr &&
    isOutdated(a) === isOutdated(b) &&
    a.role === b.role
  );
}
