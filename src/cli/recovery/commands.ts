import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl recovery`. */
export const RECOVERY_GROUP: GroupEntry = {
  name: "recovery",
  summary: "Manage services that are on hold after a cluster restore",
  commands: [
    {
      usage: "release <name...>",
      summary: "End the hold on stacks or services after a cluster restore",
      details:
        "The restored specification applies again, and tasks that are newer than it are stopped. No volume is removed",
      load: async () => (await import("./release.js")).RECOVERY_RELEASE_COMMAND,
    },
  ],
};
