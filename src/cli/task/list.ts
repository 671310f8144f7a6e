import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { findNode, findService, listTasks, SELF } from "../../client/objects.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { ExitCode } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import { forEachArgument } from "../inspect.js";
import type { Action } from "../invocation.js";
import { addListFlags } from "../render/list.js";
import { addTaskFilterFlag, readTaskFilter } from "./filter.js";
import { printTasks } from "./print.js";

/** Implements `tsctl task ls`. */
export const listTasksCommand: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const serviceFlags = flags.values("--service", nonEmpty);
  const nodeFlags = flags.values("--node", nonEmpty);
  const filter = readTaskFilter(flags.texts("--filter"), "--filter");
  const connection = await invocation.connect();
  const services = await Promise.all(serviceFlags.map((argument) => findService(connection, argument)));
  const nodes = await Promise.all(nodeFlags.map((argument) => findNode(connection, argument)));
  const serviceIds = services.map(({ id }) => id);
  const nodeIds = nodes.map(({ id }) => id);
  const tasks = (await listTasks(connection, { serviceIds, nodeIds })).filter(
    (task) =>
      (flags.isSet("--all") || task.desiredState <= TaskState.COMPLETE) &&
      (serviceIds.length === 0 || serviceIds.includes(task.serviceId)) &&
      (nodeIds.length === 0 || nodeIds.includes(task.nodeId)),
  );
  await printTasks(invocation, connection, tasks, filter);
  return undefined;
};

/** Defines `tsctl task ls` and its flags. */
export const TASK_LS_COMMAND: CommandDefinition = {
  configure(command) {
    addListFlags(command).option("-a, --all", "Show all tasks, including those that are stopped or stopping");
    addTaskFilterFlag(command)
      .option("--service <service>", "Only show tasks of this service (repeatable)", repeated)
      .option("--node <node>", "Only show tasks on this node (repeatable)", repeated);
  },
  run: listTasksCommand,
};

/** Implements `tsctl node ps [NODE…]`, which without an argument shows the node of the manager that answers. */
export const listNodeTasks: Action = async (invocation) => {
  const filter = readTaskFilter(new FlagReader(invocation.flags).texts("--filter"), "--filter");
  const connection = await invocation.connect();
  const args = invocation.args.length > 0 ? invocation.args : [SELF];
  const nodeIds: string[] = [];
  const failed = await forEachArgument({ ...invocation, args }, async (argument) => {
    nodeIds.push((await findNode(connection, argument)).id);
  });
  if (nodeIds.length === 0) return ExitCode.failure;
  const tasks = (await listTasks(connection, { nodeIds })).filter(({ nodeId }) => nodeIds.includes(nodeId));
  await printTasks(invocation, connection, tasks, filter);
  return failed ? ExitCode.failure : ExitCode.success;
};

/** Defines `tsctl node ps` and its flags. */
export const NODE_PS_COMMAND: CommandDefinition = {
  configure(command) {
    addTaskFilterFlag(addListFlags(command));
  },
  run: listNodeTasks,
};

/** Implements `tsctl service ps SERVICE…`. */
export const listServiceTasks: Action = async (invocation) => {
  const filter = readTaskFilter(new FlagReader(invocation.flags).texts("--filter"), "--filter");
  const connection = await invocation.connect();
  const serviceIds: string[] = [];
  const failed = await forEachArgument(invocation, async (argument) => {
    serviceIds.push((await findService(connection, argument)).id);
  });
  if (serviceIds.length === 0) return ExitCode.failure;
  const tasks = (await listTasks(connection, { serviceIds })).filter(({ serviceId }) => serviceIds.includes(serviceId));
  await printTasks(invocation, connection, tasks, filter);
  return failed ? ExitCode.failure : ExitCode.success;
};

/** Defines `tsctl service ps` and its flags. */
export const SERVICE_PS_COMMAND: CommandDefinition = {
  configure(command) {
    addTaskFilterFlag(addListFlags(command));
  },
  run: listServiceTasks,
};
