/** The subcommands of `tsctl stack`. */
import type { GroupEntry } from "../command-maker.js";

export const STACK_GROUP: GroupEntry = {
  name: "stack",
  summary: "Manage stacks",
  commands: [
    {
      usage: "deploy [stack]",
      aliases: ["up"],
      summary: "Deploy a new stack or update an existing stack",
      load: async () => (await import("./deploy-command.js")).STACK_DEPLOY_COMMAND,
    },
    {
      usage: "diff [stack]",
      summary: "Show what a deployment would change",
      load: async () => (await import("./diff.js")).STACK_DIFF_COMMAND,
    },
    {
      usage: "history [stack]",
      summary: "List the releases of a stack",
      load: async () => (await import("./history.js")).STACK_HISTORY_COMMAND,
    },
    {
      usage: "rollback [stack]",
      summary: "Return all services of a stack to an earlier release",
      load: async () => (await import("./rollback.js")).STACK_ROLLBACK_COMMAND,
    },
    {
      usage: "config [stack]",
      summary: "Print the merged Compose file, with variables interpolated",
      load: async () => (await import("./config.js")).STACK_CONFIG_COMMAND,
    },
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List stacks",
      load: async () => (await import("./list.js")).STACK_LS_COMMAND,
    },
    {
      usage: "services [stack]",
      summary: "List the services in a stack",
      load: async () => (await import("./services-and-tasks.js")).STACK_SERVICES_COMMAND,
    },
    {
      usage: "ps [stack]",
      summary: "List the tasks in a stack",
      load: async () => (await import("./services-and-tasks.js")).STACK_PS_COMMAND,
    },
    {
      usage: "logs [stack]",
      summary: "Fetch the logs of all services in a stack",
      load: async () => (await import("./logs.js")).STACK_LOGS_COMMAND,
    },
    {
      usage: "rm <stack...>",
      aliases: ["remove", "down"],
      summary: "Remove one or more stacks, but not their volumes",
      load: async () => (await import("./remove.js")).STACK_RM_COMMAND,
    },
  ],
};
