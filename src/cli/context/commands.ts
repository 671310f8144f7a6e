import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl context`. */
export const CONTEXT_GROUP: GroupEntry = {
  name: "context",
  summary: "Manage contexts, the saved connections to clusters",
  commands: [
    {
      usage: "create <name>",
      summary: "Create a context",
      load: async () => (await import("./manage.js")).CONTEXT_CREATE_COMMAND,
    },
    {
      usage: "update <name>",
      summary: "Change the addresses or the certificate of a context",
      load: async () => (await import("./manage.js")).CONTEXT_UPDATE_COMMAND,
    },
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List contexts",
      load: async () => (await import("./manage.js")).CONTEXT_LS_COMMAND,
    },
    {
      usage: "use <name>",
      summary: "Set the current context",
      load: async () => (await import("./manage.js")).CONTEXT_USE_COMMAND,
    },
    {
      usage: "show",
      summary: "Print the name of the current context",
      load: async () => (await import("./manage.js")).CONTEXT_SHOW_COMMAND,
    },
    {
      usage: "rm <name...>",
      summary: "Remove one or more contexts",
      load: async () => (await import("./manage.js")).CONTEXT_RM_COMMAND,
    },
  ],
};
