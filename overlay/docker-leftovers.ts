/**
 * Frees the VNI of a network that dockerd had on this host before it became a tswarm node. A dockerd that stops while tasks run may leave the
 * network's namespace mounted, and removes it only when it creates that network again.
 */
import { closeSync, openSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { deleteLink, RouteSocket } from "../native-bindings/route/index.js";
import { inNamespace } from "../netns/namespace.js";

/** Docker names the namespace by a counter, a hyphen and the network's id, cut to this length. */
const NAME_LENGTH = 12;

/**
 * Deletes the VXLAN devices with a VNI from Docker's namespaces of the same network. The calling thread must be in the underlay.
 * @returns whether there were any
 */
export function removeDockerVxlans(networkId: string, vni: number, port: number): boolean {
  let isRemoved = false;
  for (const path of dockerNamespaces(readFileSync("/proc/thread-self/mountinfo", "utf8"), networkId)) {
    using underlay = openFile("/proc/thread-self/ns/net");
    using namespace = openFile(path);
    using socket = inNamespace(namespace.fd, () => RouteSocket.open());
    for (const { name, vxlan, linkNamespaceId } of socket.links({ kind: "vxlan" })) {
      if (vxlan?.vni !== vni || vxlan.port !== port || linkNamespaceId !== socket.namespaceId(underlay.fd)) continue;
      socket.execute(deleteLink({ name }));
      isRemoved = true;
    }
  }
  return isRemoved;
}

/** Finds the namespaces among all mounts, since the engine's folder for them can be configured. See proc_pid_mountinfo(5). */
function dockerNamespaces(mountInfo: string, networkId: string): readonly string[] {
  return mountInfo.split("\n").flatMap((line) => {
    const [, , , root = "", path = ""] = line.split(" ");
    const counter = /^\d+-/.exec(basename(path))?.[0];
    const isOfNetwork = counter !== undefined && basename(path) === (counter + networkId).slice(0, NAME_LENGTH);
    return isOfNetwork && root.startsWith("net:[") ? [path] : [];
  });
}

function openFile(path: string): Disposable & { readonly fd: number } {
  const fd = openSync(path, "r");
  return { fd, [Symbol.dispose]: () => closeSync(fd) };
}
