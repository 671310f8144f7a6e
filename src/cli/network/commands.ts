import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl network`. */
export const NETWORK_GROUP: GroupEntry = {
  name: "network",
  summary: "Manage networks",
  commands: [
    {
      usage: "create <name>",
      summary: "Create a network",
      load: async () => (await import("./create.js")).NETWORK_CREATE_COMMAND,
    },
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List networks",
      load: async () => (await import("./list.js")).NETWORK_LS_COMMAND,
    },
    {
      usage: "inspect <network...>",
      summary: "Display detailed information on one or more networks",
      load: async () => (await import("./inspect.js")).NETWORK_INSPECT_COMMAND,
    },
    {
      usage: "rm <network...>",
      aliases: ["remove"],
      summary: "Remove one or more networks",
      load: async () => (await import("./remove.js")).NETWORK_RM_COMMAND,
    },
  ],
};
