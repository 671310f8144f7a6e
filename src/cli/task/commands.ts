import type { GroupEntry, LeafEntry } from "../command-maker.js";

/** The entry of `tsctl exec`, which is also available as `tsctl task exec`. */
export const EXEC_ENTRY: LeafEntry = {
  usage: "exec <task> [command...]",
  summary: "Execute a command in a running task",
  load: async () => (await import("./exec.js")).EXEC_COMMAND,
};

export const PORT_FORWARD_ENTRY: LeafEntry = {
  usage: "port-forward <service|task> <[local:]port...>",
  summary: "Forward local ports to a service or a task",
  load: async () => (await import("./port-forward.js")).PORT_FORWARD_COMMAND,
};

export const CP_ENTRY: LeafEntry = {
  usage: "cp <source> <destination>",
  summary: "Copy files between a task and this machine",
  load: async () => (await import("./copy.js")).CP_COMMAND,
};

/** The entry of `tsctl run`. */
export const RUN_ENTRY: LeafEntry = {
  usage: "run <service> [command...]",
  summary: "Run a command in a one-off task of a service",
  details:
    "In the folder of a Compose project, the service is read from its files and need not be deployed, and its dependencies are started",
  load: async () => (await import("./run.js")).RUN_COMMAND,
};

/** The subcommands of `tsctl task`. */
export const TASK_GROUP: GroupEntry = {
  name: "task",
  summary: "Manage tasks",
  helpText: '\n"tsctl service logs TASK" shows the log of a task, and "tsctl exec" runs a command in it.',
  commands: [
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List tasks",
      load: async () => (await import("./list.js")).TASK_LS_COMMAND,
    },
    {
      usage: "inspect <task...>",
      summary: "Display detailed information on one or more tasks",
      details: "TASK is an ID or SERVICE.SLOT",
      load: async () => (await import("./inspect.js")).TASK_INSPECT_COMMAND,
    },
    {
      usage: "logs <task...>",
      summary: "Fetch the logs of one or more tasks",
      sameAs: "tsctl service logs",
      details: "TASK is an ID or SERVICE.SLOT. With --follow, it exits when the tasks have stopped",
      load: async () => (await import("../logs/logs.js")).TASK_LOGS_COMMAND,
    },
    { ...EXEC_ENTRY, sameAs: "tsctl exec" },
    {
      usage: "promote <task>",
      summary: "Send a service's traffic to its former primary again",
      details: "TASK must pass its primary check. Data that was written only to the newer primary is missing on TASK",
      load: async () => (await import("./promote.js")).TASK_PROMOTE_COMMAND,
    },
    {
      usage: "stats [task...]",
      summary: "Display a live stream of task resource usage",
      load: async () => (await import("./usage.js")).TASK_STATS_COMMAND,
    },
    {
      usage: "top <task>",
      summary: "Display the running processes of a task",
      load: async () => (await import("./top.js")).TASK_TOP_COMMAND,
    },
  ],
};
