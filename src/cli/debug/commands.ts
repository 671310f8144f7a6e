import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl debug`. */
export const DEBUG_GROUP: GroupEntry = {
  name: "debug",
  summary: "Look into a manager and its log",
  commands: [
    {
      usage: "raft",
      summary: "Show the manager that answers: role, term, its peers and its log",
      load: async () => (await import("./raft.js")).DEBUG_RAFT_COMMAND,
    },
    {
      usage: "wal",
      summary: "Read the log of a manager that does not run, also a damaged one",
      load: async () => (await import("./wal.js")).DEBUG_WAL_COMMAND,
    },
    {
      usage: "snapshot",
      summary: "Let the manager that answers write a snapshot now",
      load: async () => (await import("./raft.js")).DEBUG_SNAPSHOT_COMMAND,
    },
    {
      usage: "transfer [node]",
      summary: "Hand leadership to another manager, the most advanced one unless said otherwise",
      load: async () => (await import("./raft.js")).DEBUG_TRANSFER_COMMAND,
    },
  ],
};
