/** Implements `tsctl service restart SERVICE…`. */

import { isScheduled } from "../../model/schedules/labels.js";
import { forced } from "../../model/service-spec.js";
import { isStoppedByUser } from "../../model/stacks/user-stop.js";
import { tasksAtOnce } from "../../model/volumes/volume-use.js";
import { findService, serviceName } from "../../operations/objects.js";
import { changeService, restartOptions } from "../../operations/services/change-service.js";
import { addBudgetFlag, applyBudgetFlag } from "../budget-flag.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import type { Action } from "../invocation.js";
import { warnOfUpdate } from "../member-warnings.js";
import { printChanged } from "../render/list.js";
import { addWaitFlags, detachFrom, readWaitFlags, waitForService } from "./progress/wait.js";
import { warnOfVolumes } from "./volume-warnings.js";

const restartServices: Action = async (invocation) => {
  const waiting = readWaitFlags(invocation.flags);
  const connection = await invocation.connect();
  const find = (argument: string) => findService(connection, argument);
  const services = new Map((await Promise.all(invocation.args.map(find))).map((one) => [one.id, one]));
  for (const service of services.values()) {
    const name = serviceName(service);
    if (isStoppedByUser(service.spec)) throw new CommandError(`service ${name} is stopped; use "tsctl start"`);
    if (isScheduled(service))
      throw new CommandError(
        `job ${name} cannot be restarted, because it runs on a schedule; to start a run now, run "tsctl job run ${name}"`,
      );
    if (tasksAtOnce(service.spec) === 0)
      throw new CommandError(
        `service ${name} has no replicas, so there is nothing to restart; to start the service, run "tsctl service scale ${name}=1"`,
      );
    const spec = forced(service.spec!);
    await warnOfVolumes(invocation, connection, { current: service, spec });
    await warnOfUpdate(invocation, connection, service, spec, "update");
  }
  for (const [id, service] of services) {
    await changeService(connection, service, forced, restartOptions(service));
    await applyBudgetFlag(invocation, connection, { $case: "serviceId", value: id });
  }
  const changed = [...services].map(([id, service]) => ({ id, name: serviceName(service) }));
  printChanged(invocation, changed, "name");
  if (waiting.detach) await detachFrom(invocation, connection, changed);
  for (const one of waiting.detach ? [] : changed) {
    const status = await waitForService(invocation, connection, { ...one, rollbackWanted: false }, waiting);
    if (status) return status;
  }
  return undefined;
};

export const SERVICE_RESTART_COMMAND: CommandDefinition = {
  configure: (command) => addWaitFlags(addBudgetFlag(command)),
  helpText: "\nExample:\n  tsctl service restart web worker",
  run: restartServices,
};
