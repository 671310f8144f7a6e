import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl migrate`. */
export const MIGRATE_GROUP: GroupEntry = {
  name: "migrate",
  summary: "Move a running Docker swarm to tswarm, host by host",
  commands: [],
};
