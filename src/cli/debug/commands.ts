import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl debug`. */
export const DEBUG_GROUP: GroupEntry = {
  name: "debug",
  summary: "Debug a manager and its Raft log",
  commands: [
    {
      usage: "raft",
      summary: "Show a manager's Raft status: role, term, peers and log",
      load: async () => (await import("./raft.js")).DEBUG_RAFT_COMMAND,
    },
    {
      usage: "wal",
      summary: "Print the write-ahead log of a stopped manager, even if it is damaged",
      load: async () => (await import("./wal.js")).DEBUG_WAL_COMMAND,
    },
    {
      usage: "snapshot",
      summary: "Write a Raft snapshot now",
      load: async () => (await import("./raft.js")).DEBUG_SNAPSHOT_COMMAND,
    },
    {
      usage: "transfer [node]",
      summary: "Transfer leadership to another manager (default: the most up-to-date one)",
      load: async () => (await import("./raft.js")).DEBUG_TRANSFER_COMMAND,
    },
  ],
};
