import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl image`. */
export const IMAGE_GROUP: GroupEntry = {
  name: "image",
  summary: "Manage images",
  commands: [
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List the images on all nodes",
      load: async () => (await import("./list.js")).IMAGE_LS_COMMAND,
    },
    {
      usage: "prune",
      summary: "Remove unused images that tswarm pulled",
      load: async () => (await import("./prune.js")).IMAGE_PRUNE_COMMAND,
    },
  ],
};
