/** Defines `tsctl config`. Its subcommands load this module too, so the parser is loaded only to run it. */
import type { CommandDefinition } from "../command-maker.js";
import { GLOBAL_FLAGS } from "../settings.js";
import { addServicesFlags } from "./file-flags.js";

export const CONFIG_COMMAND: CommandDefinition = {
  configure(command) {
    addServicesFlags(command)
      .option("-q, --quiet", "Only check the files, and print nothing")
      .option("-o, --output <file>", "Write to a file; a new file is readable only by you")
      .option("--services", "Print the names of the services")
      .option("--images", "Print the names of the images")
      .option("--volumes", "Print the names of the volumes")
      .option("--networks", "Print the names of the networks")
      .option("--profiles", "Print the names of the profiles")
      .hook("preSubcommand", (self, subcommand) => {
        const own = self.options.filter(({ long }) => !GLOBAL_FLAGS.some((one) => one.long === long));
        const given = own.find((one) => self.getOptionValueSource(one.attributeName()) === "cli");
        if (given)
          self.error(
            `${given.long}: this flag must come after the subcommand, as in "tsctl config ${subcommand.name()} ${given.long}"`,
          );
      });
  },
  run: async (invocation) => (await import("./config.js")).showConfig(invocation),
};
