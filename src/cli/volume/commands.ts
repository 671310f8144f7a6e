import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl volume`. */
export const VOLUME_GROUP: GroupEntry = {
  name: "volume",
  summary: "Manage volumes",
  helpText: '\nTo back up or restore a volume, see "tsctl backup --help".',
  commands: [
    {
      usage: "create [name]",
      summary: "Create a volume on a node",
      load: async () => (await import("./create.js")).VOLUME_CREATE_COMMAND,
    },
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List the volumes on all nodes",
      load: async () => (await import("./list.js")).VOLUME_LS_COMMAND,
    },
    {
      usage: "inspect <volume...>",
      summary: "Display detailed information on one or more volumes",
      load: async () => (await import("./inspect.js")).VOLUME_INSPECT_COMMAND,
    },
    {
      usage: "move <volume>",
      summary: "Move a volume and its tasks to another node",
      load: async () => (await import("./move.js")).VOLUME_MOVE_COMMAND,
    },
    {
      usage: "backup <volume>",
      summary: "Back up a volume now",
      sameAs: "tsctl backup create",
      load: async () => (await import("../backup/create.js")).VOLUME_BACKUP_COMMAND,
    },
    {
      usage: "backups <volume>",
      summary: "List the backups of a volume",
      sameAs: "tsctl backup ls",
      load: async () => (await import("../backup/list.js")).VOLUME_BACKUPS_COMMAND,
    },
    {
      usage: "restore <volume>",
      summary: "Restore a volume from a backup",
      sameAs: "tsctl backup restore",
      load: async () => (await import("./restore.js")).VOLUME_RESTORE_COMMAND,
    },
    {
      usage: "pin <volume>",
      summary: "Choose which copy of a volume tasks use",
      load: async () => (await import("./pin.js")).VOLUME_PIN_COMMAND,
    },
    {
      usage: "release <volume>",
      summary: "Give up a lost volume, so that tasks start with an empty volume",
      load: async () => (await import("./pin.js")).VOLUME_RELEASE_COMMAND,
    },
    {
      usage: "rm <volume...>",
      aliases: ["remove"],
      summary: "Remove one or more unused volumes and their data",
      load: async () => (await import("./remove.js")).VOLUME_RM_COMMAND,
    },
  ],
};
