/** The leader's calls to the nodes that keep blobs, and what it knows of those from their answers. */
import { status } from "@grpc/grpc-js";
import { NodeRole, NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { type Blob, BlobPart, ImageBlobsService } from "../../../../api/generated/tswarm/v1/cluster_images.js";
import { KeyedQueue } from "../../../../async/keyed-queue.js";
import { isTswarmAgent } from "../../../../model/labels/node-labels.js";
import { StatusError, unavailable } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { hostnameOf } from "../../../calls/names.js";
import type { LeaderContext } from "../../../feature.js";
import { isDrained } from "../../../task-rules/task-life.js";
import type { BlobInventory, Place } from "./copy-plan.js";

/** A node that is up answers in milliseconds. After an election its link takes a few seconds. */
const LIST_TIMEOUT_MS = 8000;
const REMOVE_TIMEOUT_MS = 30_000;
/** Long enough for a slow disk to flush a large layer. */
export const STALL_MS = 120_000;
/** A holder verifies a blob before it sends the first byte, at least this fast. */
const VERIFIED_BYTES_PER_MS = 50_000;
const LOST: readonly status[] = [status.NOT_FOUND, status.DATA_LOSS];

interface Answer {
  readonly atMs: number;
  /** Undefined when the call has failed. */
  readonly inventory: (BlobInventory & { readonly digests: Set<string> }) | undefined;
}

export class NodeBlobs {
  readonly #context: Pick<LeaderContext, "store" | "caller" | "nodeId">;
  readonly #onChange: () => void;
  readonly #answers = new Map<string, Answer>();
  /** Lists and removals reach a node in the order of their start. So no list shows a blob whose removal was decided before. */
  readonly #queue = new KeyedQueue();
  /** When the last write to a node has failed. */
  readonly #failedMs = new Map<string, number>();
  readonly #nextLists = new Map<string, Promise<void>>();

  constructor(context: Pick<LeaderContext, "store" | "caller" | "nodeId">, onChange: () => void) {
    this.#context = context;
    this.#onChange = onChange;
  }

  /** Lists the nodes that can keep blobs. The leader's own comes first, because its blobs do not cross the network; then the other managers. */
  places(read: StoreReader): readonly Place[] {
    const isOwn = ({ id }: Place) => id === this.#context.nodeId;
    return read
      .all("node")
      .filter(({ description }) => isTswarmAgent(description))
      .map((node): Place => {
        const answer = this.#answers.get(node.id);
        const state = node.status?.state === NodeState.DOWN ? "down" : answer && !answer.inventory ? "silent" : "up";
        const inventory = state === "up" ? answer?.inventory : undefined;
        const isManager = node.role === NodeRole.MANAGER;
        return { id: node.id, name: hostnameOf(node), isManager, isDrained: isDrained(node), state, inventory };
      })
      .sort((a, b) => +isOwn(b) - +isOwn(a) || +b.isManager - +a.isManager);
  }

  /** Returns when a node was last asked for its blobs; undefined if it never was. */
  listedMs(nodeId: string): number | undefined {
    return this.#answers.get(nodeId)?.atMs;
  }

  isBusy(nodeId: string): boolean {
    return this.#queue.isBusy(nodeId);
  }

  forget(nodeId: string): void {
    this.#answers.delete(nodeId);
    this.#failedMs.delete(nodeId);
  }

  /** Chooses the node for an upload: one with room, and after a failure another one than before. */
  chooseFor({ sizeBytes }: Blob, holders: readonly Place[]): Place {
    const lacked = ({ inventory }: Place) => Math.max(0, sizeBytes - (inventory?.freeBytes ?? 0));
    const failedMs = ({ id }: Place) => this.#failedMs.get(id) ?? 0;
    return holders.toSorted((a, b) => lacked(a) - lacked(b) || failedMs(a) - failedMs(b))[0]!;
  }

  /** Asks a node for its blobs. Callers that wait for the same node share one call. */
  list(nodeId: string): Promise<void> {
    const next =
      this.#nextLists.get(nodeId) ??
      this.#queue.run(nodeId, async () => {
        this.#nextLists.delete(nodeId);
        const { caller, store } = this.#context;
        const answer = await caller.ask(ImageBlobsService.list, { nodeId }, LIST_TIMEOUT_MS).catch(() => undefined);
        const inventory = answer && { digests: new Set(answer.digests), freeBytes: answer.freeBytes };
        this.#answers.set(nodeId, { atMs: store.clock.now(), inventory });
        this.#onChange();
      });
    this.#nextLists.set(nodeId, next);
    return next;
  }

  /** Removes blobs in the background. They count as removed at once; after a failure the next list shows them again. */
  remove(nodeId: string, digests: readonly string[]): void {
    const drop = () => {
      for (const digest of digests) this.#answers.get(nodeId)?.inventory?.digests.delete(digest);
    };
    drop();
    this.#nextLists.delete(nodeId);
    void this.#queue.run(nodeId, async () => {
      drop();
      await this.#context.caller.ask(ImageBlobsService.remove, { nodeId, digests }, REMOVE_TIMEOUT_MS).catch(() => {});
    });
  }

  /** Stores a blob on a node. @param content compressed @throws StatusError, or what the content throws */
  async write(nodeId: string, blob: Blob, content: AsyncIterable<Buffer>): Promise<void> {
    async function* parts(): AsyncGenerator<BlobPart> {
      yield BlobPart.fromPartial({ nodeId, blob });
      for await (const data of content) yield { nodeId: "", blob: undefined, data, isLast: false };
      yield BlobPart.fromPartial({ isLast: true });
    }
    let isStored = false;
    try {
      for await (const _ of this.#context.caller.stream(ImageBlobsService.write, parts(), stallMsOf(blob)))
        isStored = true;
      if (!isStored) throw unavailable("the node has not confirmed the layer");
    } catch (error) {
      this.#failedMs.set(nodeId, this.#context.store.clock.now());
      // The next attempt then knows whether the node is full or gone.
      void this.list(nodeId);
      throw error;
    }
    this.#failedMs.delete(nodeId);
    // A list that is on its way may lack the blob, so this comes after it.
    await this.#queue.run(nodeId, async () => this.#answers.get(nodeId)?.inventory?.digests.add(blob.digest));
    this.#onChange();
  }

  /** Reads a blob's compressed content from the first of the nodes that begins to send it. @throws StatusError */
  async *read(sources: readonly Place[], blob: Blob): AsyncGenerator<Buffer> {
    let failure = unavailable("no node has the layer");
    for (const { id: nodeId, name } of sources) {
      let hasBegun = false;
      try {
        for await (const { data } of this.#context.caller.stream(
          ImageBlobsService.read,
          [{ nodeId, blob }],
          stallMsOf(blob),
        )) {
          hasBegun = true;
          yield data;
        }
        return;
      } catch (error) {
        if (!(error instanceof StatusError)) throw error;
        if (LOST.includes(error.code)) this.#answers.get(nodeId)?.inventory?.digests.delete(blob.digest);
        void this.list(nodeId);
        failure = unavailable(`cannot read the layer from node ${name}: ${error.message}`);
        if (hasBegun) break;
      }
    }
    throw failure;
  }
}

function stallMsOf({ sizeBytes }: Blob): number {
  return STALL_MS + Math.floor(sizeBytes / VERIFIED_BYTES_PER_MS / 1000) * 1000;
}
