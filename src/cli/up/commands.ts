import type { LeafEntry } from "../command-maker.js";

export const PROJECT_ENTRIES: readonly LeafEntry[] = [
  {
    usage: "up",
    summary: "Deploy the Compose project of this folder",
    details: "Its files mean what they mean to docker compose, and the result is a stack",
    load: async () => (await import("./up.js")).UP_COMMAND,
  },
];
