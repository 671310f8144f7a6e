/**
 * Finds the VXLAN devices that use a VNI. The kernel allows one device per VNI and UDP port in an underlay, whichever namespace
 * the device itself is in.
 */
import { closeSync, openSync } from "node:fs";
import { deleteLink, type Link, RouteSocket } from "../native-bindings/route/index.js";
import { inNamespace, listNamespaces, namespaceExists, openNamespace } from "../netns/namespace.js";
import { describeNamespace } from "./apply-report.js";
import { HOST, type NamespaceKey } from "./kernel-objects.js";
import { roleOfNamespace } from "./names.js";

export interface VniHolder {
  /** The namespace that the device is in. */
  readonly place: NamespaceKey;
  readonly link: string;
  /** Whether the device is in the namespace of a network of this node, so that no other program can need it. */
  readonly ours: boolean;
}

/**
 * Searches the underlay and all named namespaces for the VXLAN devices that use a VNI.
 * @param underlay name of the namespace that the calling thread is in
 * @returns the devices with this VNI and port whose UDP socket is in that namespace
 */
export function findVniHolders(
  nodeId: string,
  vni: number,
  port: number,
  underlay: NamespaceKey = HOST,
): readonly VniHolder[] {
  const holds = ({ vxlan }: Link) => vxlan?.vni === vni && vxlan.port === port;
  const underlayFd = openSync("/proc/thread-self/ns/net", "r");
  try {
    using underlaySocket = RouteSocket.open();
    const holders: VniHolder[] = underlaySocket
      .links({ kind: "vxlan" })
      .filter((link) => holds(link) && link.linkNamespaceId === undefined)
      .map(({ name }) => ({ place: underlay, link: name, ours: false }));
    for (const place of listNamespaces()) {
      if (!namespaceExists(place)) continue;
      using namespace = openNamespace(place);
      const ours = roleOfNamespace(nodeId, place) === "network";
      using socket = inNamespace(namespace, () => RouteSocket.open());
      for (const link of socket.links({ kind: "vxlan" })) {
        if (!holds(link) || link.linkNamespaceId !== socket.namespaceId(underlayFd)) continue;
        holders.push({ place, link: link.name, ours });
      }
    }
    return holders;
  } finally {
    closeSync(underlayFd);
  }
}

/** Deletes a VXLAN device, so that its VNI can be used again. */
export function removeVniHolder({ place, link }: VniHolder): void {
  using namespace = openNamespace(place);
  using socket = inNamespace(namespace, () => RouteSocket.open());
  socket.execute(deleteLink({ name: link }));
}

/** The VNI is used by a VXLAN device that this node did not create. */
export class VniTakenError extends Error {
  override readonly name = "VniTakenError";
  readonly code = "EEXIST";

  constructor(
    readonly vni: number,
    readonly port: number,
    readonly holders: readonly VniHolder[],
    cause: Error,
  ) {
    const named = holders.map(({ place, link }) => `${link} in ${describeNamespace(place)}`);
    const who = named.length > 0 ? named.join(", ") : "a device in an unnamed namespace";
    super(`VNI ${vni} on UDP port ${port} is in use by ${who}, which does not belong to this node`, { cause });
  }
}
