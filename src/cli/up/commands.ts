import type { LeafEntry } from "../command-maker.js";

export const PROJECT_ENTRIES: readonly LeafEntry[] = [
  {
    usage: "up [name...]",
    summary: "Deploy the Compose project of this folder",
    details:
      "Its files mean what they mean to docker compose, and the result is a stack. With names, it deploys only those services and what they depend on",
    load: async () => (await import("./up.js")).UP_COMMAND,
  },
  {
    usage: "down",
    summary: "Remove the stack of this folder, and keep its data",
    load: async () => (await import("./down.js")).DOWN_COMMAND,
  },
];
