import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Connection } from "../../operations/connection.js";
import { findService, serviceName } from "../../operations/objects.js";
import { changeService } from "../../operations/services/change-service.js";
import { confirmAccess, servicesToConfirm } from "../../operations/services/confirm-access.js";
import { addBudgetFlag, applyBudgetFlag } from "../budget-flag.js";
import { checkAlgorithmSupport } from "../cluster/load-balancer.js";
import type { CommandDefinition } from "../command-maker.js";
import { addEmptyVolumesFlag } from "../empty-volumes-flag.js";
import { UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { warnOfUpdate } from "../member-warnings.js";
import { printChanged } from "../render/list.js";
import { addChoiceFlags } from "../rollback-choices.js";
import { findForUpdate } from "./find-references.js";
import { resolveFor, warnOfImages } from "./image-warnings.js";
import { readNewCommand, refuseImageAsArgument } from "./misplaced-image.js";
import { warnOfPorts } from "./port-warnings.js";
import { addWaitFlags, detachFrom, readWaitFlags, waitForService } from "./progress/wait.js";
import { parseRevision, rollBack, rollBackToRevision, warnOfHalfRelease } from "./roll-back-to.js";
import { addChangeFlags, addForceFlag, asksForChange, readServiceUpdate } from "./spec/update.js";
import { warnOfVolumes } from "./volume-warnings.js";

/** Implements `tsctl service update SERVICE`. */
export const updateService: Action = async (invocation) => {
  const [name = ""] = invocation.args;
  const command = readNewCommand(invocation);
  const waiting = readWaitFlags(invocation.flags);
  const rollback = new FlagReader(invocation.flags).isSet("--rollback");
  const isChange = asksForChange(invocation.flags, command);
  if (rollback && isChange) throw new UsageError("--rollback cannot be combined with other changes");
  if (!rollback && !isChange && invocation.flags.ignoreBudget !== true)
    throw new UsageError("nothing to update; specify at least one flag, or a command after --");
  const update = readServiceUpdate(invocation.flags, command, invocation.terminal.env);
  const connection = await invocation.connect();
  const service = await findService(connection, name);
  refuseImageAsArgument(service, command);
  let after: ServiceSpec | undefined;
  let said: readonly string[] = [];
  if (rollback) {
    await rollBack(invocation, connection, service);
  } else if (isChange) {
    const found = await findForUpdate(invocation, connection, service, update);
    if (service.spec) {
      const spec = update.apply(service.spec, found);
      await checkAlgorithmSupport(connection, spec, service.spec);
      said = await warnOfVolumes(invocation, connection, { current: service, spec });
      await warnOfUpdate(invocation, connection, service, spec, "update");
    }
    const change = (spec: ServiceSpec) => {
      after = update.apply(spec, found);
      return after;
    };
    const { report } = await changeService(connection, service, change, { resolve: resolveFor(update.image) });
    warnOfImages(invocation, report, found.image);
  }
  await applyBudgetFlag(invocation, connection, { $case: "serviceId", value: service.id });
  const changed = { id: service.id, name: serviceName(service) };
  printChanged(invocation, [changed], "name");
  await warnOfPorts(invocation, connection, after, service.spec, said);
  if (waiting.detach) return detachFrom(invocation, connection, [changed]);
  await confirmChange(invocation, connection, service, after);
  const needsAllReplicas = invocation.flags.replicas !== undefined;
  const awaited = { ...changed, rollbackWanted: !isChange, needsAllReplicas };
  return waitForService(invocation, connection, awaited, waiting);
};

/** Defines `tsctl service update` and its flags. */
export const SERVICE_UPDATE_COMMAND: CommandDefinition = {
  configure(command) {
    addForceFlag(command, "Force an update even if no changes require it");
    command.option("--rollback", "Roll back to the previous specification");
    addBudgetFlag(command);
    addChangeFlags(command);
    addWaitFlags(command);
  },
  helpText: `
Examples:
  tsctl service update web --image nginx:1.28
  tsctl service update web --replicas 5
  tsctl service update web --publish-rm 80 --publish-add 8081:80
  tsctl service update web --env-add LEVEL=debug -- node server.js --verbose`,
  run: updateService,
};

/** Implements `tsctl service rollback SERVICE`. */
export const rollBackServiceCommand: Action = async (invocation) => {
  const [name = ""] = invocation.args;
  const waiting = readWaitFlags(invocation.flags);
  const revision = new FlagReader(invocation.flags).value("--to", parseRevision);
  const connection = await invocation.connect();
  const service = await findService(connection, name);
  if (revision === undefined) await rollBack(invocation, connection, service);
  else await rollBackToRevision(invocation, connection, service, revision);
  await warnOfHalfRelease(invocation, connection, service);
  await applyBudgetFlag(invocation, connection, { $case: "serviceId", value: service.id });
  const changed = { id: service.id, name: serviceName(service) };
  printChanged(invocation, [changed], "name");
  if (waiting.detach) return detachFrom(invocation, connection, [changed]);
  await confirmChange(invocation, connection, service);
  return waitForService(invocation, connection, { ...changed, rollbackWanted: true }, waiting);
};

/** @param after absent if the leader has chosen the specification @throws ClientError */
async function confirmChange(
  { terminal, flags }: Invocation,
  connection: Connection,
  before: Service,
  after?: ServiceSpec,
): Promise<void> {
  const spec = after ?? (await findService(connection, before.id)).spec;
  const onWait = flags.quiet ? undefined : (line: string) => terminal.writeError(`${line}\n`);
  await confirmAccess(connection, servicesToConfirm([{ before, spec }]), onWait);
}

/** Defines `tsctl service rollback` and its flags. */
export const SERVICE_ROLLBACK_COMMAND: CommandDefinition = {
  configure(command) {
    command.option("--to <revision>", "Revision to return to (default: the previous specification)");
    addEmptyVolumesFlag(command);
    addChoiceFlags(command);
    addBudgetFlag(command);
    addWaitFlags(command);
  },
  helpText: "\nExample:\n  tsctl service history web\n  tsctl service rollback --to 3 web",
  run: rollBackServiceCommand,
};
