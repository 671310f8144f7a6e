/**
 * Chooses branches of a label tree so that the tasks are spread as evenly as possible, whatever the starting point, just as water fills the
 * lowest place first. At each level, it chooses the branch with the fewest tasks of the service that still has a node for one more.
 */

import { PriorityQueue } from "../../async/priority-queue.js";
import type { LabelBranch, LabelTree } from "./label-tree.js";

interface BranchLoad {
  tasks: number;
  /** Decides between branches with the same number of tasks. */
  readonly order: number;
  readonly leaf: number | undefined;
  /** The branches below this one that are not full. */
  readonly children: PriorityQueue<BranchLoad>;
}

export class WaterFilling {
  readonly #root: BranchLoad;
  readonly #isFull: (leaf: number) => boolean;
  /** The path from the root to the leaf that was chosen last. */
  #path: BranchLoad[] = [];

  /**
   * Counts the service's tasks in every branch of the tree.
   * @param tasksIn returns the number of the service's tasks in a leaf
   * @param isFull returns whether a leaf can take no more tasks; once it is full, it stays so
   */
  constructor(tree: LabelTree, tasksIn: (leaf: number) => number, isFull: (leaf: number) => boolean) {
    this.#isFull = isFull;
    let made = 0;
    const build = (branch: LabelBranch): BranchLoad => {
      const order = made++;
      const children = [...branch.children.values()].map(build);
      const own = branch.leaf === undefined ? 0 : tasksIn(branch.leaf);
      return {
        tasks: children.reduce((sum, { tasks }) => sum + tasks, own),
        order,
        leaf: branch.leaf,
        children: new PriorityQueue(isLower, children),
      };
    };
    this.#root = build(tree.root);
  }

  /** Returns the leaf for the next task; undefined when all are full. */
  next(): number | undefined {
    this.#path = [];
    return this.#descend(this.#root) ? this.#path.at(-1)!.leaf : undefined;
  }

  /** Counts a task in the leaf that {@link next} has returned. */
  filled(): void {
    for (let at = this.#path.length - 1; at >= 0; at--) {
      this.#path[at]!.tasks++;
      this.#path[at - 1]?.children.topChanged();
    }
  }

  #descend(branch: BranchLoad): boolean {
    if (branch.leaf !== undefined) {
      if (this.#isFull(branch.leaf)) return false;
      this.#path.push(branch);
      return true;
    }
    this.#path.push(branch);
    while (branch.children.top) {
      if (this.#descend(branch.children.top)) return true;
      branch.children.pop();
    }
    this.#path.pop();
    return false;
  }
}

function isLower(a: BranchLoad, b: BranchLoad): boolean {
  return a.tasks !== b.tasks ? a.tasks < b.tasks : a.order < b.order;
}
