import type { LeafEntry } from "../command-maker.js";

/** The entry of `tsctl dashboard`, and its subcommands. */
export const DASHBOARD_ENTRY: LeafEntry = {
  usage: "dashboard",
  summary: "Serve the web dashboard on this machine",
  details: "It prints a sign-in link that works once. When that link has been used, it prints a new link",
  load: async () => (await import("./serve.js")).DASHBOARD_COMMAND,
  subcommands: [
    {
      name: "token",
      summary: "Manage the tokens for tswarmd --dashboard-addr",
      commands: [
        {
          usage: "create <name>",
          summary: "Create a token",
          details: "The token is printed once, and is valid on every manager",
          load: async () => (await import("./tokens.js")).TOKEN_CREATE_COMMAND,
        },
        {
          usage: "ls",
          aliases: ["list"],
          summary: "List tokens",
          load: async () => (await import("./tokens.js")).TOKEN_LS_COMMAND,
        },
        {
          usage: "rm <name...>",
          aliases: ["remove"],
          summary: "Revoke one or more tokens",
          details: "Browsers that use them are signed out",
          load: async () => (await import("./tokens.js")).TOKEN_RM_COMMAND,
        },
      ],
    },
  ],
};
