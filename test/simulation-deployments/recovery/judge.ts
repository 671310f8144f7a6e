/**
 * Lets the applications write, and checks the rules of a recovery by what happens on the hosts:
 *
 * 1. No write is lost or hidden: no task starts on a copy that lacks a row, and no such copy is backed up.
 * 2. No task that has something newer than the backup ends, or gets an older one beside it, before a person decides.
 * 3. No port or route admits anybody whom the user's newest files refuse, unless the user has released it.
 * 4. No command of `why` loses a write.
 * 5. The commands of `why` settle everything. The player checks that.
 */

import type { Volume } from "../../../src/agent/volumes/contract.js";
import type { Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { getOrAdd } from "../../../src/async/get-or-add.js";
import type { StoreReader } from "../../../src/store/tables.js";
import { variableOf } from "../application.js";
import { Trace } from "../trace.js";
import { appendRow, readRows } from "./disk.js";
import { openDoors, wantedDoors } from "./doors.js";
import { ACCESS_LABEL } from "./files.js";
import type { Container, SimulatedNode, Witness } from "./node.js";
import { NAMES, type Name, type Settings } from "./story.js";

/** What a task has that the backup lacks. */
type News = "specification" | "data";

export function nameIn(text: string): Name | undefined {
  return NAMES.find((name) => text.includes(name));
}

export class Judge extends Trace implements Witness {
  /** The acknowledged rows, by the name of their volume. */
  readonly #rows = new Map<string, string[]>();
  /** The tasks that must run on. */
  readonly #newer = new Map<Task, News>();
  /** The doors that may be open, for each application of which a node has survived with a task. */
  readonly #doors = new Map<Name, readonly string[]>();
  #survivors: ReadonlySet<Name> | undefined;
  /** The command of `why` that was followed last. */
  #advice: string | undefined;

  constructor(private readonly nodes: () => readonly SimulatedNode[]) {
    super(Date);
  }

  get containers(): readonly Container[] {
    return this.nodes().flatMap(({ containers }) => containers);
  }

  /** Lets every running application write a row. */
  write(): void {
    for (const container of this.containers) this.#write(container);
  }

  /**
   * Begins to apply rules 2 and 3, when the manager is lost.
   * @param applications the newest files
   * @param holders the hosts on which the applications wrote when the backup was made
   */
  lost(
    backup: StoreReader,
    latest: StoreReader,
    applications: ReadonlyMap<Name, Settings>,
    holders: ReadonlyMap<string, string>,
  ): void {
    for (const { task, host, volume } of this.containers) {
      const name = nameOf(task);
      const [before, after] = [backup, latest].map((read) => essenceOf(read.get("service", task.serviceId)));
      if (before !== after) this.#newer.set(task, "specification");
      else if (volume && (holders.get(volume.name) ?? host) !== host) this.#newer.set(task, "data");
      // What only the lost host has known cannot be kept.
      if (!task.serviceAnnotations!.name.endsWith("_db"))
        this.#doors.set(name, wantedDoors(name, applications.get(name)!));
    }
    this.#survivors = new Set(this.#doors.keys());
  }

  /** Whether a task with the application's ports and routes has outlived the manager. It is true before the loss. */
  hasSurvived(name: Name): boolean {
    return this.#survivors?.has(name) ?? true;
  }

  /** Notes that the user runs a command about an application. */
  decides(name: Name, what: "volume" | "deployment" | "release"): void {
    for (const [task, news] of this.#newer)
      if (nameOf(task) === name && (what !== "volume" || news === "data")) this.#newer.delete(task);
    if (what === "release") this.#doors.delete(name);
  }

  follows(command: string): void {
    this.#advice = command;
  }

  /** Checks that some host still has each volume with all of its rows. */
  async checkCopies(): Promise<void> {
    for (const name of this.#rows.keys()) {
      const copies = await Promise.all(this.nodes().map(({ disk }) => disk.find(name)));
      if (!copies.some((copy) => copy && this.#missing(copy) === 0))
        this.#lostWrite(`the current copy is gone: no host has all rows in ${name}`);
    }
  }

  started(container: Container): void {
    const { task, host, volume } = container;
    this.note(`  ${textOf(container)} starts`);
    if (volume && this.#missing(volume) > 0)
      this.#lostWrite(`a task starts on an older copy: ${volume.name} on ${host} lacks ${this.#missing(volume)} rows`);
    const rival = this.containers.find((one) => one.task !== task && volume && one.volume?.name === volume.name);
    if (rival) this.#lostWrite(`two tasks write: ${textOf(container)} beside ${textOf(rival)}`);
    const isReplaced = (newer: Task): boolean =>
      newer.serviceAnnotations!.name === task.serviceAnnotations!.name &&
      variableOf(newer.spec, "VERSION") !== variableOf(task.spec, "VERSION");
    if ([...this.#newer.keys()].some(isReplaced))
      this.broken(2, `an older task starts beside a newer one: ${textOf(container)}`);
    this.#write(container);
    this.accessChanged();
  }

  ended(container: Container): void {
    this.#write(container);
    this.note(`  ${textOf(container)} ends`);
    const news = this.#newer.get(container.task);
    if (news) this.broken(2, `a task with newer ${news} is stopped: ${textOf(container)}`);
  }

  backedUp(host: string, volume: Volume): void {
    this.note(`  ${volume.name} is backed up on ${host}`);
    if (this.#missing(volume) > 0) this.#lostWrite(`an older copy is backed up: ${volume.name} on ${host}`);
  }

  accessChanged(): void {
    if (this.#doors.size === 0) return;
    for (const door of openDoors(this.nodes())) {
      const name = nameIn(door)!;
      if (this.#doors.get(name)?.includes(door) !== false) continue;
      this.#doors.delete(name);
      this.broken(3, `a ${door.includes("port") ? "port" : "route"} opens: ${door}`);
    }
  }

  #write({ volume }: Container): void {
    if (!volume) return;
    const rows = getOrAdd(this.#rows, volume.name, () => []);
    rows.push(`row ${rows.length + 1}`);
    appendRow(volume, rows.at(-1)!);
  }

  #missing(volume: Volume): number {
    const found = new Set(readRows(volume));
    return this.#rows.get(volume.name)?.filter((row) => !found.has(row)).length ?? 0;
  }

  #lostWrite(text: string): void {
    if (this.#advice === undefined) this.broken(1, text);
    else this.broken(4, `${text}, after "${this.#advice}"`);
  }
}

function nameOf(task: Task): Name {
  return nameIn(task.serviceAnnotations!.name)!;
}

function textOf({ task, host }: Container): string {
  return `${task.serviceAnnotations!.name} ${variableOf(task.spec, "VERSION")} on ${host}`;
}

/** Returns what the user has chosen for a service. */
function essenceOf(service: Service | undefined): string | undefined {
  if (!service) return undefined;
  const { task, endpoint, annotations } = service.spec!;
  const labels = Object.entries(annotations!.labels).filter(([key]) => ACCESS_LABEL.test(key));
  return JSON.stringify([variableOf(task, "VERSION"), endpoint?.ports ?? [], labels.sort()]);
}
