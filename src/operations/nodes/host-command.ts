/** Lets advice run a command on a node's host with the login that the user has. The module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { quote } from "../../model/text/shell-quote.js";
import type { Connection } from "../connection.js";

/** As a symbol, the key stays in copies of a node, but appears in no JSON and in no request. */
const LOGIN = Symbol("login");

type NodeWithLogin = Node & { readonly [LOGIN]?: string };

/** Returns the node with its login, if the connection knows one. */
export function withLogin({ loginOf }: Pick<Connection, "loginOf">, node: Node): NodeWithLogin {
  const login = loginOf?.(node);
  return login === undefined ? node : { ...node, [LOGIN]: login };
}

/** Writes the command line. @param address the host's, for a node without a login */
export function hostCommand(node: NodeWithLogin, address: string, command: string): string {
  return `${node[LOGIN] ?? `ssh ${quote(address)}`} ${command}`;
}
