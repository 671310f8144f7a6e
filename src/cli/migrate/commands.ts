import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl migrate`. */
export const MIGRATE_GROUP: GroupEntry = {
  name: "migrate",
  summary: "Move a running Docker swarm to tswarm, host by host",
  commands: [
    {
      usage: "check",
      summary: "Show what cannot be migrated, and what the migration interrupts",
      details:
        "Run it on a manager of Docker or tswarm. It changes nothing, and exits with 1 if something cannot be migrated",
      load: async () => (await import("./check.js")).MIGRATE_CHECK_COMMAND,
    },
    {
      usage: "host",
      summary: "Move this host from Docker's swarm to tswarm",
      details: "It shows its plan and asks first. Run it again to continue a move that was interrupted",
      load: async () => (await import("./move.js")).MIGRATE_HOST_COMMAND,
    },
    {
      usage: "status",
      summary: "Show which hosts have moved, and which is next",
      load: async () => (await import("./status.js")).MIGRATE_STATUS_COMMAND,
    },
    {
      usage: "back",
      summary: "Return this host to Docker's swarm",
      details: "It shows its plan and asks first. It also reverses a move that was interrupted",
      load: async () => (await import("./move.js")).MIGRATE_BACK_COMMAND,
    },
  ],
};
