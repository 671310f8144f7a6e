import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl node`. */
export const NODE_GROUP: GroupEntry = {
  name: "node",
  summary: "List, inspect and change nodes",
  commands: [
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List nodes",
      load: async () => (await import("./list.js")).NODE_LS_COMMAND,
    },
    {
      usage: "ps [node...]",
      aliases: ["tasks"],
      summary: "List the tasks of nodes, of this manager's own without an argument",
      load: async () => (await import("../task/list.js")).NODE_PS_COMMAND,
    },
    {
      usage: "inspect <node...>",
      summary: "Show all that is known of nodes",
      load: async () => (await import("./inspect.js")).NODE_INSPECT_COMMAND,
    },
    {
      usage: "promote <node...>",
      summary: "Make managers of nodes",
      load: async () => (await import("./role.js")).NODE_PROMOTE_COMMAND,
    },
    {
      usage: "demote <node...>",
      summary: "Make workers of managers",
      load: async () => (await import("./role.js")).NODE_DEMOTE_COMMAND,
    },
    {
      usage: "update <node...>",
      summary: "Change nodes",
      load: async () => (await import("./update.js")).NODE_UPDATE_COMMAND,
    },
    {
      usage: "rm <node...>",
      aliases: ["remove"],
      summary: "Remove nodes that are down and no managers",
      load: async () => (await import("./remove.js")).NODE_RM_COMMAND,
    },
  ],
};
