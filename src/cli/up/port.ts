/** Implements `tsctl port`. */
import { PortConfig_PublishMode as PublishMode } from "../../api/generated/docker/swarmkit/v1/types.js";
import { bracketed } from "../../model/ports/host-address.js";
import { publishingOf, restrictionOf } from "../../model/ports/publish-label.js";
import { listNodes, listTasks, nodeName } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printJson, printRemarks } from "../render/list.js";
import { servicePorts } from "../service/list.js";
import { bestTask, isRunning } from "../task/running.js";
import { oneOf, parseWhole } from "../values/amount.js";
import { formatTaskPorts, protocolName } from "../values/port.js";
import { addServicesFlags } from "./project-flags.js";
import { openProject } from "./project-services.js";

const showPort: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const target = parseWhole(invocation.args[1]!, "PORT", 1);
  const protocol =
    flags.value("--protocol", (text, flag) => oneOf("tcp", "udp", "sctp")(text.toLowerCase(), flag)) ?? "tcp";
  const index = flags.value("--index", (text, flag) => parseWhole(text, flag, 1));
  const { connection, named } = await openProject(
    { ...invocation, args: invocation.args.slice(0, 1) },
    'use "tsctl service ls"',
  );
  const { name, live } = named[0]!;
  if (!live) throw new CommandError(`service ${name} is not deployed; to deploy it, run "tsctl up ${name}"`);
  const [tasks, nodes] = await Promise.all([listTasks(connection, { serviceIds: [live.id] }), listNodes(connection)]);
  const task = bestTask(
    tasks.filter((one) => isRunning(one) && (!index || one.slot === index)),
    nodes,
  );
  if (!task)
    throw new CommandError(
      `service ${name} has no running ${index ? `replica ${index}` : "task"}; to see its tasks, run "tsctl ps -a ${name}"`,
    );
  // The node chooses the number of a port in host mode that the file leaves open.
  const ports = [...servicePorts(live), ...(task.status?.portStatus?.ports ?? [])].filter(
    ({ publishedPort }) => publishedPort > 0,
  );
  const port = ports.find((one) => one.targetPort === target && protocolName(one.protocol) === protocol);
  const [address] = (port && (restrictionOf(publishingOf(task)).addressesOf(port) ?? ["0.0.0.0"])) ?? [];
  if (!port || !address) {
    const others = [...new Set(formatTaskPorts(task, ports))].join(", ");
    throw new CommandError(
      `service ${name} does not publish port ${target}/${protocol}${others && `; it publishes ${others}`}`,
    );
  }
  if (invocation.settings.format === "json") printJson(invocation, { address, port: port.publishedPort });
  else invocation.terminal.write(`${bracketed(address)}:${port.publishedPort}\n`);
  const node = nodes.find(({ id }) => id === task.nodeId);
  if (port.publishMode === PublishMode.HOST && node && nodes.length > 1)
    printRemarks(invocation, [`the port is open only on node ${nodeName(node)}`], "tsctl ps");
};

/** Defines `tsctl port` and its flags. */
export const PORT_COMMAND: CommandDefinition = {
  configure: (command) =>
    addServicesFlags(command)
      .option("--protocol <protocol>", "Protocol of the port: tcp, udp or sctp (default: tcp)")
      .option("--index <replica>", "Show the port of this replica of the service"),
  helpText: "\nExample:\n  tsctl port web 80",
  run: showPort,
};
