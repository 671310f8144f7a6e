import { LEAVE_ENTRY, UNLOCK_ENTRY, UNLOCK_KEY_ENTRY, UPDATE_ENTRY } from "../cluster/commands.js";
import type { LeafEntry } from "../command-maker.js";

/** The top-level commands that make a node a member of a swarm, and those for the swarm as a whole. */
export const SWARM_ENTRIES: readonly LeafEntry[] = [
  {
    usage: "init",
    summary: "Begin a swarm, with this node as its first manager",
    load: async () => (await import("./init.js")).INIT_COMMAND,
  },
  {
    usage: "join <host:port...>",
    summary: "Make this node a member of a swarm, by one of its managers or several",
    load: async () => (await import("./join.js")).JOIN_COMMAND,
  },
  LEAVE_ENTRY,
  {
    usage: "join-token <role>",
    summary: "Show what a worker or a manager joins by",
    load: async () => (await import("./join-token.js")).JOIN_TOKEN_COMMAND,
  },
  {
    usage: "ca",
    summary: "Show the root certificate of the swarm, or change it",
    load: async () => (await import("./ca.js")).CA_COMMAND,
  },
  UPDATE_ENTRY,
  UNLOCK_ENTRY,
  UNLOCK_KEY_ENTRY,
  {
    usage: "info",
    summary: "Show this node's part in the swarm and, on a manager, the swarm's settings",
    load: async () => (await import("./info.js")).INFO_COMMAND,
  },
];
