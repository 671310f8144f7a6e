/** Finds the SSH addresses of a cluster's nodes in the contexts, and keeps new ones there. */

import { formatSocketAddress, type SocketAddress } from "../../client/socket-address.js";
import { parseSshHost, type SshHost, sshUrl } from "../../client/ssh/host.js";
import { addressesOf, type Environment, readContexts } from "../context/contexts.js";
import { withIdentityFiles } from "../context/identity-files.js";
import { saveNodeHosts } from "../context/save.js";
import type { Host } from "./hosts.js";
import type { UpgradeStep } from "./plan.js";

/** The ID of a node is unique across clusters, so every context may have it. @throws ClientError */
export function knownHost(env: Environment, nodeId: string): SshHost | undefined {
  const url = Object.values(readContexts(env).contexts).find(({ nodes }) => nodes?.[nodeId])?.nodes?.[nodeId];
  return url === undefined ? undefined : parseSshHost(url);
}

/** @param given the key files of the command line, which replace all others @throws ClientError */
export function withKnownKeys(env: Environment, hosts: readonly SshHost[], given: readonly string[]): SshHost[] {
  const contexts = Object.values(readContexts(env).contexts);
  // The managers of the current context come with its keys, and another context may have others for them.
  return hosts.map((host) => withIdentityFiles(host, host.identityFiles ? [] : contexts, given));
}

/**
 * Saves the addresses in the contexts of this cluster.
 * @param socket an address that is known to lead to it, if any @throws CommandError
 */
export function rememberHosts(
  env: Environment,
  steps: readonly UpgradeStep<Host>[],
  socket: SocketAddress | undefined,
): void {
  const hosts = steps.flatMap(({ node, host }) => (host ? [[node.id, host.address] as const] : []));
  const addresses = hosts.map(([, host]) => formatSocketAddress({ kind: "ssh", hosts: [host] }));
  for (const [name, context] of Object.entries(readContexts(env).contexts)) {
    const isOwn =
      (socket && addressesOf(context).join() === formatSocketAddress(socket)) ||
      addressesOf(context).some((address) => addresses.includes(address)) ||
      steps.some(({ node }) => context.nodes?.[node.id]);
    const hasOtherKeys = (host: SshHost) =>
      host.identityFiles !== undefined && String(host.identityFiles) !== String(context.identityFiles?.[sshUrl(host)]);
    const isChanged = hosts.some(([id, host], at) => context.nodes?.[id] !== addresses[at] || hasOtherKeys(host));
    if (isOwn && isChanged) saveNodeHosts(env, name, hosts);
  }
}
