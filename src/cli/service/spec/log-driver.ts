/** Reads --log-driver and --log-opt, which say where the output of containers goes. */
import type { Command } from "commander";
import type { TaskSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { repeated } from "../../command-maker.js";
import { type FlagReader, nonEmpty } from "../../flag-reader.js";
import { parseLabels } from "../../values/pair.js";

export type LogDriverEdit = (current: TaskSpec["logDriver"]) => TaskSpec["logDriver"];

/** Adds the flags for the log driver to `create` or `update`. */
export function addLogDriverFlags(command: Command): void {
  command
    .option("--log-driver <driver>", "Logging driver for the service")
    .option("--log-opt <name=value>", "Set a logging driver option (repeatable)", repeated);
}

/** Reads the change. A new driver starts without options; options without a driver change those of the service's own or the default driver. @throws UsageError */
export function readLogDriverEdit(flags: FlagReader): LogDriverEdit {
  const name = flags.value("--log-driver", nonEmpty);
  const options = parseLabels(flags.texts("--log-opt"), "--log-opt");
  return (current) => {
    if (name !== undefined) return { name, options };
    if (Object.keys(options).length === 0) return current;
    return { name: current?.name ?? "", options: { ...current?.options, ...options } };
  };
}
