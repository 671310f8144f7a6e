import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl volume`. */
export const VOLUME_GROUP: GroupEntry = {
  name: "volume",
  summary: "Create, list, inspect and remove the volumes of nodes",
  commands: [
    {
      usage: "create [name]",
      summary: "Create a volume on a node",
      load: async () => (await import("./create.js")).VOLUME_CREATE_COMMAND,
    },
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List the volumes of all nodes",
      load: async () => (await import("./list.js")).VOLUME_LS_COMMAND,
    },
    {
      usage: "inspect <volume...>",
      summary: "Show all that is known of volumes, and who uses them",
      load: async () => (await import("./inspect.js")).VOLUME_INSPECT_COMMAND,
    },
    {
      usage: "rm <volume...>",
      aliases: ["remove"],
      summary: "Remove volumes that nobody uses, with their data",
      load: async () => (await import("./remove.js")).VOLUME_RM_COMMAND,
    },
  ],
};
