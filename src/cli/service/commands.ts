import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl service`. */
export const SERVICE_GROUP: GroupEntry = {
  name: "service",
  aliases: ["svc"],
  summary: "Create, list, inspect, scale, update, roll back and remove services",
  commands: [
    {
      usage: "create [command...]",
      summary:
        "Create a service of containers (--image), or of processes: COMMAND on the hosts' own files. Flags stand before COMMAND",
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
      summary: "List the tasks of services, newest first in each slot",
      load: async () => (await import("../task/list.js")).SERVICE_PS_COMMAND,
    },
    {
      usage: "inspect <service...>",
      summary: "Show all that is known of services",
      load: async () => (await import("./inspect.js")).SERVICE_INSPECT_COMMAND,
    },
    {
      usage: "logs <service...>",
      summary: "Show what the tasks of services have written, from all nodes, in the order of time. Takes tasks too",
      load: async () => (await import("../logs/logs.js")).SERVICE_LOGS_COMMAND,
    },
    {
      usage: "scale <service=replicas...>",
      summary: "Change how many replicas services have",
      load: async () => (await import("./scale.js")).SERVICE_SCALE_COMMAND,
    },
    {
      usage: "update <service> [command...]",
      summary:
        "Change a service. A COMMAND after -- replaces the one it has; for containers, the arguments of the image",
      load: async () => (await import("./update.js")).SERVICE_UPDATE_COMMAND,
    },
    {
      usage: "plan <service> [command...]",
      summary: "Show what an update would replace, and where its tasks would go; nothing is changed",
      load: async () => (await import("./plan.js")).SERVICE_PLAN_COMMAND,
    },
    {
      usage: "rebalance <service>",
      summary: "Spread a service over the nodes anew, as its updates go; its tasks move where others have less to do",
      load: async () => (await import("./rebalance.js")).SERVICE_REBALANCE_COMMAND,
    },
    {
      usage: "rollback <service>",
      summary: "Go back to the specification before the last update",
      load: async () => (await import("./update.js")).SERVICE_ROLLBACK_COMMAND,
    },
    {
      usage: "rm <service...>",
      aliases: ["remove"],
      summary: "Remove services",
      load: async () => (await import("./remove.js")).SERVICE_RM_COMMAND,
    },
  ],
};
