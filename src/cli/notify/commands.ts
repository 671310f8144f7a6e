import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl notify`. */
export const NOTIFY_GROUP: GroupEntry = {
  name: "notify",
  summary: "Report problems to a phone, a chat or a webhook",
  commands: [
    {
      usage: "add <name>",
      summary: "Add a notification target",
      details:
        "The target gets a test message now. After that, it gets a message when a problem has lasted for a minute, and another when the problem ends",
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
      details:
        "Without an argument, all targets get one. It prints the names of the targets that have accepted the message",
      load: async () => (await import("./targets.js")).NOTIFY_TEST_COMMAND,
    },
    {
      usage: "rm <notify-target...>",
      aliases: ["remove"],
      summary: "Remove one or more notification targets",
      details: "Their unsent messages are discarded",
      load: async () => (await import("./targets.js")).NOTIFY_RM_COMMAND,
    },
  ],
};

/** The subcommands of `tsctl silence`. */
export const SILENCE_GROUP: GroupEntry = {
  name: "silence",
  summary: "Mute notifications about some problems for a time",
  commands: [
    {
      usage: "add",
      summary: "Silence a problem, a node, a stack or a service",
      details: "The problems still appear in tsctl why. A problem that remains when the silence ends is reported then",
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
