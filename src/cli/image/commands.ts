import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl image`. */
export const IMAGE_GROUP: GroupEntry = {
  name: "image",
  summary: "List the images of nodes, and remove unused ones",
  commands: [
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List the images of all nodes, and what keeps them",
      load: async () => (await import("./list.js")).IMAGE_LS_COMMAND,
    },
    {
      usage: "prune",
      summary: "Remove the unused images that tswarm has pulled",
      load: async () => (await import("./prune.js")).IMAGE_PRUNE_COMMAND,
    },
  ],
};
