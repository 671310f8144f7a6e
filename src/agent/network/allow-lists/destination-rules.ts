/**
 * The rules for `tswarm.allow-to`, which exist twice. Those of the host hold against the task, and those of its sandbox
 * while the host's firewall is flushed. The latter also answer the program at once. The module is pure.
 */
import type { ConnectionMatch, PacketMatch, PacketRule, RuleFamily } from "../../../../netns/packet-filter/rules.js";
import { pairedIpv6 } from "../../../../overlay/paired-ipv6.js";
import { ALLOW_TO_LABEL, type Grant, type PortScope, scopeText } from "../../../model/network/allow-lists.js";
import { type ListOwner, type ListRule, listKey, OPEN_RESET, refusal, setOf } from "./list-rules.js";
import type { NameSet } from "./name-sets.js";

const PROTOCOLS = ["tcp", "udp", "sctp"] as const;

/** A task with a list of destinations. */
export interface Caller {
  readonly serviceId: string;
  readonly serviceName?: string;
  readonly taskId: string;
  /** Its address on the gateway bridge, which its port on that bridge does not let it forge. */
  readonly address: string;
  /** The families that it has there. */
  readonly families: readonly RuleFamily[];
  readonly grants: readonly Grant[];
  readonly nameSets: readonly NameSet[];
}

type Place = Pick<PacketRule, "hook" | "stage"> & { readonly family: RuleFamily };

/** They see a packet before its destination is translated, and whether it goes on or ends at the host. */
export function hostDestinationRules(bridge: string, callers: readonly Caller[]): ListRule[] {
  return (["ip", "ip6"] as const).flatMap((family) => {
    const place = { family, hook: "prerouting" } as const;
    const own = callers.filter(({ families }) => families.includes(family));
    const rules = own.flatMap((caller) => {
      const match = { source: family === "ip" ? caller.address : pairedIpv6(caller.address) };
      const name = `to/${caller.address}`;
      const refused = { ...place, key: listKey(family, name), match };
      return [...granted(place, name, match, caller), ...refusal(refused, ownerOf(caller), "destination", "drop")];
    });
    return own.length > 0 ? [...exempt(place, { notInInterface: bridge }), ...rules] : [];
  });
}

/** They must be the last of their stage, which is theirs because other filter rules accept packets. */
export function sandboxDestinationRules(caller: Caller, gateway: string, ingress: string | undefined): ListRule[] {
  return caller.families.flatMap((family): ListRule[] => {
    const place = { family, hook: "output", stage: "mark" } as const;
    const refuse = (name: string, match: PacketMatch) =>
      refusal({ ...place, key: listKey(family, name), match }, ownerOf(caller), "destination", "reject");
    return [
      // The ingress network is none of the service's own, and leads to the published ports of all others.
      ...(ingress ? refuse("to/ingress", { outInterface: ingress, connectionState: ["new"] }) : []),
      ...exempt(place, { notOutInterface: gateway }),
      ...granted(place, "to", {}, caller),
      ...refuse("to", { connectionState: ["new", "established"] }),
      // A segment outside of the window has no connection. A reset for it would end a sound one.
      { ...place, key: listKey(family, "to/rest"), match: {}, action: { kind: "drop" } },
    ];
  });
}

function exempt(place: Place, otherLinks: PacketMatch): ListRule[] {
  const matches: Record<string, PacketMatch> = {
    answers: { connection: { isReply: true } },
    others: otherLinks,
    resets: OPEN_RESET,
    ...(place.family === "ip6" && { neighbours: { icmp6: "neighbour-discovery" } }),
  };
  return Object.entries(matches).map(([name, match]) => accept(place, `to/${name}`, match));
}

function granted(place: Place, name: string, match: PacketMatch, { grants, nameSets }: Caller): ListRule[] {
  const ofAddresses = grants.flatMap(({ addresses, ports }) => {
    const set = setOf(addresses, place.family);
    return set ? acceptSet(place, name, match, set, ports) : [];
  });
  const ofNames = nameSets
    .filter(({ set }) => set.family === place.family)
    .flatMap(({ set, ports, isOfNodes }) => {
      if (isOfNodes) return acceptSet(place, `${name}/proxy`, match, set, ports);
      // The host may have addresses that the cluster does not know, such as that of docker0.
      const outside = place.hook === "prerouting" ? { ...match, destinationLocal: false } : match;
      return acceptSet(place, `${name}/names`, outside, set, ports);
    });
  return [...ofAddresses, ...ofNames];
}

function acceptSet(
  place: Place,
  name: string,
  match: PacketMatch,
  destinationIn: ConnectionMatch["destinationIn"],
  ports: PortScope | undefined,
): ListRule[] {
  if (!ports) return [accept(place, `${name}/all`, { ...match, connection: { destinationIn } })];
  const connection = { destinationIn, ports: [ports.first, ports.last] } as const;
  return (ports.protocol ? [ports.protocol] : PROTOCOLS).map((protocol) =>
    accept(place, `${name}/${protocol}/${scopeText(ports)}`, { ...match, protocol, connection }),
  );
}

function accept(place: Place, name: string, match: PacketMatch): ListRule {
  return { ...place, key: listKey(place.family, name), match, action: { kind: "accept" } };
}

function ownerOf({ serviceId, serviceName, taskId }: Caller): ListOwner {
  return { label: ALLOW_TO_LABEL, serviceId, serviceName, taskId };
}
