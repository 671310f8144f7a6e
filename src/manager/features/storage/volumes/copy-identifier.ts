/** Records an id for each volume on a manager, to tell after `tswarmd restore` whether the host has that very copy. */
import { NodeRole, NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { VolumePin_Doubt as Doubt, type VolumePin } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { type NodeVolume, VolumeAccessService } from "../../../../api/generated/tswarm/v1/volumes.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { isDockerNode } from "../../../../model/labels/node-labels.js";
import { directoryOf } from "../../../../model/volumes/volume-directories.js";
import { StatusError } from "../../../../rpc/status-error.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { Store } from "../../../../store/store.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Selector } from "../../../../store/watch-hub.js";
import type { NodeCaller } from "../../../access/own-call.js";
import type { Reconciler } from "../../../loop/control-loop.js";
import { PINS } from "./records.js";
import { pinAfterCopyCheck } from "./restored-manager-pins.js";

const TIMEOUT_MS = 10_000;
/** The pause between questions while tasks wait for the answer. */
const URGENT_RETRY_MS = 1000;
const RETRY_MS = 30_000;

export class CopyIdentifier implements Reconciler {
  readonly name = "volume identities";
  readonly selectors: readonly Selector[] = [{ kind: "node" }, PINS.selector];
  readonly #store: Store;
  readonly #caller: NodeCaller;

  constructor(store: Store, caller: NodeCaller) {
    this.#store = store;
    this.#caller = caller;
  }

  begin(): void {}

  noticed(events: readonly StoreEvent[]): boolean {
    return events.some((event) =>
      event.kind === "resource"
        ? this.#store.view((read) => needsAnswer(PINS.of(event.object), read))
        : event.kind === "node" && event.object.role === NodeRole.MANAGER,
    );
  }

  async reconcile(): Promise<number | undefined> {
    const store = this.#store;
    const byNode = new Map<string, VolumePin[]>();
    for (const pin of store.view((read) => PINS.all(read).filter((one) => needsAnswer(one, read))))
      getOrAdd(byNode, pin.nodeId, () => []).push(pin);
    const answered = await Promise.all([...byNode].map(([nodeId, pins]) => this.#identify(nodeId, pins)));
    const doubts = store.view((read) =>
      PINS.all(read).flatMap((pin) => (pin.doubt && read.get("node", pin.nodeId) ? pin.doubt : [])),
    );
    if (doubts.includes(Doubt.UNCHECKED)) return store.clock.now() + URGENT_RETRY_MS;
    return doubts.length > 0 || answered.includes(false) ? store.clock.now() + RETRY_MS : undefined;
  }

  /** @returns whether the node has answered */
  async #identify(nodeId: string, pins: readonly VolumePin[]): Promise<boolean> {
    const copies = await this.#copiesOn(nodeId, pins);
    if (!copies) return false;
    await this.#store.batch(pins, (tx, pin) => {
      if (PINS.get(tx, pin.name) === pin) PINS.put(tx, pinAfterCopyCheck(pin, copies.get(pin.name), tx));
    });
    return true;
  }

  async #copiesOn(nodeId: string, pins: readonly VolumePin[]): Promise<ReadonlyMap<string, NodeVolume> | undefined> {
    const names = pins.map(({ name }) => name);
    const directories = {
      names: names.filter((name) => directoryOf(name) !== undefined),
      keeps: false,
      takesFiles: true,
    };
    const request = { nodeId, name: names.length === 1 ? names[0]! : "", directories, withCopyIds: true };
    try {
      const { volumes, problem } = await this.#caller.ask(VolumeAccessService.list, request, TIMEOUT_MS);
      return problem === "" ? new Map(volumes.map((volume) => [volume.name, volume])) : undefined;
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      return undefined;
    }
  }
}

function needsAnswer({ nodeId, doubt, copyId, hasData, operation }: VolumePin, read: StoreReader): boolean {
  const node = read.get("node", nodeId);
  // A restore is about to give the volume another directory, and with it another id.
  if (node?.status?.state !== NodeState.READY || isDockerNode(node.description) || operation === "restore")
    return false;
  return Boolean(doubt) || (hasData && !copyId && node.role === NodeRole.MANAGER);
}
