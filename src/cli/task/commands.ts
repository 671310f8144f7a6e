import type { GroupEntry, LeafEntry } from "../command-maker.js";

/** The entry of `tsctl exec`, which is also available as `tsctl task exec`. */
export const EXEC_ENTRY: LeafEntry = {
  usage: "exec <task> <command...>",
  summary: "Run a command in a running task, at a terminal where there is one",
  load: async () => (await import("./exec.js")).EXEC_COMMAND,
};

/** The subcommands of `tsctl task`. */
export const TASK_GROUP: GroupEntry = {
  name: "task",
  summary: "List and inspect tasks, show their logs, run commands in them",
  commands: [
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List tasks",
      load: async () => (await import("./list.js")).TASK_LS_COMMAND,
    },
    {
      usage: "inspect <task...>",
      summary: "Show all that is known of tasks, named by id or as SERVICE.SLOT",
      load: async () => (await import("./inspect.js")).TASK_INSPECT_COMMAND,
    },
    {
      usage: "logs <task...>",
      summary: "Show what tasks have written, named by id or as SERVICE.SLOT; with --follow until they end",
      load: async () => (await import("../logs/logs.js")).TASK_LOGS_COMMAND,
    },
    EXEC_ENTRY,
    {
      usage: "stats [task...]",
      summary: "Show what running tasks use, again each second",
      load: async () => (await import("./usage.js")).TASK_STATS_COMMAND,
    },
    {
      usage: "top <task>",
      summary: "Show the processes of a running task",
      load: async () => (await import("./top.js")).TASK_TOP_COMMAND,
    },
  ],
};
