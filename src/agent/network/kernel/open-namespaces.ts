/**
 * Keeps the node's namespaces open, each with an nf_tables socket and a subscription to its changes. So a write to a sandbox opens nothing, and a
 * resync asks the kernel whether a namespace has changed instead of reading it.
 */
import { fstatSync, statSync } from "node:fs";
import { closeLater, closePending } from "../../../../ipvs/deferred-close.js";
import { withNftSocket } from "../../../../ipvs/kernel-sockets.js";
import { NftSocket } from "../../../../native-bindings/nftables/socket.js";
import { type ChangedObject, RouteMonitor } from "../../../../native-bindings/route/index.js";
import { inNamespace, type Namespace, openNamespace } from "../../../../netns/namespace.js";

export class OpenNamespaces {
  readonly #byName = new Map<string, OpenNamespace>();

  /** Returns the namespace that has the name now. @throws NamespaceError ENOENT when none has */
  get(name: string): OpenNamespace {
    const known = this.#byName.get(name);
    if (known?.hasName) return known;
    this.close(name);
    const opened = new OpenNamespace(openNamespace(name));
    this.#byName.set(name, opened);
    return opened;
  }

  /** The kernel deletes a namespace only when it is closed. */
  close(name: string): void {
    this.#byName.get(name)?.close();
    this.#byName.delete(name);
  }

  /** Closes all other namespaces, and those that have lost their name. */
  keepOnly(names: ReadonlyMap<string, unknown>): void {
    for (const [name, namespace] of this.#byName) if (!names.has(name) || !namespace.hasName) this.close(name);
    // A network's namespace holds its VNI until then, and its successor is created in the same pass.
    closePending();
  }
}

class OpenNamespace {
  readonly #namespace: Namespace;
  readonly #path: string;
  readonly #inode: number;
  #nft: NftSocket | undefined;
  #monitor: RouteMonitor | undefined;
  #foreignCommits: number | undefined;

  constructor(namespace: Namespace) {
    this.#namespace = namespace;
    this.#path = namespace.path;
    this.#inode = fstatSync(namespace.fd).ino;
  }

  get hasName(): boolean {
    return statSync(this.#path, { throwIfNoEntry: false })?.ino === this.#inode;
  }

  /** Runs `work` with the thread in the namespace. */
  inside<T>(work: () => T): T {
    return inNamespace(this.#namespace, () => withNftSocket(this.#socket, work));
  }

  /** Returns whether the kernel has announced a change of such objects since the last call. The first call returns true. */
  hasChanged(objects: readonly ChangedObject[]): boolean {
    if (this.#monitor) return this.#monitor.discard();
    this.#monitor = inNamespace(this.#namespace, () => RouteMonitor.open(objects, { queueBytes: 0 }));
    return true;
  }

  /** Returns whether nf_tables was changed through another socket since the last call. The first call returns true. */
  hasForeignCommits(): boolean {
    const before = this.#foreignCommits;
    const nft = this.#socket();
    this.#foreignCommits = nft.generation() - nft.commits;
    return this.#foreignCommits !== before;
  }

  close(): void {
    if (this.#nft) closeLater(this.#nft);
    this.#monitor?.close();
    this.#namespace.close();
  }

  readonly #socket = (): NftSocket => {
    this.#nft ??= inNamespace(this.#namespace, () => NftSocket.open());
    return this.#nft;
  };
}
