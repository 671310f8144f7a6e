import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl stack`. */
export const STACK_GROUP: GroupEntry = {
  name: "stack",
  summary: "Deploy Compose files as stacks of services, and compare, list and remove stacks",
  commands: [
    {
      usage: "deploy [stack]",
      aliases: ["up"],
      summary: "Create or update a stack from Compose files; what is equal already stays as it is",
      load: async () => (await import("./deploy.js")).STACK_DEPLOY_COMMAND,
    },
    {
      usage: "diff [stack]",
      summary: "Show what a deployment would change, field by field; nothing is changed",
      load: async () => (await import("./diff.js")).STACK_DIFF_COMMAND,
    },
    {
      usage: "config [stack]",
      summary: "Print what the Compose files say together, with all variables filled in",
      load: async () => (await import("./config.js")).STACK_CONFIG_COMMAND,
    },
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List stacks, also those that docker has deployed",
      load: async () => (await import("./list.js")).STACK_LS_COMMAND,
    },
    {
      usage: "services <stack>",
      summary: "List the services of a stack",
      load: async () => (await import("./members.js")).STACK_SERVICES_COMMAND,
    },
    {
      usage: "ps <stack>",
      summary: "List the tasks of a stack, newest first in each slot",
      load: async () => (await import("./members.js")).STACK_PS_COMMAND,
    },
    {
      usage: "rm <stack...>",
      aliases: ["remove", "down"],
      summary: "Remove stacks: services, networks, secrets and configs. Volumes stay",
      load: async () => (await import("./remove.js")).STACK_RM_COMMAND,
    },
  ],
};
