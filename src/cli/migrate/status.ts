import { ClientError } from "../../operations/failure.js";
import type { CommandDefinition } from "../command-maker.js";
import { printJson } from "../render/list.js";
import { thisHost } from "./context.js";
import { surveyFrom } from "./look.js";
import { migrationStatus, statusText } from "./status-text.js";

/** Defines `tsctl migrate status`. */
export const MIGRATE_STATUS_COMMAND: CommandDefinition = {
  configure: (command) => void command.option("--back", "Show which host is next in the migration back to Docker"),
  async run(invocation) {
    const { terminal, settings, flags } = invocation;
    const host = await thisHost(invocation);
    try {
      // During a move the host's own manager comes and goes, and what the host knows is still worth showing.
      const survey = await surveyFrom(host).catch((error: unknown) => {
        if (!(host.record && error instanceof ClientError)) throw error;
        return undefined;
      });
      const status = migrationStatus(host, survey, flags.back === true ? "docker" : "tswarm");
      if (settings.format === "json") printJson(invocation, status);
      else terminal.write(statusText(status, terminal.outputColumns() ?? 0));
    } finally {
      host.engine.close();
    }
    return undefined;
  },
};
