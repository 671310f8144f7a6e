/** Takes a removed node out of the contexts, so that no later command logs in to a host that may have been given away. */
import { CommandError, UsageError } from "../failure.js";
import { addressesOf, type Context, type Environment, readContexts } from "./contexts.js";
import { changeContexts } from "./save.js";

/** @returns warnings, since the node is gone whether or not the file can be changed */
export function forgetNode(env: Environment, nodeId: string): string[] {
  try {
    if (!Object.values(readContexts(env).contexts).some(({ nodes }) => nodes?.[nodeId])) return [];
    changeContexts(env, (known) => {
      const entries = Object.entries(known.contexts).map(([name, context]) => [name, withoutNode(context, nodeId)]);
      return { ...known, contexts: Object.fromEntries(entries) };
    });
    return [];
  } catch (error) {
    if (!(error instanceof CommandError || error instanceof UsageError)) throw error;
    return [`cannot remove the node's SSH address from the context; ${error.message}`];
  }
}

/** A context keeps its last address, and one that a newer node of the same host has too. */
export function withoutNode(context: Context, nodeId: string): Context {
  const { [nodeId]: address, ...nodes } = context.nodes ?? {};
  if (address === undefined) return context;
  const isReused = Object.values(nodes).includes(address);
  const [socket = context.socket, ...fallbacks] = addressesOf(context).filter((one) => isReused || one !== address);
  return { ...context, socket, fallbacks, nodes };
}
