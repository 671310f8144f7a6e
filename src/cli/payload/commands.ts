import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl secret`. */
export const SECRET_GROUP = payloadGroup(
  "secret",
  `
Tasks find a secret at /run/secrets/NAME. Its data is never shown again.

Example:
  tsctl secret create db-password - <password.txt
  tsctl service create --name db --secret db-password -- db-server`,
);

/** The subcommands of `tsctl config`. */
export const CONFIG_GROUP = payloadGroup(
  "config",
  `
Tasks of processes find a config at /run/configs/NAME, those of containers at /NAME.

Example:
  tsctl config create site site.conf
  tsctl service create --name web --config source=site,target=/etc/nginx/nginx.conf -- nginx`,
);

function payloadGroup(name: "secret" | "config", helpText: string): GroupEntry {
  return {
    name,
    summary: `Create, list, inspect and remove ${name}s`,
    helpText,
    commands: [
      {
        usage: "create <name> <file>",
        summary: `Create a ${name} from a file, - for standard input`,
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
          name === "secret" ? "Show what is known of secrets, other than their data" : "Show configs and their data",
        load: async () => (await import("./inspect.js")).payloadInspectCommand(name),
      },
      {
        usage: `rm <${name}...>`,
        aliases: ["remove"],
        summary: `Remove ${name}s that no service uses`,
        load: async () => (await import("./remove.js")).payloadRmCommand(name),
      },
    ],
  };
}
