import type { LeafEntry } from "../command-maker.js";

export const PROJECT_ENTRIES: readonly LeafEntry[] = [
  {
    usage: "up [service...]",
    summary: "Deploy the Compose project of this folder",
    details: "Its files mean what they mean to docker compose, and the result is a stack",
    load: async () => (await import("./up.js")).UP_COMMAND,
  },
  {
    usage: "down",
    summary: "Remove the stack of this folder, and keep its data",
    load: async () => (await import("./down.js")).DOWN_COMMAND,
  },
];
