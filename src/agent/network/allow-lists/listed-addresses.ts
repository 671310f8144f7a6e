/**
 * Writes the addresses of listed names into the sets of the host and of the sandboxes. No rule changes, so that a
 * look-up does not wait for a pass. The thread must be in the host's namespace.
 */
import { NftSocket } from "../../../../native-bindings/nftables/socket.js";
import { DEFAULT_TABLE } from "../../../../netns/packet-filter/nftables-filter.js";
import { changeSets, type SetChange } from "../../../../netns/packet-filter/nftables-sets.js";
import { listedNames } from "../../../model/network/listed-names.js";
import { destinationList, nameOwnerOf } from "../../../model/network/task-allow-lists.js";
import type { NamedAddresses } from "../../dns/listed-names.js";
import { problemsOf } from "../data-plane/attempts.js";
import type { DataPlaneProblem } from "../data-plane/data-plane-protocol.js";
import type { KernelPort } from "../kernel/kernel-port.js";
import type { LocalTask } from "../local-task.js";
import type { WantedState } from "../wanted/wanted-state.js";
import { callerOf, type ListedTask } from "./host-lists.js";
import { MAX_ADDRESSES } from "./name-addresses.js";
import { NameJournal } from "./name-journal.js";
import type { NameSet } from "./name-sets.js";
import { connectedAddresses } from "./open-connections.js";

const JOURNAL = "addresses of listed names";

export class ListedAddresses {
  readonly #kernel: KernelPort;
  readonly #wanted: WantedState;
  readonly #journal: NameJournal;
  /** The version of the host's ruleset at which its sets were last compared. */
  #comparedVersion: number | undefined;

  constructor(kernel: KernelPort, wanted: WantedState, stateDir: string) {
    this.#kernel = kernel;
    this.#wanted = wanted;
    this.#journal = new NameJournal(stateDir, wanted.names);
  }

  /**
   * Allows some addresses to the tasks of an owner whose lists have one of the names. Other tasks get them with their
   * next list.
   * @returns what has failed; empty if the addresses are in the kernel and in the journal
   */
  allow({ ownerId, patterns, addresses }: NamedAddresses): readonly DataPlaneProblem[] {
    const tasks = this.#tasksOf(ownerId);
    if (tasks.length === 0) return [];
    const listed = tasks.flatMap(({ id }) => this.#wanted.listedTask(id) ?? []);
    const problems: DataPlaneProblem[] = [];
    const removed = patterns.flatMap((pattern) => this.#remember(ownerId, pattern, addresses, listed, problems));
    const changesOf = (sets: readonly NameSet[]): readonly SetChange[] =>
      sets
        .filter(({ names }) => patterns.some((pattern) => names.includes(pattern)))
        .map(({ set, has }) => ({
          set,
          added: addresses.filter(has),
          removed: removed.filter((one) => one.includes(":") === (set.family === "ip6") && !has(one)),
        }))
        .filter((change) => change.added.length + change.removed.length > 0);
    problems.push(...problemsOf("host", () => this.#kernel.hostRuleset?.changeSets(changesOf(setsOf(listed)))));
    for (const one of listed) {
      problems.push(...problemsOf(one.task.id, () => this.#changeSandbox(one.task.id, changesOf(setsOf([one])))));
    }
    return problems;
  }

  /** Forgets the names of a task's former list that no task of its owner has now. */
  release(former: LocalTask): void {
    const formerNames = listedNames(destinationList(former));
    const owner = nameOwnerOf(former);
    const tasks = this.#tasksOf(owner);
    // Names that were looked up for a list which is about to apply are in no task's list yet.
    const isGone = (pattern: string): boolean =>
      tasks.length === 0 || (formerNames.includes(pattern) && !hasName(tasks, pattern));
    this.#forget((ownerId, pattern) => ownerId === owner && isGone(pattern));
  }

  /** Forgets the names that no task has, once all tasks of an earlier run are known. */
  releaseUnlisted(): void {
    this.#forget((ownerId, pattern) => !hasName(this.#tasksOf(ownerId), pattern));
  }

  clear(): void {
    this.#forget(() => true);
  }

  /** Compares the host's sets if another program has written, as when it loads a ruleset that was saved earlier. */
  repairHost(): readonly DataPlaneProblem[] {
    const { hostRuleset, repairs } = this.#kernel;
    const sets = setsOf([...this.#wanted.tasks.keys()].flatMap((id) => this.#wanted.listedTask(id) ?? []));
    if (!hostRuleset || sets.length === 0) return [];
    return problemsOf("host", () => {
      const { version } = hostRuleset;
      if (version === this.#comparedVersion) return;
      for (const { set } of sets) repairs?.note("rules", hostRuleset.restoreSet(set));
      this.#comparedVersion = version;
    });
  }

  /** @returns the addresses that have made room */
  #remember(
    ownerId: string,
    pattern: string,
    addresses: readonly string[],
    listed: readonly ListedTask[],
    problems: DataPlaneProblem[],
  ): readonly string[] {
    const { names } = this.#wanted;
    const fresh = names.add(ownerId, pattern, addresses);
    const removed = names.makeRoom(ownerId, pattern, () => connectedAddresses(listed.map(({ address }) => address)));
    if (addresses.some((address) => removed.includes(address))) {
      const text = `the allow list blocks new addresses of ${pattern}, because that name has reached the limit of ${MAX_ADDRESSES} addresses in recent use`;
      problems.push({ place: ownerId, text });
    }
    if (removed.length > 0) problems.push(...problemsOf(JOURNAL, () => this.#journal.rewrite()));
    else if (fresh.length > 0) {
      problems.push(...problemsOf(JOURNAL, () => this.#journal.append([ownerId, pattern, fresh])));
    }
    return removed;
  }

  #changeSandbox(sandboxId: string, changes: readonly SetChange[]): void {
    if (changes.length === 0) return;
    using socket = this.#kernel.inside({ sandboxId }, () => NftSocket.open());
    changeSets(socket, DEFAULT_TABLE, changes);
  }

  /** A journal that cannot be written does no harm here: the next agent forgets the same names. */
  #forget(isUnlisted: (ownerId: string, pattern: string) => boolean): void {
    if (this.#wanted.names.forget(isUnlisted)) problemsOf(JOURNAL, () => this.#journal.rewrite());
  }

  #tasksOf(ownerId: string): readonly LocalTask[] {
    return [...this.#wanted.tasks.values()].filter((task) => nameOwnerOf(task) === ownerId);
  }
}

function hasName(tasks: readonly LocalTask[], pattern: string): boolean {
  return tasks.some((task) => listedNames(destinationList(task)).includes(pattern));
}

/** Returns the sets of some tasks, each of them once. */
function setsOf(tasks: readonly ListedTask[]): readonly NameSet[] {
  const all = tasks.flatMap((task) => callerOf(task)?.nameSets ?? []);
  return [...new Map(all.map((one) => [`${one.set.family} ${one.set.name}`, one])).values()];
}
