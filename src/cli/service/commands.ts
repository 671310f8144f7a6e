import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl service`. */
export const SERVICE_GROUP: GroupEntry = {
  name: "service",
  aliases: ["svc"],
  summary: "Manage swarm services",
  commands: [
    {
      usage: "create [command...]",
      summary:
        "Create a new service",
      load: async () => (await import("./create.js")).SERVICE_CREATE_COMMAND,
    },
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List services",
      load: async () => (await import("./list.js")).SERVICE_LS_COMMAND,
    },
    {
      usage: "ps <service...>",
      aliases: ["tasks"],
      summary: "List the tasks of one or more services",
      load: async () => (await import("../task/list.js")).SERVICE_PS_COMMAND,
    },
    {
      usage: "inspect <service...>",
      summary: "Display detailed information on one or more services",
      load: async () => (await import("./inspect.js")).SERVICE_INSPECT_COMMAND,
    },
    {
      usage: "logs <service...>",
      summary: "Fetch the logs of services or tasks",
      load: async () => (await import("../logs/logs.js")).SERVICE_LOGS_COMMAND,
    },
    {
      usage: "scale <service=replicas...>",
      summary: "Scale one or more replicated services",
      load: async () => (await import("./scale.js")).SERVICE_SCALE_COMMAND,
    },
    {
      usage: "update <service> [command...]",
      summary:
        "Update a service",
      load: async () => (await import("./update.js")).SERVICE_UPDATE_COMMAND,
    },
    {
      usage: "plan <service> [command...]",
      summary: "Preview an update without applying it",
      load: async () => (await import("./plan.js")).SERVICE_PLAN_COMMAND,
    },
    {
      usage: "rebalance <service>",
      summary: "Redistribute a service's tasks evenly across nodes",
      load: async () => (await import("./rebalance.js")).SERVICE_REBALANCE_COMMAND,
    },
    {
      usage: "rollback <service>",
      summary: "Revert a service to its previous configuration",
      load: async () => (await import("./update.js")).SERVICE_ROLLBACK_COMMAND,
    },
    {
      usage: "rm <service...>",
      aliases: ["remove"],
      summary: "Remove one or more services",
      load: async () => (await import("./remove.js")).SERVICE_RM_COMMAND,
    },
  ],
};
