import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl notify`. */
export const NOTIFY_GROUP: GroupEntry = {
  name: "notify",
  summary: "Send problems to a phone, a chat or a webhook",
  commands: [
    {
      usage: "add <name>",
      summary: "Add a notification target",
      details: "It gets a test message now, and from then on each problem that lasts for a minute, and its end",
      load: async () => (await import("./targets.js")).NOTIFY_ADD_COMMAND,
    },
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List notification targets",
      load: async () => (await import("./targets.js")).NOTIFY_LS_COMMAND,
    },
    {
      usage: "test [notify-target...]",
      summary: "Send a test message now",
      details: "Without an argument, all targets get one. It prints the names of those that have accepted it",
      load: async () => (await import("./targets.js")).NOTIFY_TEST_COMMAND,
    },
    {
      usage: "rm <notify-target...>",
      aliases: ["remove"],
      summary: "Remove one or more notification targets",
      details: "Messages that wait for them are discarded",
      load: async () => (await import("./targets.js")).NOTIFY_RM_COMMAND,
    },
  ],
};

/** The subcommands of `tsctl silence`. */
export const SILENCE_GROUP: GroupEntry = {
  name: "silence",
  summary: "Send no messages about some problems for a time",
  commands: [
    {
      usage: "add",
      summary: "Silence a problem, a node, a stack or a service",
      details: "tsctl why still lists the problems. Those that outlast the silence are sent then",
      load: async () => (await import("./silences.js")).SILENCE_ADD_COMMAND,
    },
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List silences",
      load: async () => (await import("./silences.js")).SILENCE_LS_COMMAND,
    },
    {
      usage: "rm <id...>",
      aliases: ["remove"],
      summary: "End one or more silences",
      load: async () => (await import("./silences.js")).SILENCE_RM_COMMAND,
    },
  ],
};
