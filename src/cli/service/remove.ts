import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { findService, serviceName } from "../../client/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { removeAction } from "../remove.js";

/** Implements `tsctl service rm SERVICE…`. */
export const removeServices = removeAction(async (connection, argument) => {
  const service = await findService(connection, argument);
  await connection.call(ControlService.removeService, { serviceId: service.id });
  return { id: service.id, name: serviceName(service) };
});

/** Defines `tsctl service rm`. */
export const SERVICE_RM_COMMAND: CommandDefinition = { run: removeServices };
