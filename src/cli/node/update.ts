import { NodeSpec_Availability as Availability, type NodeSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { labelWarnings } from "../../model/labels/label-faults.js";
import { changeNode } from "../../operations/nodes/change-node.js";
import { strandedByUpdate } from "../../operations/nodes/stranded.js";
import { findNode, nodeName } from "../../operations/objects.js";
import { addBudgetFlag } from "../budget-flag.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { ExitCode, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import { forEachArgument } from "../inspect.js";
import type { Action } from "../invocation.js";
import { warnOfNodeChange } from "../member-warnings.js";
import { printChanged } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { oneOf } from "../values/amount.js";
import { parseLabels } from "../values/pair.js";
import { parseAvailability } from "./change.js";
import { drainWithVolumes } from "./move-volumes.js";
import { waitForMembers } from "./wait-for-members.js";

const ROLES = { manager: NodeRole.MANAGER, worker: NodeRole.WORKER } as const;

/** Implements `tsctl node update NODE…`. */
export const updateNodeCommand: Action = async (invocation) => {
  const change = readChange(invocation.flags);
  const movesVolumes = invocation.flags.moveVolumes === true;
  const drains = new FlagReader(invocation.flags).value("--availability", parseAvailability) === Availability.DRAIN;
  const connection = await invocation.connect();
  const changed: { id: string; name: string }[] = [];
  const failed = await forEachArgument(invocation, async (argument) => {
    const node = await findNode(connection, argument);
    if (movesVolumes) await drainWithVolumes(invocation, connection, node, change);
    else {
      if (node.spec) printWarnings(invocation.terminal, await strandedByUpdate(connection, node, change(node.spec)));
      if (node.spec) await warnOfNodeChange(invocation, connection, node, change(node.spec));
      await changeNode(connection, node, change);
    }
    if (drains) await waitForMembers(invocation, connection, node);
    changed.push({ id: node.id, name: nodeName(node) });
  });
  const added = parseLabels(new FlagReader(invocation.flags).texts("--label-add"), "--label-add");
  if (changed.length > 0) printWarnings(invocation.terminal, labelWarnings("node", added));
  printChanged(invocation, changed, "name");
  return failed ? ExitCode.failure : ExitCode.success;
};

/** Defines `tsctl node update` and its flags. */
export const NODE_UPDATE_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option(
        "--availability <availability>",
        "Availability of the node: active, pause (no new tasks) or drain (no tasks)",
      )
      .option("--move-volumes", "With drain, first move the node's pinned volumes to other nodes")
      .option("--role <role>", "Role of the node (worker, manager)")
      .option("--label-add <key=value>", "Add or update a node label (repeatable)", repeated)
      .option("--label-rm <key>", "Remove a node label (repeatable)", repeated);
    addBudgetFlag(command);
  },
  helpText: `
Examples:
  tsctl node update --label-add disk=ssd host2
  tsctl node update --availability drain --move-volumes host2`,
  run: updateNodeCommand,
};

/** Reads the flags, and returns a function that changes a node's specification. @throws UsageError */
function readChange(values: Readonly<Record<string, unknown>>): (spec: NodeSpec) => NodeSpec {
  const flags = new FlagReader(values);
  const availability = flags.value("--availability", parseAvailability);
  const role = flags.value("--role", oneOf("manager", "worker"));
  const added = parseLabels(flags.texts("--label-add"), "--label-add");
  const removed = flags.values("--label-rm", nonEmpty);
  if (availability !== Availability.DRAIN)
    flags.refuse(["--move-volumes", "--ignore-budget"], "requires --availability drain");
  if (availability === undefined && !role && Object.keys(added).length === 0 && removed.length === 0)
    throw new UsageError("nothing to update; specify --availability, --role, --label-add or --label-rm");
  return (spec) => {
    const { name = "", indices = [], labels = {} } = spec.annotations ?? {};
    const kept = Object.entries(labels).filter(([key]) => !removed.includes(key));
    const missing = removed.find((key) => !Object.hasOwn(labels, key));
    if (missing !== undefined) throw new UsageError(`--label-rm: the node has no label ${missing}`);
    return {
      ...spec,
      annotations: { name, indices, labels: { ...Object.fromEntries(kept), ...added } },
      ...(availability === undefined ? {} : { availability }),
      ...(role ? { desiredRole: ROLES[role] } : {}),
    };
  };
}
