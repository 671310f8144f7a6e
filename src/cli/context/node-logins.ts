/** Finds the user's logins to the hosts of a cluster, for the commands that advice names. */
import { isIP } from "node:net";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { SocketAddress } from "../../client/socket-address.js";
import { formatSshHost, parseSshHost, type SshHost, sshDestination } from "../../client/ssh/host.js";
import { addressesOf } from "../../model/network/node-addresses.js";
import { visitorAddress } from "../../model/network/visitor-address.js";
import { nodeName } from "../../model/nodes/node-name.js";
import { quote } from "../../model/text/shell-quote.js";
import type { NodeLogin } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { type Environment, readContexts } from "./contexts.js";

/** @returns a function that gives the login to a node's host, if one is known */
export function nodeLogins(socket: SocketAddress, env: Environment): (node: Node) => NodeLogin | undefined {
  const managers = socket.kind === "ssh" ? socket.hosts : [];
  let saved: ReadonlyMap<string, SshHost> | undefined;
  return (node) => {
    saved ??= savedLogins(env);
    const login = saved.get(node.id) ?? likelyLogin(node, managers);
    return login && { host: formatSshHost(login), words: loginWords(login) };
  };
}

/** The ID of a node is unique across clusters, so every context may have it. */
function savedLogins(env: Environment): ReadonlyMap<string, SshHost> {
  try {
    const urls = Object.values(readContexts(env).contexts).flatMap(({ nodes }) => Object.entries(nodes ?? {}));
    return new Map(urls.map(([id, url]) => [id, parseSshHost(url)]));
  } catch (error) {
    // A damaged file must not fail a command that has its address from elsewhere.
    if (error instanceof ClientError) return new Map();
    throw error;
  }
}

/** Takes the manager's login that names the node, or else the first manager's user at the node's address. */
function likelyLogin(node: Node, managers: readonly SshHost[]): SshHost | undefined {
  const [first] = managers;
  if (!first) return undefined;
  const address = visitorAddress(node) ?? node.status?.addr ?? "";
  const names = [nodeName(node), address, ...addressesOf(node)];
  const own = managers.find(({ host }) => names.includes(host));
  return own ?? (isIP(address) === 0 ? undefined : { user: first.user, host: address });
}

/** Most commands for a host need root, and sudo needs a terminal to ask for a password. */
function loginWords(login: SshHost): string {
  const destination = sshDestination(login).map(quote).join(" ");
  return (login.user ?? "root") === "root" ? `ssh ${destination}` : `ssh -t ${destination} sudo`;
}
