import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl ingress`. */
export const INGRESS_GROUP: GroupEntry = {
  name: "ingress",
  summary: "Manage the HTTPS proxy, its routes and certificates",
  commands: [
    {
      usage: "enable",
      summary: "Run the HTTPS proxy on ports 80 and 443, or change its settings",
      details:
        "Settings that you leave out stay as they are. A repeatable flag replaces the whole stored list, and an empty value clears a setting",
      load: async () => (await import("./enable.js")).INGRESS_ENABLE_COMMAND,
    },
    {
      usage: "disable",
      summary: "Stop the HTTPS proxy on all nodes",
      details: "The settings and the certificates are kept",
      load: async () => (await import("./disable.js")).INGRESS_DISABLE_COMMAND,
    },
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List routes with their requests and certificates",
      load: async () => (await import("./list.js")).INGRESS_LS_COMMAND,
    },
    {
      usage: "inspect",
      summary: "Display the settings of the HTTPS proxy, and its state on each node",
      load: async () => (await import("./inspect.js")).INGRESS_INSPECT_COMMAND,
    },
    {
      usage: "logs",
      summary: "Show the access log of the HTTPS proxy on all nodes",
      load: async () => (await import("./logs.js")).INGRESS_LOGS_COMMAND,
    },
    {
      usage: "policy",
      summary: "Manage settings that many routes share",
      details: "Without a subcommand, it lists the policies",
      load: async () => (await import("./policy.js")).POLICY_LS_COMMAND,
      subcommands: [
        {
          usage: "set <name> [key=value...]",
          summary: "Create a policy, or change some of its keys",
          details:
            'The keys are deny, allow, listen, trusted-proxies-only, rate-limit, basic-auth, forward-auth, forward-auth-headers, request-header.NAME, header.NAME, hsts, cors, cors-credentials, compress and retry. The label tswarm.http.policy applies a policy to a route. The policy "default" applies to all routes',
          load: async () => (await import("./policy.js")).POLICY_SET_COMMAND,
        },
        {
          usage: "ls",
          aliases: ["list"],
          summary: "List policies",
          load: async () => (await import("./policy.js")).POLICY_LS_COMMAND,
        },
        {
          usage: "rm <name>",
          aliases: ["remove"],
          summary: "Remove a policy that no service uses",
          load: async () => (await import("./policy.js")).POLICY_RM_COMMAND,
        },
      ],
    },
    {
      usage: "ca",
      summary: "Print the root certificate of the private CA",
      load: async () => (await import("./private-root.js")).INGRESS_CA_COMMAND,
    },
    {
      usage: "convert [service...]",
      summary: "Convert Traefik's labels to tswarm's, and print them",
      details:
        "It reads a Compose file or the running services, and changes nothing. If a route's middlewares cannot be converted, the printed labels block that route, and the exit status is 1",
      load: async () => (await import("./convert.js")).INGRESS_CONVERT_COMMAND,
    },
  ],
};
