/** Follows a task's own TCP connection through the firewalls of its host. The module is pure. */
import type { ObservedFirewall } from "../../netns/host-firewall/firewalls.js";
import { remedy } from "../../netns/host-firewall/remedy.js";
import {
  CLIENT_PORT,
  familyOf,
  type InterfaceAddress,
  type Outcome,
  outcomeIn,
  outcomeOf,
  type Path,
  ruleAgainst,
} from "./outcome.js";

export interface Call {
  readonly firewalls: readonly ObservedFirewall[];
  /** The gateway bridge, and the task's address there. */
  readonly task: InterfaceAddress;
  /** The address that the task calls, and the link by which the host passes the packet on. */
  readonly server: InterfaceAddress;
  readonly port: number;
}

/** Follows the first packet of a connection to another host. */
export function forwardedOutcome({ firewalls, task, server, port }: Call): Outcome {
  return outcomeIn(firewalls, ({ hook }) =>
    hook === "input"
      ? undefined
      : {
          hook,
          family: familyOf(server) === 4 ? "ip" : "ip6",
          ...{ inInterface: task.link, source: task.address, sourcePort: CLIENT_PORT },
          ...{ destination: server.address, destinationPort: port, original: { address: server.address, port } },
          ...(hook === "forward" && { outInterface: server.link }),
          protocol: "tcp",
          state: "new",
          translated: false,
          isForOtherHost: true,
        },
  );
}

/** Names the rule that certainly stops that host's answers; undefined if there is none. */
export function ruleAgainstServer({ firewalls, task, server, port }: Call): string | undefined {
  const answer = {
    family: familyOf(server) === 4 ? "ip" : "ip6",
    ...{ inInterface: server.link, source: server.address, sourcePort: port },
    ...{ outInterface: task.link, destination: task.address, destinationPort: CLIENT_PORT },
    protocol: "tcp",
    translated: false,
  } as const;
  // They arrive for an address of the host.
  return ruleAgainst(firewalls, answer, { destination: undefined });
}

/**
 * Suggests the command that opens a port of the host itself, which is closed for a client.
 * @param admitted the address or prefix that the command admits
 * @returns undefined if the rule is about this client, since a ban is better lifted than overridden
 */
export function openingCommand(path: Path, client: string, admitted: string): string | undefined {
  const { protocol, port } = path.port;
  const closed = outcomeOf(path, client).passages.find(({ mayPass }) => !mayPass);
  if (closed?.firewall.hook !== "input" || protocol === "sctp") return undefined;
  const { firewall, packet, ways, stops } = closed;
  const isForAll = ways.at(-1)!.every(({ rule }) => rule.evaluate({ ...packet, source: undefined }).applies);
  return isForAll ? remedy({ protocol, port }, firewall, stops.at(-1)!, [admitted]) : undefined;
}
