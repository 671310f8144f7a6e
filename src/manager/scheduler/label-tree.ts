/**
 * Groups nodes by the values of the labels over which tasks are spread. The tree has a branch for every value, and a leaf for every combination
 * that occurs.
 */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { PlacementPreference } from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";

/** A label such as `node.labels.zone` or `engine.labels.zone`. */
export interface SpreadLabel {
  readonly source: "node" | "engine";
  readonly label: string;
}

/** Reads from the preferences the labels over whose values tasks are spread, the coarsest first. Unknown preferences are ignored, as in SwarmKit. */
export function spreadLabels(preferences: readonly PlacementPreference[]): readonly SpreadLabel[] {
  return preferences.flatMap(({ Preference }) => {
    const [, source, label] = /^(node|engine)\.labels\.(.+)$/is.exec(Preference?.value.spreadDescriptor ?? "") ?? [];
    if (!source || !label) return [];
    return [{ source: source.toLowerCase() as SpreadLabel["source"], label }];
  });
}

/** The value of a label on a node; "" for a node without the label. */
export function spreadValue({ source, label }: SpreadLabel, node: Node): string {
  const labels = source === "node" ? node.spec?.annotations?.labels : node.description?.engine?.labels;
  return labels?.[label] ?? "";
}

export interface LabelBranch {
  /** The branches below this one, by the value of their label; empty in a leaf. */
  readonly children: Map<string, LabelBranch>;
  /** The number of the leaf; undefined in a branch with children. */
  readonly leaf: number | undefined;
}

export class LabelTree {
  readonly root: LabelBranch;
  readonly #labels: readonly SpreadLabel[];
  #leaves = 0;

  constructor(labels: readonly SpreadLabel[]) {
    this.#labels = labels;
    this.root = this.#branch(0);
  }

  /** The number of leaves, which are numbered from 0. */
  get leafCount(): number {
    return this.#leaves;
  }

  /** Returns the leaf of a node; a new one for a combination that has not occurred yet. */
  leafOf(node: Node): number {
    let branch = this.root;
    this.#labels.forEach((label, depth) => {
      const value = spreadValue(label, node);
      const child = getOrAdd(branch.children, value, () => this.#branch(depth + 1));
      branch = child;
    });
    return branch.leaf!;
  }

  #branch(depth: number): LabelBranch {
    return { children: new Map(), leaf: depth === this.#labels.length ? this.#leaves++ : undefined };
  }
}
