import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl service`. */
export const SERVICE_GROUP: GroupEntry = {
  name: "service",
  aliases: ["svc"],
  summary: "Manage swarm services",
  commands: [
    {
      usage: "create [command...]",
      summary: "Create a new service",
      details:
        "COMMAND is an image and its arguments, or with --image only the arguments. Without --image, a COMMAND after -- is a program that runs on the host's filesystem. Flags must come before COMMAND",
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
      details: "In each slot, the newest task is first",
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
      summary: "Update a service",
      details: "A COMMAND after -- replaces the command of a process, or the arguments of a container's image",
      load: async () => (await import("./update.js")).SERVICE_UPDATE_COMMAND,
    },
    {
      usage: "restart <service...>",
      summary: "Replace the tasks of one or more services",
      details:
        "It follows their update settings, and keeps their images. Files outside of named volumes and bind mounts are lost",
      load: async () => (await import("./restart.js")).SERVICE_RESTART_COMMAND,
    },
    {
      usage: "plan <service> [command...]",
      summary: "Preview an update without applying it",
      details: "It shows how many tasks would be replaced, and on which nodes the new tasks would run",
      load: async () => (await import("./plan.js")).SERVICE_PLAN_COMMAND,
    },
    {
      usage: "rebalance <service>",
      summary: "Redistribute a service's tasks evenly across nodes",
      details: "Tasks move to less loaded nodes, following the service's update settings",
      load: async () => (await import("./rebalance.js")).SERVICE_REBALANCE_COMMAND,
    },
    {
      usage: "history <service>",
      summary: "List a service's revisions, with their authors and changes",
      details: "The last revision is the current one",
      load: async () => (await import("./history.js")).SERVICE_HISTORY_COMMAND,
    },
    {
      usage: "rollback <service>",
      summary: "Revert a service to its previous configuration",
      details: 'With --to, it returns to any revision that "tsctl service history" lists',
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
