import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl net`. */
export const NET_GROUP: GroupEntry = {
  name: "net",
  summary: "Compare networks with what the kernels of the nodes hold",
  commands: [
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List networks with their VNI, subnet and nodes",
      load: async () => (await import("./list.js")).NET_LS_COMMAND,
    },
    {
      usage: "check",
      summary:
        "Send packets between all nodes, to published ports, virtual addresses and names, and say where they are lost",
      load: async () => (await import("./check/check.js")).NET_CHECK_COMMAND,
    },
    {
      usage: "inspect <network|service>",
      summary: "Ask every node what its kernel holds for a network or service, and mark what drifted",
      load: async () => (await import("./inspect.js")).NET_INSPECT_COMMAND,
    },
  ],
};
