import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl recovery`. */
export const RECOVERY_GROUP: GroupEntry = {
  name: "recovery",
  summary: "Settle what is held after a restore of the cluster",
  commands: [
    {
      usage: "release <name...>",
      summary: "Let the recovered cluster decide about held stacks or services",
      details: "Newer tasks stop, and the specification that the cluster has applies again. No volume is removed",
      load: async () => (await import("./release.js")).RECOVERY_RELEASE_COMMAND,
    },
  ],
};
