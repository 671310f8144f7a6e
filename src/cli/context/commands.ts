import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl context`. */
export const CONTEXT_GROUP: GroupEntry = {
  name: "context",
  summary: "Clusters that tsctl speaks to, by names of yours",
  commands: [
    {
      usage: "create <name>",
      summary: "Give a cluster a name",
      load: async () => (await import("./manage.js")).CONTEXT_CREATE_COMMAND,
    },
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List contexts",
      load: async () => (await import("./manage.js")).CONTEXT_LS_COMMAND,
    },
    {
      usage: "use <name>",
      summary: "Have commands go there from now on",
      load: async () => (await import("./manage.js")).CONTEXT_USE_COMMAND,
    },
    {
      usage: "show",
      summary: "Print the name of the one in use",
      load: async () => (await import("./manage.js")).CONTEXT_SHOW_COMMAND,
    },
    {
      usage: "rm <name...>",
      summary: "Forget contexts",
      load: async () => (await import("./manage.js")).CONTEXT_RM_COMMAND,
    },
  ],
};
