/** Implements `tsctl node retire NODE`. Each step begins from the cluster as it is, so the same command continues a run that has stopped. */

import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeDepartureService } from "../../api/generated/tswarm/v1/departure.js";
import { isDown } from "../../diagnosis/facts.js";
import { hasEnded } from "../../model/task-states.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { nameList } from "../../operations/name-list.js";
import { askDrainPlan, drainWarnings, stopDelay } from "../../operations/nodes/drain-plan.js";
import { findNode, listTasks, nodeName, readManagerStatus, taskName } from "../../operations/objects.js";
import { type PollOptions, pollOrFail } from "../../operations/poll.js";
import { leftByDrain } from "../../operations/volumes/left-data-warnings.js";
import { listPins } from "../../operations/volumes/pins.js";
import { heldBy } from "../../operations/volumes/volume-states.js";
import { addBudgetFlag } from "../budget-flag.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { CommandError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import { confirmOnTerminal } from "../hosts/confirm.js";
import type { Action, Invocation } from "../invocation.js";
import { printChanged } from "../render/list.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { wrap } from "../render/wrap.js";
import { followOperation, tell } from "../volume/follow-operation.js";
import { drainWithVolumes } from "./move-volumes.js";
import { dataOn, writtenOn } from "./retire-data.js";
import { observeNode } from "./retire-facts.js";
import { refuseNewestCopies } from "./retire-holds.js";
import { isManager, planRefusal, type RetirementFacts, retirementRefusal, retirementText } from "./retire-plan.js";
import { restoreAndRetire } from "./retire-restore.js";
import { afterRemoval, demote, STEP_TIMEOUT_MS } from "./retire-steps.js";
import { waitForMembers } from "./wait-for-members.js";

/** The leader would wait longer for a node that has left already. The leaving goes on without the call. */
const ASK_TIMEOUT_MS = 3000;

const UNPLANNED =
  "tsctl continues without knowing whether other nodes can take all of this node's tasks and volumes; the leader runs Docker, which cannot check this, so only the placement constraints were checked";

const retireNode: Action = async (invocation) => {
  const { terminal } = invocation;
  const flags = new FlagReader(invocation.flags);
  if (flags.isSet("--restore")) flags.refuse(["--ignore-budget"], "cannot be combined with --restore");
  else flags.refuse(["--accept-loss"], "requires --restore");
  const connection = await invocation.connect();
  const node = await findNode(connection, invocation.args[0]!);
  await refuseNewestCopies(connection, node);
  if (flags.isSet("--restore")) return restoreAndRetire(invocation, connection, node);
  const name = nodeName(node) || node.id;
  const facts = await observe(invocation, connection, node);
  const refusal = retirementRefusal(facts);
  if (refusal) throw new CommandError(`${refusal}; nothing was changed`);
  // A node that cannot be told to leave must not be drained first.
  if (!isDown(node)) await connection.call(NodeDepartureService.leave, { nodeId: node.id, checkOnly: true });
  for (const line of retirementText(facts)) {
    terminal.writeError(`${wrap(visible(line), terminal.columns()).join("\n")}\n`);
  }
  printWarnings(terminal, facts.plan || isDown(node) ? drainWarnings(facts.plan) : [UNPLANNED]);
  // The drain repeats these, but the operator has to see them before the question.
  const isDryRun = invocation.flags.dryRun === true;
  if (isDryRun || (terminal.input.isTerminal && invocation.flags.yes !== true)) {
    printWarnings(terminal, await leftByDrain(connection, node, true));
  }
  if (isDryRun) return;
  await confirmOnTerminal(invocation);
  if (!isDown(node)) {
    await drainWithVolumes(
      invocation,
      connection,
      node,
      (spec) => ({ ...spec, availability: Availability.DRAIN }),
      true,
    );
    await waitForMembers(invocation, connection, node);
  }
  const outcome = () => `${name} is drained; to continue, run the same command again`;
  await followOperation(invocation, connection, outcome, async (reader, options) => {
    const step = { ...options, waitTimeoutMs: options.waitTimeoutMs ?? STEP_TIMEOUT_MS };
    await checkNoVolumes(reader, node);
    if (!isDown(node)) {
      await waitForTasks(invocation, reader, node, options);
      if (facts.plan) await checkNotNeeded(reader, node);
    }
    if (isManager(node)) await demote(invocation, connection, reader, node, step);
    await leave(invocation, connection, reader, node, step);
    await connection.call(ControlService.removeNode, { nodeId: node.id, force: false });
  });
  afterRemoval(invocation, node, facts.nodes);
  tell(
    invocation,
    `${name} was removed; no volume data was deleted from the host's disk, not even the old copies of volumes that were moved`,
  );
  printChanged(invocation, [{ id: node.id, name }], "name");
};

/** Defines `tsctl node retire` and its flags. */
export const NODE_RETIRE_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--restore", "Retire a node whose host has failed, and restore its data from backups on other nodes")
      .option(
        "--accept-loss <name>",
        "With --restore, accept that this volume, folder or file is lost (repeatable)",
        repeated,
      )
      .option("--dry-run", "Show the plan, but change nothing")
      .option("-y, --yes", "Do not ask for confirmation");
    addBudgetFlag(command);
  },
  helpText: `
The command moves the node's volumes to other nodes. Then it drains and demotes the node, and removes it from the cluster and from your contexts. No data is deleted from its host.

For a dead host, add --restore, and make sure that the host is off. Its volumes, folders and files are restored from their newest backups, its services start on other nodes, and the node is removed. A service whose data has no backup stays down until you accept that loss with --accept-loss. --yes does not accept it.

Examples:
  tsctl node retire host3
  tsctl node retire --restore host3
  tsctl node retire --restore --accept-loss shop_cache host3`,
  run: retireNode,
};

async function observe({ settings }: Invocation, connection: Connection, node: Node): Promise<RetirementFacts> {
  const [known, answering] = await Promise.all([observeNode(connection, node), readManagerStatus(connection)]);
  const { nodes, services, tasks, pins } = known;

  const { socket } = settings;
  const isAnswering = socket.kind === "tcp" ? socket.host === node.status?.addr : answering?.nodeId === node.id;
  const isOnlyWayIn = isAnswering && !(socket.kind === "ssh" && socket.hosts.length > 1);
  const volumes = heldBy(node.id, pins).map(({ name }) => name);
  const plan = await askDrainPlan(connection, node.id, isDown(node) ? [] : volumes, settings.longTimeoutMs);
  const unpinned = dataOn(known).filter(({ volume }) => volume === undefined);
  // The leader has looked into the directories for its plan.
  const directories = writtenOn(node.id, await listPins(connection));
  return { node, nodes, services, tasks, volumes, unpinned, directories, isOnlyWayIn, plan };
}

/** A pin without a service may name a volume that is gone, but one that a service uses has stayed for its siblings' sake. */
async function checkNoVolumes(connection: Connection, node: Node): Promise<void> {
  const held = heldBy(node.id, await listPins(connection)).filter(({ services }) => services.length > 0);
  if (held.length === 0) return;
  throw new ClientError(
    `the node cannot be retired while it holds volume ${nameList(held.map(({ name }) => name))}; add a node, or run "tsctl volume move VOLUME --to NODE"`,
  );
}

/** The cluster may have changed since the plan was made, and the next steps cannot be undone. */
async function checkNotNeeded(connection: Connection, node: Node): Promise<void> {
  const plan = await askDrainPlan(connection, node.id);
  const refusal = plan && planRefusal(plan);
  if (refusal) throw new ClientError(refusal);
}

async function waitForTasks(invocation: Invocation, connection: Connection, node: Node, options: PollOptions) {
  const told = new Set<string>();
  let left: readonly Task[] = [];
  const attempt = async () => {
    left = (await listTasks(connection, { nodeIds: [node.id] })).filter(
      (task) => task.serviceId !== "" && !hasEnded(task),
    );
    if (left.length === 0) return true;
    if (isDown(await findNode(connection, node.id)))
      throw new ClientError(
        "the node was not retired, because it went down before its tasks stopped; when the node is back, run the same command again",
      );
    // One task is explained at a time, so that a node with many does not fill the screen.
    const first = left.reduce((one, other) => (one.id < other.id ? one : other));
    const tasks = await listTasks(connection, { serviceIds: [first.serviceId] });
    const line = `waiting for ${taskName(first)} to stop${stopDelay(first, tasks)}`;
    if (!told.has(line)) tell(invocation, line);
    told.add(line);
    return undefined;
  };
  await pollOrFail(
    options,
    attempt,
    (time) => `${nameList(left.map(taskName))} did not stop within ${time} (--timeout)`,
  );
}

async function leave(invocation: Invocation, writer: Connection, reader: Connection, node: Node, options: PollOptions) {
  if (!isDown(node)) tell(invocation, `${nodeName(node)} is leaving`);
  let reason = "";
  const attempt = async () => {
    if (isDown(await findNode(reader, node.id))) return true;
    // Success cuts the call off. A node refuses while its manager is still stopping.
    await writer
      .call(NodeDepartureService.leave, { nodeId: node.id, checkOnly: false }, ASK_TIMEOUT_MS)
      .catch((error: unknown) => {
        if (!(error instanceof ClientError)) throw error;
        reason = error.message;
      });
    return undefined;
  };
  await pollOrFail(options, attempt, (time) => `the node has not left within ${time}: ${reason}`);
}
