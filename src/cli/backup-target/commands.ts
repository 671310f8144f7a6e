import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl backup-target`. */
export const BACKUP_TARGET_GROUP: GroupEntry = {
  name: "backup-target",
  summary: "Manage the places where backups are kept",
  commands: [
    {
      usage: "create <name>",
      summary: "Create a backup target",
      load: async () => (await import("./put.js")).TARGET_CREATE_COMMAND,
    },
    {
      usage: "update <backup-target>",
      summary: "Update a backup target",
      details: "Settings that you leave out stay as they are, and an empty value clears a setting",
      load: async () => (await import("./put.js")).TARGET_UPDATE_COMMAND,
    },
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List backup targets",
      load: async () => (await import("./targets.js")).TARGET_LS_COMMAND,
    },
    {
      usage: "inspect <backup-target...>",
      summary: "Display detailed information on one or more backup targets",
      load: async () => (await import("./targets.js")).TARGET_INSPECT_COMMAND,
    },
    {
      usage: "backups [backup-target]",
      summary: "List the backups of the cluster's state",
      sameAs: "tsctl backup ls --cluster",
      load: async () => (await import("./snapshots.js")).TARGET_BACKUPS_COMMAND,
    },
    {
      usage: "rm <backup-target...>",
      aliases: ["remove"],
      summary: "Remove one or more backup targets",
      details: "The backups stay in their repositories",
      load: async () => (await import("./targets.js")).TARGET_RM_COMMAND,
    },
  ],
};
