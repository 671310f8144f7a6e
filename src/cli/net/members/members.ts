import type { Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeMembersService } from "../../../api/generated/tswarm/v1/members.js";
import { DEFAULT_DATA_PATH_PORT } from "../../../model/network/data-path.js";
import { ClientError, unlessFailed } from "../../../operations/failure.js";
import { findNode, listClusters, listNodes, nodeName } from "../../../operations/objects.js";
import type { CommandDefinition } from "../../command-maker.js";
import { CommandError } from "../../failure.js";
import { nonEmpty } from "../../flag-reader.js";
import type { Action, Invocation } from "../../invocation.js";
import { withTemplates } from "../../leaf-command.js";
import { printJson, printList } from "../../render/list.js";
import { visible } from "../../render/table.js";
import { printWarnings } from "../../render/warnings.js";
import { proseLines } from "../prose.js";
import { disagreements } from "./disagreements.js";
import { withDockerMembers } from "./docker-members.js";
import { PEER_COLUMNS, peerRows, summaryColumns, viewJson } from "./tables.js";
import { type AnsweredView, askForViews, hasAnswered, type NodeView } from "./views.js";

/** The limit on sentences below the summary, so that the most important stay on the screen. */
const MAX_SENTENCES = 12;

/** Implements `tsctl net members [NODE]`. */
const showMembers: Action = async (invocation) => {
  const argument = invocation.args[0] === undefined ? undefined : nonEmpty(invocation.args[0], "NODE");
  let nodes: readonly Node[] = [];
  try {
    const connection = await invocation.connect();
    nodes = await listNodes(connection);
    if (connection.staleMs > 0) throw new CommandError("the managers have no leader");
    const asked = argument === undefined ? nodes : [await findNode(connection, argument)];
    const views = (await askForViews(connection, asked)).map((view) => withDockerMembers(view, nodes));
    const only = argument === undefined ? undefined : views[0];
    if (!only) await printSummary(invocation, views, hostnamesOf(nodes));
    else if (hasAnswered(only)) await printView(invocation, only, hostnamesOf(nodes));
    else throw new CommandError(only.reason);
  } catch (error) {
    // Gossip matters most while no manager answers, and this node's own view needs none.
    const own = error instanceof ClientError ? await unlessFailed(ownView(invocation, argument)) : undefined;
    if (!own) throw error;
    if (argument === undefined) {
      const reason = nodes.length > 0 ? (error as Error).message : "no manager can be reached through this node";
      printWarnings(invocation.terminal, [
        `the output shows only what the node ${own.hostname} knows about its peers; ${reason}`,
      ]);
    }
    await printView(invocation, own, hostnamesOf(nodes));
  }
};

/** Defines `tsctl net members` and its flags. */
export const NET_MEMBERS_COMMAND: CommandDefinition = {
  configure(command) {
    withTemplates(command).option("--no-trunc", "Show all columns, and do not shorten values");
  },
  helpText:
    "\nWithout a manager, only this node's own view is shown.\n\nExamples:\n  tsctl net members\n  tsctl net members host2\n  tsctl net members self --format json",
  run: showMembers,
};

function hostnamesOf(nodes: readonly Node[]): ReadonlyMap<string, string> {
  return new Map(nodes.map((node) => [node.id, nodeName(node) || node.id]));
}

/** Asks the daemon of this node. @returns undefined when the argument names another node, or the daemon has no view for this user */
async function ownView(invocation: Invocation, argument: string | undefined): Promise<AnsweredView | undefined> {
  const daemon = await invocation.connectNode();
  const view = await daemon.call(NodeMembersService.view, { nodeId: "" });
  const { nodeId: id, hostname } = await invocation.nodeInfo();
  const isMeant = [undefined, "self", hostname, id].includes(argument);
  return isMeant ? { id, hostname, status: "answered", view } : undefined;
}

async function printSummary(
  invocation: Invocation,
  views: readonly NodeView[],
  hostnames: ReadonlyMap<string, string>,
): Promise<void> {
  const { terminal, settings } = invocation;
  const [cluster] = await listClusters(await invocation.connect());
  await printList(invocation, {
    rows: views,
    columns: summaryColumns(views),
    id: ({ id }) => id,
    json: (node) => viewJson(node, hostnames),
    fields: { ID: ({ id }) => id },
  });
  if (settings.format === "json" || settings.template !== undefined) return;
  const all = disagreements(views, cluster?.VXLANUDPPort || DEFAULT_DATA_PATH_PORT);
  if (all.length === 0) return;
  const shown = invocation.flags.trunc === false ? all : all.slice(0, MAX_SENTENCES);
  const more = all.length > shown.length ? [`and ${all.length - shown.length} more: see --no-trunc`] : [];
  // Programs read the table too, so remarks go to standard error, as below other lists.
  terminal.writeError(`\n${proseLines([...shown, ...more])}`);
}

async function printView(
  invocation: Invocation,
  node: AnsweredView,
  hostnames: ReadonlyMap<string, string>,
): Promise<void> {
  if (invocation.settings.format === "json") return printJson(invocation, [viewJson(node, hostnames)]);
  await printList(invocation, {
    rows: peerRows(node.view, invocation.settings.resolveNames ? hostnames : new Map()),
    columns: PEER_COLUMNS,
    id: ({ id }) => id,
    json: () => ({}),
    fields: { ID: ({ id }) => visible(id) },
  });
  const { problem } = node.view;
  if (problem !== "") invocation.terminal.writeError(`\n${proseLines([`${node.hostname}: no gossip: ${problem}`])}`);
}
