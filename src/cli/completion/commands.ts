import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl completion`. */
export const COMPLETION_GROUP: GroupEntry = {
  name: "completion",
  summary: "Let a shell complete what is typed after tsctl",
  helpText: `
  source <(tsctl completion bash)                 bash; zsh likewise
  tsctl completion fish | source                  fish`,
  commands: [
    ...(["bash", "zsh", "fish"] as const).map((shell) => ({
      usage: shell,
      summary: `Print the script for ${shell}`,
      load: async () => ({ run: (await import("./scripts.js")).printCompletion(shell) }),
    })),
    {
      usage: "names <kind>",
      summary:
        "Print the names of nodes, services, networks, tasks, secrets, configs or stacks, one a line, as these scripts ask for them",
      load: async () => (await import("./names.js")).COMPLETION_NAMES_COMMAND,
    },
  ],
};
