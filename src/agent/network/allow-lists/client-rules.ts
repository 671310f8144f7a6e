/**
 * The host's rules for `tswarm.allow-from`. They judge new connections, and end the open ones that refused-flows.ts has
 * marked. The host's own programs are not forwarded, and so pass. The module is pure.
 */
import { PROTOCOL_NUMBERS } from "../../../../ipvs/frontends.js";
import { portRuns } from "../../../../netns/packet-filter/port-runs.js";
import type { PacketMatch, RuleFamily, TransportProtocol } from "../../../../netns/packet-filter/rules.js";
import { pairedIpv6 } from "../../../../overlay/paired-ipv6.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { LastResult } from "../../../async/last-result.js";
import { formatRange, isListed, rangeOf } from "../../../model/network/address.js";
import { ALLOW_FROM_LABEL, hasAddress } from "../../../model/network/allow-lists.js";
import { type AddressRun, mergeRuns, subtractRuns } from "../../../model/network/ip-ranges.js";
import { portClients } from "../../../model/network/task-allow-lists.js";
import { addressRange, isInterface } from "../../../model/ports/host-address.js";
import { type ListOwner, type ListRule, listKey, OPEN_RESET, refusal, setOf } from "./list-rules.js";

/** It takes all bits, so that no other program's mark equals it. Whatever it replaces no longer matters. */
export const REFUSED_MARK = 0x7473_77ff;
const FAMILIES = ["ip", "ip6"] as const;

export interface ClientRulesInput {
  readonly bridge: string;
  readonly bridgeSubnet: string;
  /** The addresses by which other nodes know this one, which are of one family. */
  readonly ownAddresses: readonly string[];
  readonly publishers: readonly Publisher[];
}

/** A service in the routing mesh, or a task with ports in host mode. */
export interface Publisher {
  readonly serviceId: string;
  readonly serviceName?: string;
  /** The task, with its address on the gateway bridge. */
  readonly task?: { readonly id: string; readonly address: string };
  readonly allowFrom: string;
  readonly ports: readonly {
    readonly protocol: TransportProtocol;
    readonly publishedPort: number;
    readonly targetPort: number;
    readonly addresses?: readonly string[] | undefined;
  }[];
}

/** These rules must come before those that let open connections pass. */
export function clientRules(input: ClientRulesInput): ListRule[] {
  const rules = input.publishers.flatMap((publisher) => publisherRules(publisher, input));
  return rules.length > 0 ? [...FAMILIES.flatMap(openConnectionRules), ...rules] : [];
}

function openConnectionRules(family: RuleFamily): ListRule[] {
  const rule = (name: string, match: PacketMatch, kind: "skip" | "reject"): ListRule => ({
    key: listKey(family, `from/${name}`),
    family,
    hook: "forward",
    match,
    action: { kind },
  });
  return [
    rule("admitted", { isAssured: true, connection: { notMark: REFUSED_MARK } }, "skip"),
    rule("resets", OPEN_RESET, "skip"),
    rule("refused", { connectionMark: { value: REFUSED_MARK } }, "reject"),
  ];
}

function publisherRules(publisher: Publisher, input: ClientRulesInput): ListRule[] {
  const { serviceId, serviceName, task, allowFrom, ports } = publisher;
  const clientsOfPort = portClients(allowFrom);
  const byClients = Map.groupBy(ports, ({ protocol, publishedPort: port }) => clientsOfPort({ protocol, port }));
  const target = task?.address ?? input.bridgeSubnet;
  return [...byClients].flatMap(([clients, listed]) => {
    if (!clients) return [];
    const callers = withLocalTasks(clients, input);
    return [...Map.groupBy(listed, ({ protocol, addresses }) => `${protocol} ${addresses}`).values()].flatMap(
      (group) => {
        const { protocol, addresses } = group[0]!;
        const mapped = task ? group.filter(({ publishedPort, targetPort }) => publishedPort !== targetPort) : [];
        return portRuns(group.map(({ publishedPort }) => publishedPort)).flatMap((run) => {
          const owner: ListOwner = { label: ALLOW_FROM_LABEL, serviceId, serviceName, taskId: task?.id };
          const inRun = mapped.filter(({ publishedPort }) => publishedPort >= run[0] && publishedPort <= run[1]);
          const publishedPorts = Object.fromEntries(inRun.map((port) => [port.targetPort, port.publishedPort]));
          const name = `from/${task?.address ?? "mesh"}/${protocol}/${run[0]}`;
          const connection = (family: RuleFamily) => ({ ports: run, callerNotIn: setOf(callers, family) });
          const forwarded = FAMILIES.flatMap((family) => {
            const leadsTo = family === "ip" ? target : pairedIpv6(target);
            const match = {
              protocol,
              connectionState: ["new"],
              connection: { ...connection(family), leadsTo },
            } as const;
            const refuses: ListRule["refuses"] = ({ original: { source, destinationPort = 0, ...original }, reply }) =>
              original.protocol === PROTOCOL_NUMBERS[protocol] &&
              destinationPort >= run[0] &&
              destinationPort <= run[1] &&
              isListed(reply.source, [leadsTo]) &&
              !hasAddress(callers, source);
            const rule = { key: listKey(family, name), family, hook: "forward", match } as const;
            const [record, reject] = refusal(rule, { ...owner, publishedPorts }, "source", "reject");
            return [
              record,
              ...(protocol === "tcp" ? [refuseLocalTasks(record, input.bridge)] : []),
              { ...reject, refuses },
            ];
          });
          const relayed = (protocol === "sctp" ? [] : relayPlaces(addresses)).flatMap((place, at) => {
            const match = { ...place, protocol, connection: { ...connection("ip6"), isReply: false } };
            const rule = { key: listKey("ip6", `${name}/relay/${at}`), family: "ip6", hook: "input", match } as const;
            return refusal(rule, owner, "source", "reject");
          });
          return [...forwarded, ...relayed];
        });
      },
    );
  });
}

/** Where the packet filter sees bridged frames, a reset would reach the task with the translated address. */
function refuseLocalTasks({ key, family, hook, match }: ListRule, inInterface: string): ListRule {
  return {
    key: `${key}/local`,
    family,
    hook,
    match: { ...match, inInterface },
    action: { kind: "reject", byIcmp: true },
  };
}

/** Returns where the relay for IPv6 clients listens. Elsewhere, a program of the host may have the same port. */
function relayPlaces(addresses: readonly string[] | undefined): readonly PacketMatch[] {
  const outside = { notInInterface: "lo" };
  if (!addresses) return [outside];
  return addresses.flatMap((address): PacketMatch[] => {
    if (isInterface(address)) return address === "lo" ? [] : [{ inInterface: address }];
    const range = addressRange(address);
    return range?.family === 6 ? [{ ...outside, destination: formatRange(range) }] : [];
  });
}

const knownCallers = new WeakMap<readonly AddressRun[], LastResult<readonly AddressRun[]>>();

/** Other nodes see this node's tasks with its address. So the same entry decides for them here, whatever their own. */
function withLocalTasks(
  clients: readonly AddressRun[],
  { bridgeSubnet, ownAddresses }: ClientRulesInput,
): readonly AddressRun[] {
  return getOrAdd(knownCallers, clients, () => new LastResult()).get([bridgeSubnet, ...ownAddresses], () => {
    const family = rangeOf(ownAddresses[0] ?? "")?.family;
    if (!family) return clients;
    const bridge = rangeOf(family === 4 ? bridgeSubnet : pairedIpv6(bridgeSubnet))!;
    const isAllowed = ownAddresses.some((address) => hasAddress(clients, address));
    return isAllowed ? mergeRuns([...clients, bridge]) : subtractRuns(clients, [bridge]);
  });
}
