/** Finds the load balancer that an earlier run used. Sandboxes outlive the agent, and so do the services in them. */
import { chooseLoadBalancer, type LoadBalancerName } from "../../../../ipvs/choose.js";
import { IpvsSocket } from "../../../../native-bindings/ipvs/socket.js";
import {
  inNamespace,
  listNamespaces,
  namespaceExists,
  namespacePrefix,
  openNamespace,
} from "../../../../netns/index.js";
import { roleOfNamespace } from "../../../../overlay/names.js";

/** Returns the driver that is in use already. It is kept until the host restarts, because connections would not survive a change. */
export function balancerInUse(nodeId: string): { readonly first?: LoadBalancerName } {
  return sandboxesOf(nodeId).some((name) => inSandbox(name, hasIpvsServices)) ? { first: "ipvs" } : {};
}

/**
 * Clears what the other driver wrote, after an administrator has chosen this one: it would still send packets to tasks that ended long ago.
 */
export function clearOtherBalancer(nodeId: string, chosen: LoadBalancerName): void {
  const other = chosen === "ipvs" ? "nftables" : "ipvs";
  const concerned = sandboxesOf(nodeId).filter((name) => other !== "ipvs" || inSandbox(name, hasIpvsServices));
  if (concerned.length === 0) return;
  const driver = chooseLoadBalancer({ only: other });
  if (driver.name === "none") return;
  for (const name of concerned) inSandbox(name, () => driver.create().clear());
}

function hasIpvsServices(): boolean {
  using socket = IpvsSocket.open();
  return socket !== undefined && socket.services().length > 0;
}

function sandboxesOf(nodeId: string): readonly string[] {
  return listNamespaces(namespacePrefix(nodeId)).filter(
    (name) => roleOfNamespace(nodeId, name) === "sandbox" && namespaceExists(name),
  );
}

function inSandbox<T>(name: string, work: () => T): T {
  using namespace = openNamespace(name);
  return inNamespace(namespace, work);
}
