import { ScheduleSettings, SchedulesService } from "../../api/generated/tswarm/v1/schedules.js";
import { listSchedules, NO_SERVICE } from "../../operations/jobs/calls.js";
import type { CommandDefinition } from "../command-maker.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { oneOf } from "../values/amount.js";

/** Implements `tsctl job cronjob-labels [on|off]`. */
const switchLabels: Action = async (invocation) => {
  const { terminal, args } = invocation;
  const flags = new FlagReader(invocation.flags);
  const wanted = args[0] === undefined ? undefined : oneOf("on", "off")(args[0], "SWITCH");
  if (wanted !== "on") flags.refuse(["--time-zone"], 'only applies to "tsctl job cronjob-labels on"');
  const connection = await invocation.connect();
  let settings = (await listSchedules(connection, [NO_SERVICE])).settings ?? ScheduleSettings.fromPartial({});
  if (wanted) {
    const cronjobTimeZone = flags.value("--time-zone", String) ?? settings.cronjobTimeZone;
    settings = { readsCronjobLabels: wanted === "on", cronjobTimeZone };
    const { warnings } = await connection.call(SchedulesService.configureSchedules, { settings });
    printWarnings(terminal, warnings);
  }
  const enabled = settings.readsCronjobLabels;
  const timeZone = settings.cronjobTimeZone || "UTC";
  if (invocation.settings.format === "json") printJson(invocation, { enabled, timeZone });
  else terminal.write(enabled ? `on, in the time zone ${visible(timeZone)}\n` : "off\n");
};

/** Defines `tsctl job cronjob-labels` and its flags. */
export const JOB_CRONJOB_LABELS_COMMAND: CommandDefinition = {
  configure(command) {
    command.option(
      "--time-zone <zone>",
      "Time zone of these schedules, as in swarm-cronjob's variable TZ (initially UTC)",
    );
  },
  run: switchLabels,
};
