import type { GroupEntry, LeafEntry } from "../command-maker.js";

/** The subcommands of `tsctl secret`. */
export const SECRET_GROUP = payloadGroup(
  "secret",
  `
Secrets are mounted at /run/secrets/NAME. Their data cannot be displayed.

Example:
  tsctl secret create db-password - <password.txt
  tsctl service create --name db --secret db-password -- db-server`,
);

/** The subcommands of `tsctl config`. */
export const CONFIG_GROUP = payloadGroup(
  "config",
  `
Configs are mounted at /NAME in containers, and at /run/configs/NAME for processes.

Example:
  tsctl config create site site.conf
  tsctl service create --name web --config source=site,target=/etc/nginx/nginx.conf -- nginx`,
);

/** `tsctl config` is Compose's command too, unless one of the subcommands follows. */
export const CONFIG_ENTRY: LeafEntry = {
  usage: "config [name...]",
  summary: "Print the merged Compose file, or manage swarm configs",
  details:
    "Without a subcommand, it merges the Compose files of this folder, fills in their variables, and prints the result",
  load: async () => {
    const { CONFIG_COMMAND } = await import("../up/config-flags.js");
    return { ...CONFIG_COMMAND, helpText: `${CONFIG_GROUP.helpText}\n  tsctl config --services` };
  },
  subcommands: CONFIG_GROUP.commands,
};

function payloadGroup(name: "secret" | "config", helpText: string): GroupEntry {
  return {
    name,
    summary: `Manage swarm ${name}s`,
    helpText,
    commands: [
      {
        usage: "create <name> <file>",
        summary: `Create a ${name} from a file, or - for standard input`,
        load: async () => (await import("./create.js")).payloadCreateCommand(name),
      },
      {
        usage: "ls",
        aliases: ["list"],
        summary: `List ${name}s`,
        load: async () => (await import("./list.js")).payloadLsCommand(name),
      },
      {
        usage: `inspect <${name}...>`,
        summary:
          name === "secret"
            ? "Display detailed information on one or more secrets"
            : "Display detailed information on one or more configs",
        load: async () => (await import("./inspect.js")).payloadInspectCommand(name),
      },
      {
        usage: `rm <${name}...>`,
        aliases: ["remove"],
        summary: `Remove one or more ${name}s`,
        load: async () => (await import("./remove.js")).payloadRmCommand(name),
      },
    ],
  };
}
