/** Records a cluster's managers in its context, so that the context outlasts the manager that it was created for. */
import { lstatSync } from "node:fs";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { attempt } from "../../async/attempt.js";
import { within } from "../../async/timeout.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError, unlessFailed } from "../../operations/failure.js";
import { listNodes } from "../../operations/objects.js";
import { addressesOf, type Context, contextsFile, type Environment } from "./contexts.js";
import { learnedOf, usableAddresses } from "./learned.js";
import { changeContexts } from "./save.js";

/** How long a command that has finished waits for the list of managers. */
const LINGER_MS = 2000;

/**
 * Asks for the managers beside the command's own calls, and not after them, because the command may demote the manager
 * that answers. A failure does not concern the command, and the next one tries again.
 * @param used the context with which the connection was opened
 * @returns the function to await before the connection is closed
 */
export function learnManagers(
  connection: Connection,
  env: Environment,
  name: string,
  used: Context,
): () => Promise<unknown> {
  const learning = unlessFailed(listNodes(connection, { roles: [NodeRole.MANAGER] })).then((nodes = []) => {
    const addresses = nodes.flatMap(({ managerStatus }) => managerStatus?.addr || []);
    // A manager without a leader may not know who has joined since.
    if (addresses.length === 0 || connection.staleMs > 0) return;
    const learned = usableAddresses(used, addresses);
    if (learned.join() !== learnedOf(used).join() && isOwnFile(env))
      attempt(() => save(env, name, used, learned), ClientError);
  });
  return () => within(LINGER_MS, learning);
}

/** The file is replaced. That would cut a link, and under sudo it would take the file from its owner. */
function isOwnFile(env: Environment): boolean {
  const file = attempt(() => lstatSync(contextsFile(env) ?? ""));
  return file?.isFile() === true && file.uid === (process.geteuid?.() ?? file.uid);
}

function save(env: Environment, name: string, used: Context, learned: readonly string[]): void {
  changeContexts(env, (known) => {
    const context = known.contexts[name];
    // Another command may have given the name to another cluster meanwhile.
    if (!context || context.certificate !== used.certificate) return known;
    if (addressesOf(context).join() !== addressesOf(used).join()) return known;
    return { ...known, contexts: { ...known.contexts, [name]: { ...context, learned } } };
  });
}
