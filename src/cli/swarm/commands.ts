import { LEAVE_ENTRY, UNLOCK_ENTRY, UNLOCK_KEY_ENTRY, UPDATE_ENTRY } from "../cluster/commands.js";
import type { LeafEntry } from "../command-maker.js";

/** The top-level commands that make a node a member of a swarm, and those for the swarm as a whole. */
export const SWARM_ENTRIES: readonly LeafEntry[] = [
  {
    usage: "setup <host...>",
    summary: "Create a cluster from hosts over SSH, or add hosts to it",
    details:
      "It checks every host, shows its plan, and installs what is missing. Run it again to continue after a failure",
    load: async () => (await import("../setup/setup.js")).SETUP_COMMAND,
  },
  {
    usage: "init",
    summary: "Initialize a swarm",
    load: async () => (await import("./init.js")).INIT_COMMAND,
  },
  {
    usage: "join <host:port...>",
    summary: "Join a swarm as a worker or manager",
    load: async () => (await import("./join.js")).JOIN_COMMAND,
  },
  LEAVE_ENTRY,
  {
    usage: "join-token <role>",
    summary: "Show or rotate the join token",
    details: "ROLE is worker or manager",
    load: async () => (await import("./join-token.js")).JOIN_TOKEN_COMMAND,
  },
  {
    usage: "ca",
    summary: "Display or rotate the root CA",
    load: async () => (await import("./ca.js")).CA_COMMAND,
  },
  UPDATE_ENTRY,
  UNLOCK_ENTRY,
  UNLOCK_KEY_ENTRY,
  {
    usage: "upgrade [host...]",
    summary: "Upgrade the cluster over SSH to the version of this tsctl",
    details:
      "It shows its plan, upgrades one host after another, managers first, and waits until each is healthy. Tasks are not restarted. Run it again to continue after a failure",
    load: async () => (await import("../upgrade/upgrade.js")).UPGRADE_COMMAND,
  },
  {
    usage: "info",
    summary: "Display information on this node and the swarm",
    load: async () => (await import("./info.js")).INFO_COMMAND,
  },
];
