/** Implements `tsctl logs`. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { listTasks, serviceName } from "../../operations/objects.js";
import { StackNames } from "../../stacks/compose/names.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { addLogFlags, readLogFlags } from "../logs/log-flags.js";
import { showLogs } from "../logs/logs.js";
import { readOrRefuse } from "../stack/files.js";
import { showStackLogs } from "../stack/logs.js";
import { parseWhole } from "../values/amount.js";
import { addServicesFlags } from "./project-flags.js";
import { notDeployedText, openProject, type ProjectService } from "./project-services.js";

const logs: Action = async (given) => {
  const invocation = asCompose(given);
  const flags = readLogFlags(invocation);
  const index = new FlagReader(given.flags).value("--index", (text, flag) => parseWhole(text, flag, 1));
  if (index && given.args.length !== 1) throw new UsageError("--index: name exactly one service");
  const { stack, connection, services, named } = await openProject(given, 'use "tsctl service logs SERVICE"');
  if (!services.some(({ live }) => live)) throw new CommandError(notDeployedText(stack));
  const missing = named.find(({ live }) => !live);
  if (missing) throw new CommandError(`service ${missing.name} is not deployed, so it has no logs`);
  if (index) {
    const { name, live } = named[0]!;
    const tasks = (await listTasks(connection, { serviceIds: [live!.id] })).filter(({ slot }) => slot === index);
    if (tasks.length === 0)
      throw new CommandError(
        `service ${name} has no replica ${index}; to list its replicas, run "tsctl ps -a ${name}"`,
      );
    const selector = { serviceIds: [], nodeIds: [], taskIds: tasks.map(({ id }) => id) };
    return showLogs(invocation, flags, connection, { selector, tasks });
  }
  const names = new StackNames(stack, "compose");
  const isHidden = ({ written, isActive }: ProjectService) =>
    written !== undefined && (!isActive || written.get("attach")?.flag() === false);
  const hidden = readOrRefuse(() => services.filter(isHidden)).map(({ name }) => names.fit(names.of(name)));
  const isShown = (one: Service) =>
    named.length > 0 ? named.some(({ live }) => live!.id === one.id) : !hidden.includes(serviceName(one));
  if (!services.some(({ live }) => live && isShown(live)))
    throw new CommandError(
      "there are no logs to show by default; each deployed service has attach: false or an inactive profile; name the services whose logs you want",
    );
  return showStackLogs(invocation, flags, stack, isShown);
};

/** Compose writes both streams of a container to its standard output, so that a pipe gets all lines. */
function asCompose({ terminal, flags, ...invocation }: Invocation): Invocation {
  const hasColour = terminal.hasColour && flags.color !== false;
  return {
    ...invocation,
    flags: { ...flags, raw: flags.raw ?? flags.logPrefix === false },
    terminal: { ...terminal, hasColour, pass: (data) => terminal.pass(data, "output") },
  };
}

/** Defines `tsctl logs` and its flags. */
export const LOGS_COMMAND: CommandDefinition = {
  configure(command) {
    addLogFlags(command)
      .option("--index <replica>", "Only show this replica of the service")
      .option("--no-color", "Produce monochrome output")
      .option("--no-log-prefix", "The same as --raw");
    addServicesFlags(command, "--file");
  },
  helpText: "\nExamples:\n  tsctl logs -f --tail 20 web\n  tsctl -f production.yaml logs --since 10m",
  run: logs,
};
