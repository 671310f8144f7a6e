import type { GroupEntry, LeafEntry } from "../command-maker.js";

/** The entry of `tsctl update`, which is also available as `tsctl cluster update`. */
export const UPDATE_ENTRY: LeafEntry = {
  usage: "update",
  summary: "Change settings of the swarm",
  load: async () => (await import("./update.js")).UPDATE_COMMAND,
};

/** The entry of `tsctl unlock`, which is also available as `tsctl cluster unlock`. */
export const UNLOCK_ENTRY: LeafEntry = {
  usage: "unlock",
  summary: "Open the log of a locked manager; the key is asked for, or read from standard input",
  load: async () => (await import("./unlock.js")).UNLOCK_COMMAND,
};

/** The entry of `tsctl unlock-key`, which is also available as `tsctl cluster unlock-key`. */
export const UNLOCK_KEY_ENTRY: LeafEntry = {
  usage: "unlock-key",
  summary: "Show the key that opens locked managers",
  load: async () => (await import("./unlock-key.js")).UNLOCK_KEY_COMMAND,
};

/** The entry of `tsctl leave`, which is also available as `tsctl cluster leave`. */
export const LEAVE_ENTRY: LeafEntry = {
  usage: "leave",
  summary: "End this node's part in the swarm, and its tasks",
  load: async () => (await import("../swarm/leave.js")).LEAVE_COMMAND,
};

/** The subcommands of `tsctl cluster`. */
export const CLUSTER_GROUP: GroupEntry = {
  name: "cluster",
  summary: "Settings of the cluster, and the lock of its managers",
  commands: [
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List clusters",
      load: async () => (await import("./list.js")).CLUSTER_LS_COMMAND,
    },
    {
      usage: "inspect [cluster...]",
      summary: "Show the settings of the cluster",
      load: async () => (await import("./inspect.js")).CLUSTER_INSPECT_COMMAND,
    },
    UPDATE_ENTRY,
    UNLOCK_ENTRY,
    {
      usage: "client-certificate [name]",
      summary: "Let somebody steer the cluster from another machine; without a name: who may",
      load: async () => (await import("./client-certificates.js")).CLUSTER_CLIENT_CERTIFICATE_COMMAND,
    },
    {
      usage: "rotate-network-keys",
      summary: "Give the nodes a new key for encrypted networks now, instead of after 12 hours",
      load: async () => (await import("./rotate-network-keys.js")).CLUSTER_ROTATE_NETWORK_KEYS_COMMAND,
    },
    UNLOCK_KEY_ENTRY,
    LEAVE_ENTRY,
  ],
};
