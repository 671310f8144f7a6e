import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl env`. */
export const ENV_GROUP: GroupEntry = {
  name: "env",
  summary: "Manage a project's variables that are stored in the cluster",
  commands: [
    {
      usage: "set <variable...>",
      summary: "Store variables, as NAME=VALUE",
      details:
        'With a name alone, it reads the value from standard input. Running tasks are not changed until the next "tsctl up"',
      load: async () => (await import("./change.js")).ENV_SET_COMMAND,
    },
    {
      usage: "import [file]",
      summary: "Store the variables of a file (default: .env)",
      details: "The file - is standard input",
      load: async () => (await import("./change.js")).ENV_IMPORT_COMMAND,
    },
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List the stored variables, without their values",
      load: async () => (await import("./read.js")).ENV_LS_COMMAND,
    },
    {
      usage: "get <variable>",
      summary: "Print the value of a stored variable",
      details: "The history records who has read it",
      load: async () => (await import("./read.js")).ENV_GET_COMMAND,
    },
    {
      usage: "rm <variable...>",
      aliases: ["remove", "unset"],
      summary: "Remove stored variables",
      load: async () => (await import("./change.js")).ENV_RM_COMMAND,
    },
  ],
};
