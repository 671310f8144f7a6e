import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl node`. */
export const NODE_GROUP: GroupEntry = {
  name: "node",
  summary: "Manage swarm nodes",
  commands: [
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List nodes in the swarm",
      load: async () => (await import("./list.js")).NODE_LS_COMMAND,
    },
    {
      usage: "ps [node...]",
      aliases: ["tasks"],
      summary: "List tasks on one or more nodes (default: this node)",
      load: async () => (await import("../task/list.js")).NODE_PS_COMMAND,
    },
    {
      usage: "inspect <node...>",
      summary: "Display detailed information on one or more nodes",
      load: async () => (await import("./inspect.js")).NODE_INSPECT_COMMAND,
    },
    {
      usage: "promote <node...>",
      summary: "Promote one or more nodes to manager",
      load: async () => (await import("./role.js")).NODE_PROMOTE_COMMAND,
    },
    {
      usage: "demote <node...>",
      summary: "Demote one or more managers to worker",
      load: async () => (await import("./role.js")).NODE_DEMOTE_COMMAND,
    },
    {
      usage: "update <node...>",
      summary: "Update one or more nodes",
      load: async () => (await import("./update.js")).NODE_UPDATE_COMMAND,
    },
    {
      usage: "retire <node>",
      summary: "Move everything off a running node, and remove it",
      load: async () => (await import("./retire.js")).NODE_RETIRE_COMMAND,
    },
    {
      usage: "rm <node...>",
      aliases: ["remove"],
      summary: "Remove one or more nodes from the swarm",
      details: 'A node must be down, and a manager must be demoted first; "tsctl node retire" removes a running node',
      load: async () => (await import("./remove.js")).NODE_RM_COMMAND,
    },
  ],
};
