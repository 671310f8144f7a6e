/** Asks the nodes which volumes they have. */

import { status } from "@grpc/grpc-js";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type NodeVolume, VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { StatusError } from "../../rpc/status-error.js";
import type { Store } from "../../store/store.js";
import type { NodeCaller } from "../access/own-call.js";
import { forEachNode } from "../access/own-call.js";

/** What the nodes have said about one volume. */
export interface VolumeSurvey {
  /** The copies, by the id of their node. */
  readonly found: ReadonlyMap<string, NodeVolume>;
  /** The ids of the nodes that have not answered, could not ask their engine, or are Docker's and cannot be asked. */
  readonly silent: ReadonlySet<string>;
}

/** Looks up a volume in the result of a survey. */
export type Survey = (name: string) => VolumeSurvey;

/** A node that is up answers in milliseconds. New tasks wait for the slowest one, so it is given up early and asked again. */
const LIST_TIMEOUT_MS = 4000;
/** A node measures for up to five seconds. */
const MEASURE_TIMEOUT_MS = 10_000;
const NOT_FOUND: ReadonlyMap<string, NodeVolume> = new Map();

export class Surveyor {
  readonly #store: Store;
  readonly #caller: NodeCaller;

  constructor(store: Store, caller: NodeCaller) {
    this.#store = store;
    this.#caller = caller;
  }

  /**
   * Asks each node once, however many volumes there are.
   * @param measures whether to ask again for the sizes of volumes that have several copies
   */
  async survey(names: readonly string[], measures = false): Promise<Survey> {
    const found = new Map(names.map((name) => [name, new Map<string, NodeVolume>()]));
    const silent = new Set<string>();
    const ask = (withUsage: boolean) => async (node: Node) => {
      const { volumes, isWhole } = await this.#list(node, names.length === 1 ? names[0]! : "", withUsage);
      for (const volume of volumes) found.get(volume.name)?.set(node.id, volume);
      if (!isWhole && !withUsage) silent.add(node.id);
    };
    const nodes = names.length === 0 ? [] : this.#store.view((read) => read.all("node"));
    await forEachNode(nodes, ask(false));
    if (measures) {
      const several = [...found.values()].filter((copies) => copies.size > 1);
      const nodeIds = new Set(several.flatMap((copies) => [...copies.keys()]));
      await forEachNode(
        nodes.filter(({ id }) => nodeIds.has(id)),
        ask(true),
      );
    }
    return (name) => ({ found: found.get(name) ?? NOT_FOUND, silent });
  }

  async #list(
    node: Node,
    name: string,
    withUsage: boolean,
  ): Promise<{ readonly volumes: readonly NodeVolume[]; readonly isWhole: boolean }> {
    if (node.status?.state === NodeState.DOWN || isDockerNode(node.description)) return { volumes: [], isWhole: false };
    // A node that has never connected has run nothing for this cluster, and may never come.
    if (!node.description) return { volumes: [], isWhole: true };
    try {
      const request = { nodeId: node.id, name, withUsage };
      const timeoutMs = withUsage ? MEASURE_TIMEOUT_MS : LIST_TIMEOUT_MS;
      const { volumes, problem } = await this.#caller.ask(VolumeAccessService.list, request, timeoutMs);
      return { volumes, isWhole: problem === "" };
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      // Agents of the first release have no volumes.
      return { volumes: [], isWhole: error.code === status.UNIMPLEMENTED };
    }
  }
}
