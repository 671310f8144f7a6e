import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl volume`. */
export const VOLUME_GROUP: GroupEntry = {
  name: "volume",
  summary: "Create, list, move and remove the volumes of nodes",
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
      usage: "move <volume>",
      summary: "Move a volume to another node, with the tasks that use it",
      load: async () => (await import("./move.js")).VOLUME_MOVE_COMMAND,
    },
    {
      usage: "pin <volume>",
      summary: "Choose the copy of a volume that tasks use",
      load: async () => (await import("./pin.js")).VOLUME_PIN_COMMAND,
    },
    {
      usage: "release <volume>",
      summary: "Give up a volume's data, so that its tasks start on an empty one",
      load: async () => (await import("./pin.js")).VOLUME_RELEASE_COMMAND,
    },
    {
      usage: "rm <volume...>",
      aliases: ["remove"],
      summary: "Remove volumes that nobody uses, with their data",
      load: async () => (await import("./remove.js")).VOLUME_RM_COMMAND,
    },
  ],
};
