/** Surveys volumes: asks all nodes which copies they have, since a volume of Docker's is known only to its node. */

import type { Node } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import {
  type NodeVolume,
  VolumeAccessService,
  type VolumeListRequest,
  type VolumeListResponse,
} from "../../../../api/generated/tswarm/v1/volumes.js";
import { isDockerNode } from "../../../../model/labels/node-labels.js";
import { directoryOf } from "../../../../model/volumes/volume-directories.js";
import { StatusError } from "../../../../rpc/status-error.js";
import type { Store } from "../../../../store/store.js";
import type { NodeCaller } from "../../../access/own-call.js";
import { forEachNode } from "../../../access/own-call.js";
import { targetsWithBackups } from "../backups/restorable.js";
import { PINS } from "./records.js";

/** What the nodes have said about one volume. */
export interface VolumeSurvey {
  /** The copies, by the id of their node. */
  readonly found: ReadonlyMap<string, NodeVolume>;
  /** The ids of the nodes that have not answered, could not ask their engine, or are Docker's and cannot be asked. */
  readonly silent: ReadonlySet<string>;
  /** For a directory of the host: the ids of the nodes on which it is empty and has never been used. */
  readonly vacant?: ReadonlySet<string>;
  /** For a directory of the host: why it cannot be a volume, by the id of the node that says so. */
  readonly refusals?: ReadonlyMap<string, string>;
}

/** Whether nodes report only the directories that they list as volumes, look for others too, or also list those from then on. */
export type DirectorySearch = "listed" | "look" | "keep";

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
   * @param measures whether to ask again for the sizes of volumes that have several copies, or backups and no holder
   * @param withFiles whether the nodes say which copies hold files
   */
  async survey(
    names: readonly string[],
    measures = false,
    search: DirectorySearch = "look",
    withFiles?: true,
  ): Promise<Survey> {
    const found = new Map(names.map((name) => [name, new Map<string, NodeVolume>()]));
    const silent = new Set<string>();
    const directories = names.filter((name) => search !== "listed" && directoryOf(name) !== undefined);
    const searched = new Map(
      directories.map((name) => [name, { vacant: new Set<string>(), refusals: new Map<string, string>() }]),
    );
    const question =
      directories.length > 0 ? { names: directories, keeps: search === "keep", takesFiles: true } : undefined;
    const ask = (withUsage: boolean) => async (node: Node) => {
      const name = names.length === 1 ? names[0]! : "";
      const request = { nodeId: node.id, name, withUsage, withFiles, directories: question };
      const { volumes, isWhole, directories: answer } = await this.#list(node, request);
      for (const one of answer?.vacant ?? []) searched.get(one)?.vacant.add(node.id);
      for (const [one, why] of Object.entries(answer?.refusals ?? {})) searched.get(one)?.refusals.set(node.id, why);
      for (const volume of volumes) found.get(volume.name)?.set(node.id, volume);
      if (!isWhole && !withUsage) silent.add(node.id);
    };
    const nodes = names.length === 0 ? [] : this.#store.view((read) => read.all("node"));
    await forEachNode(nodes, ask(false));
    if (measures) {
      const mayNeedRestore = (name: string) =>
        this.#store.view((read) => !PINS.get(read, name)?.nodeId && targetsWithBackups(read, name).length > 0);
      const measured = [...found].filter(([name, copies]) => copies.size > 1 || mayNeedRestore(name));
      const nodeIds = new Set(measured.flatMap(([, copies]) => [...copies.keys()]));
      await forEachNode(
        nodes.filter(({ id }) => nodeIds.has(id)),
        ask(true),
      );
      // Somebody has made such a file on each node, so that it can be mounted. Like an empty directory, it is no copy to choose from.
      for (const [name, copies] of measured.filter(([one, all]) => searched.has(one) && all.size > 1)) {
        const holder = this.#store.view((read) => PINS.get(read, name)?.nodeId);
        for (const [nodeId] of [...copies].filter(([id, copy]) => id !== holder && isUnusedEmptyFile(copy))) {
          copies.delete(nodeId);
          searched.get(name)!.vacant.add(nodeId);
        }
      }
    }
    return (name) => ({
      found: found.get(name) ?? NOT_FOUND,
      silent,
      ...searched.get(name),
    });
  }

  async #list(
    node: Node,
    request: VolumeListRequest,
  ): Promise<Partial<VolumeListResponse> & { readonly volumes: readonly NodeVolume[]; readonly isWhole: boolean }> {
    if (node.status?.state === NodeState.DOWN || isDockerNode(node.description)) return { volumes: [], isWhole: false };
    // A node that has never connected has run nothing for this cluster, and may never come.
    if (!node.description) return { volumes: [], isWhole: true };
    try {
      const timeoutMs = request.withUsage ? MEASURE_TIMEOUT_MS : LIST_TIMEOUT_MS;
      const answer = await this.#caller.ask(VolumeAccessService.list, request, timeoutMs);
      return { ...answer, isWhole: answer.problem === "" };
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      return { volumes: [], isWhole: false };
    }
  }
}

function isUnusedEmptyFile({ isFile, usage, users }: NodeVolume): boolean {
  return isFile === true && usage?.sizeBytes === 0 && users.length === 0;
}
