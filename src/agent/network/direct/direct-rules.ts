/**
 * The rules of a task's sandbox for connections that its host sends straight to it. They arrive at the task's gateway
 * address and the published port. The program sees the same addresses and ports as through the ingress sandbox.
 */

import type { PacketRule } from "../../../../netns/packet-filter/rules.js";
import { RETURN_TABLES } from "../../../../overlay/administered.js";
import type { PublishedPort } from "../local-task.js";

/** The keys of the rules that count this traffic. A task is one backend of one service, so it needs no more. */
export const DIRECT_COUNTERS = {
  connections: "direct/count/connections",
  requests: "direct/count/requests",
  responses: "direct/count/responses",
} as const;

export interface DirectRulesInput {
  readonly gateway: { readonly interfaceName: string; readonly address: string; readonly subnet?: string };
  /** The task's address on the ingress network. */
  readonly address: string;
  /** The address of the node's ingress sandbox there. */
  readonly nodeAddress: string;
  readonly ports: readonly PublishedPort[];
}

/** These rules must come before those that accept established connections, and after those that set marks. */
export function directRules({ gateway, address, nodeAddress, ports }: DirectRulesInput): PacketRule[] {
  const tcp = ports.filter(({ protocol }) => protocol === "tcp");
  const inInterface = gateway.interfaceName;
  const arriving = (some: readonly PublishedPort[]): Pick<PacketRule, "hook" | "match"> => {
    const destinationPorts = some.map(({ publishedPort }) => publishedPort);
    return {
      hook: "prerouting",
      match: { inInterface, destination: gateway.address, protocol: "tcp", destinationPorts },
    };
  };
  // The ports that keep their numbers share a rule.
  const byTarget = Map.groupBy(tcp, ({ publishedPort, targetPort }) =>
    targetPort === publishedPort ? undefined : targetPort,
  );
  // A TCP connection to a port in host mode has this mark too, but is not translated here.
  const match = { connectionMark: { value: RETURN_TABLES.first }, isTranslated: true, protocol: "tcp" } as const;
  const action = { kind: "count" } as const;
  return [
    { key: DIRECT_COUNTERS.connections, ...arriving(tcp), stage: "nat", action },
    { key: DIRECT_COUNTERS.requests, hook: "input", match, action },
    { key: DIRECT_COUNTERS.responses, hook: "output", stage: "mark", match, action },
    ...[...byTarget].map(
      ([port, group]): PacketRule => ({
        key: `direct/port/${port ?? "same"}`,
        ...arriving(group),
        action: { kind: "dnat", address, port },
      }),
    ),
    // The ingress sandbox gives the node's own clients this source too, and programs may trust it.
    {
      key: "direct/local-clients",
      hook: "input",
      match: { ...match, source: gateway.subnet },
      action: { kind: "snat", address: nodeAddress },
    },
  ];
}
