/** Keeps namespaces open while steps are applied: for each a descriptor, a socket inside it, and the indexes of its links. */
import { closeSync, openSync } from "node:fs";
import { RouteSocket } from "../native-bindings/route/index.js";
import { inNamespace, openNamespace } from "../netns/namespace.js";
import { HOST, type NamespaceKey } from "./kernel-objects.js";

export interface NamespaceHandle {
  readonly fd: number;
  readonly socket: RouteSocket;
  /** Interface indexes by the links' names; cleared when links are removed. */
  readonly indexes: Map<string, number>;
}

/**
 * Opens namespaces when they are first needed, and keeps them open. A namespace exists as long as one of its descriptors is open,
 * so {@link close} it before removing its name.
 */
export class NamespaceHandles implements Disposable {
  readonly #handles = new Map<NamespaceKey, NamespaceHandle>();

  /**
   * Returns the open namespace, and opens it first where needed.
   * @throws NamespaceError ENOENT when it does not exist
   */
  get(namespace: NamespaceKey): NamespaceHandle {
    const known = this.#handles.get(namespace);
    if (known) return known;
    const fd = namespace === HOST ? openSync("/proc/thread-self/ns/net", "r") : openDescriptor(namespace);
    try {
      const socket = inNamespace(fd, () => RouteSocket.open());
      const opened = { fd, socket, indexes: new Map<string, number>() };
      this.#handles.set(namespace, opened);
      return opened;
    } catch (error) {
      closeSync(fd);
      throw error;
    }
  }

  /**
   * Looks up the interface index of a link.
   * @throws NetlinkError ENODEV when there is no such link
   */
  indexOf(namespace: NamespaceKey, link: string): number {
    const { indexes, socket } = this.get(namespace);
    const known = indexes.get(link);
    if (known !== undefined) return known;
    const index = socket.linkIndex(link);
    indexes.set(link, index);
    return index;
  }

  /** Clears the indexes of all namespaces, because the peer of a removed veth is deleted as well, in whichever namespace it is. */
  forgetIndexes(): void {
    for (const { indexes } of this.#handles.values()) indexes.clear();
  }

  close(namespace: NamespaceKey): void {
    const opened = this.#handles.get(namespace);
    if (!opened) return;
    this.#handles.delete(namespace);
    opened.socket.close();
    closeSync(opened.fd);
  }

  [Symbol.dispose](): void {
    for (const namespace of [...this.#handles.keys()]) this.close(namespace);
  }
}

/** Opens a descriptor that this module has to close. */
function openDescriptor(namespace: NamespaceKey): number {
  return openNamespace(namespace).fd;
}
