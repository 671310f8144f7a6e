import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl net`. */
export const NET_GROUP: GroupEntry = {
  name: "net",
  summary: "Find out why a connection fails",
  helpText: '\nTo list, create or remove networks, see "tsctl network --help".',
  commands: [
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List networks with their VNI, subnet and nodes",
      sameAs: "tsctl network ls",
      load: async () => (await import("./list.js")).NET_LS_COMMAND,
    },
    {
      usage: "check [service|task|client] [host:port]",
      summary: "Test the cluster's connectivity, or why a service or a client cannot reach a port",
      load: async () => (await import("./check/check.js")).NET_CHECK_COMMAND,
    },
    {
      usage: "capture <service|task>",
      summary: "Capture the packets of a task for Wireshark or tcpdump",
      load: async () => (await import("./capture/capture.js")).NET_CAPTURE_COMMAND,
    },
    {
      usage: "members [node]",
      summary: "Show each node's view of the others: gossip members and tunnels",
      load: async () => (await import("./members/members.js")).NET_MEMBERS_COMMAND,
    },
    {
      usage: "gateway [subnet]",
      summary: "Show or change the subnet of this host's bridge tswarm0",
      load: async () => (await import("./gateway.js")).NET_GATEWAY_COMMAND,
    },
    {
      usage: "inspect <network|service>",
      summary: "Show whether a service or network is reachable, with its paths, backends and drift",
      load: async () => (await import("./inspect.js")).NET_INSPECT_COMMAND,
    },
  ],
};
