/** Implements `tsctl recovery release`. */
import { endHolds, readRecovery } from "../../operations/recovery.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import { removeAction as eachArgument } from "../remove.js";

export const RECOVERY_RELEASE_COMMAND: CommandDefinition = {
  run: eachArgument(async (connection, argument) => {
    const { services = [] } = (await readRecovery(connection)) ?? {};
    const names = services.flatMap(({ name, stack }) => (name === argument || stack === argument ? name : []));
    if (names.length === 0)
      throw new CommandError(
        `no stack or service ${argument} is held after a recovery; to list what is held, run "tsctl why"`,
      );
    await endHolds(connection, names);
    return { id: argument, name: argument };
  }),
};
