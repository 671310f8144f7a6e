/** Lets advice run a command on a node's host with the login that the user has. The module is pure. */
import { isIPv6 } from "node:net";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { quote, tsctl } from "../../model/text/shell-quote.js";
import type { Connection, NodeLogin } from "../connection.js";

/** As a symbol, the key stays in copies of a node, but appears in no JSON and in no request. */
const LOGIN = Symbol("login");

type NodeWithLogin = Node & { readonly [LOGIN]?: NodeLogin };

/** Returns the node with its login, if the connection knows one. */
export function withLogin({ loginOf }: Pick<Connection, "loginOf">, node: Node): NodeWithLogin {
  const login = loginOf?.(node);
  return login === undefined ? node : { ...node, [LOGIN]: login };
}

/** Writes the command line. @param address the host's, for a node without a login */
export function hostCommand(node: NodeWithLogin, address: string, command: string): string {
  return `${node[LOGIN]?.words ?? `ssh ${quote(address)}`} ${command}`;
}

/** Writes the command that upgrades one node. It names the host, since `tsctl upgrade` leaves out a node that is down. */
export function upgradeCommand(node: NodeWithLogin): string {
  const address = node.status?.addr ?? "";
  const host = isIPv6(address) ? `[${address}]` : address || "HOST";
  return tsctl("upgrade", node[LOGIN]?.host ?? `root@${host}`);
}
