/** The flags and checks of the commands that end a project's tasks. */

import type { Command } from "commander";
import { stopGraceMs } from "../../model/task-limits.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { CommandError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import { markAnswers } from "../short-help.js";
import { parseWhole } from "../values/amount.js";
import { DROP_FLAG, DROP_HELP } from "./image-volumes.js";
import type { ProjectService } from "./project-services.js";

export function addStopFlags(command: Command): Command {
  command
    .option(
      "-t, --stop-timeout <seconds>",
      "Refuse to go on if a service's stop_grace_period is shorter than this; the flag does not change that period",
    )
    .option(DROP_FLAG, DROP_HELP);
  return markAnswers(command, DROP_FLAG);
}

/**
 * A task keeps the grace period that it was started with. To kill it earlier than asked might lose data.
 * @param ending the deployed services whose tasks are to end
 * @throws CommandError
 */
export function checkTasksMayEnd({ terminal, flags: values }: Invocation, ending: readonly ProjectService[]): void {
  const flags = new FlagReader(values);
  const seconds = flags.value("--stop-timeout", (text) => parseWhole(text, "-t"));
  const having = (sign: number) =>
    ending
      .filter(({ live }) => seconds !== undefined && Math.sign(stopGraceMs(live!.spec?.task) - seconds * 1000) === sign)
      .map(({ name, live }) => `${name} (${stopGraceMs(live!.spec?.task) / 1000} s)`);
  const [shorter, longer] = [having(-1), having(1)];
  const remedy = 'change stop_grace_period in the Compose file, and then run "tsctl up"';
  if (shorter.length > 0)
    throw new CommandError(
      `nothing was stopped, because the timeout of ${seconds} s is longer than the stop_grace_period of ${shortList(shorter)}; a task is killed when that period ends, whatever the timeout is; to accept the shorter period, leave out --timeout ${seconds} (or -t ${seconds}); to allow more time, ${remedy}`,
    );
  if (longer.length > 0)
    printWarnings(terminal, [
      `the timeout of ${seconds} s has no effect, so stopping may take longer; tsctl waits up to the stop_grace_period of ${shortList(longer)}; to shorten the wait, ${remedy}`,
    ]);
}
