/**
 * Compares what the operator's rules say about a published port with what becomes of its clients. Default policies say
 * nothing here: nearly every firewall denies what it does not list. The module is pure.
 */
import { ACCEPT_CHAIN } from "../../netns/host-firewall/docker-user-plan.js";
import { type PlacedRule, type ProbePacket, tracePacket } from "../../netns/host-firewall/evaluate.js";
import type { ObservedFirewall } from "../../netns/host-firewall/firewalls.js";
import {
  acceptsAll,
  endsDockerUser,
  operatorRules,
  passesOperatorChain,
  withoutRules,
} from "../../netns/host-firewall/restrictions.js";
import { describeBlockingRule } from "../../netns/host-firewall/traffic-paths.js";
import { formatIp, rangeOf } from "../model/network/address.js";
import { type AllowList, clientsOf, hasAddress } from "../model/network/allow-lists.js";
import { type AddressRun, subtractRuns } from "../model/network/ip-ranges.js";
import { familyOf, outcomeOf, type Passage, type Path, rangesOn, type Target } from "./outcome.js";

/** A published port at one address of the host. */
export interface OpenPort extends Path {
  readonly target: Target;
  /** Whether the relay takes the connections, so that they pass the input chain and are not forwarded. */
  readonly isRelayed: boolean;
  readonly list: AllowList | undefined;
  /** The addresses of the host and of its tasks. */
  readonly ownAddresses: readonly AddressRun[];
}

export type PortFinding =
  /** The rule denies the port or a client, but the connections do not meet it. */
  | { readonly code: "bypassed"; readonly rule: string; readonly hook: "input" | "forward" }
  /** The rule would drop strangers, but an earlier one accepts everything for the bridge. */
  | { readonly code: "cancelled"; readonly rule: string; readonly by: string }
  /** The rule drops strangers, and none admits a client to this port. */
  | { readonly code: "dropped"; readonly rule: string };

/** Many firewalls drop these sources, which no client has. */
const NO_CLIENTS = ["0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3"].map((text) => rangeOf(text)!);
/** A rule that holds for more than two of these ports denies "the rest", as `! --dport 22` does. */
const SPREAD_PORTS = Array.from({ length: 8 }, (_, at) => 4099 + at * 8192);

/** Returns the first finding about a port. */
export function judgePort(port: OpenPort): PortFinding | undefined {
  const actual: Path = { ...port, target: port.isRelayed ? undefined : port.target };
  const meant = meantPaths(port);
  const { all, strangers } = rangesOn([actual, ...meant], []);
  const family = familyOf(port.hostAddress);
  const listed = clientsOf(port.list, port.port);
  // With a list against strangers, the operator has said who is exempt from a rule against everybody.
  const isForStrangers = !listed || hasAddress(listed, strangers.sample);
  const isForwarded = isForStrangers && !port.isRelayed;
  const cancelled = isForwarded && findCancelled(actual, strangers.sample);
  if (cancelled) return cancelled;
  const everybody = [{ family, first: all[0]!.first, last: all.at(-1)!.last }];
  const excluded = [...NO_CLIENTS, ...port.ownAddresses, ...(listed ? subtractRuns(everybody, listed) : [])];
  for (const range of [strangers, ...all.filter((one) => one !== strangers)]) {
    const [run] = subtractRuns([{ ...range, family }], excluded);
    const client = run && formatIp(family, (run.first + run.last) / 2n);
    if (!client || outcomeOf(actual, client).state !== "open") continue;
    for (const passage of meant.flatMap((path) => outcomeOf(path, client).passages)) {
      const { firewall, packet } = passage;
      const denial = certainWays(passage)
        .flatMap((way) =>
          way.filter(
            (step) =>
              isAboutClient(step, way, passage, strangers.sample) || (isForStrangers && isAboutPort(step, packet)),
          ),
        )
        .at(0);
      if (denial)
        return { code: "bypassed", rule: describe(firewall, denial), hook: packet.hook as "input" | "forward" };
    }
  }
  return isForwarded ? findDropped(actual, strangers.sample) : undefined;
}

/**
 * Returns the ways on which an operator may expect the port's clients: through the input chain, and through the forward
 * chain past no rule that lets everything pass, at the port of the task or at the published one.
 */
function meantPaths(port: OpenPort): readonly Path[] {
  const { hostAddress, target, isRelayed } = port;
  const passages = outcomeOf(port, undefined).passages.filter(({ packet }) => packet.hook === "forward");
  const forward = passages.map(({ firewall, packet }) =>
    withoutRules(operatorRules(firewall), (step) => acceptsAll(step.rule, packet) || endsDockerUser(step, packet)),
  );
  const input = port.firewalls.filter(({ hook }) => hook === "input").map(operatorRules);
  return [
    ...(isRelayed ? [] : [{ ...port, firewalls: input, target: undefined }]),
    { ...port, firewalls: forward },
    { ...port, firewalls: forward, target: { ...target, address: hostAddress.address, port: port.port.port } },
  ];
}

function findCancelled(path: Path, stranger: string): PortFinding | undefined {
  const { state, passages } = outcomeOf(path, stranger);
  if (state !== "open") return undefined;
  for (const { firewall, packet } of passages.filter(({ packet }) => packet.hook === "forward")) {
    const isBlanket = ({ chain, rule }: PlacedRule) => chain !== ACCEPT_CHAIN && acceptsAll(rule, packet);
    const way = certainWays(tracePacket(withoutRules(firewall, isBlanket), packet)).find(passesOperatorChain);
    const entered = tracePacket(firewall, packet).chains;
    const by = [...entered]
      .flatMap((chain) => firewall.chains.get(chain)!.map((rule) => ({ chain, rule })))
      .findLast(isBlanket);
    if (way && by) return { code: "cancelled", rule: describe(firewall, decisive(way, packet)), by: by.rule.text };
  }
  return undefined;
}

function findDropped(path: Path, stranger: string): PortFinding | undefined {
  const { state, passages } = outcomeOf(path, undefined);
  const admitsSome = ({ undecided, packet }: Passage) =>
    undecided.some((rule) => rule.evaluate(packet).verdict?.kind === "accept");
  // A port that is closed for everybody is reported elsewhere.
  if (state === "closed" || passages.some(admitsSome)) return undefined;
  const passage = outcomeOf(path, stranger).passages.find(({ mayPass }) => !mayPass);
  const way = passage?.ways.at(-1) ?? [];
  if (!passage || way.length === 0 || way.some((step) => isAboutPort(step, passage.packet))) return undefined;
  return { code: "dropped", rule: describe(passage.firewall, decisive(way, passage.packet)) };
}

/** Leaves out the ways that depend on something unknown, such as a rate. */
function certainWays({ ways, undecided }: Pick<Passage, "ways" | "undecided">): Passage["ways"] {
  return ways.filter((way) => way.every(({ rule }) => !undecided.includes(rule)));
}

function isAboutPort(step: PlacedRule, packet: ProbePacket): boolean {
  const alike = SPREAD_PORTS.filter((port) =>
    actsAlike(step, packet, { ...packet, destinationPort: port, original: { ...packet.original!, port } }),
  );
  return alike.length <= 2;
}

/**
 * A jump for some clients may lead to a policy of their own, as for a zone of firewalld. It denies them only if no port
 * is open there.
 */
function isAboutClient(
  step: PlacedRule,
  way: readonly PlacedRule[],
  { firewall, packet }: Passage,
  stranger: string,
): boolean {
  if (actsAlike(step, packet, { ...packet, source: stranger })) return false;
  const { verdict } = step.rule.evaluate(packet);
  if (step === way.at(-1) || !verdict || !("chain" in verdict)) return true;
  const anyPort = { ...packet, destinationPort: undefined, original: undefined };
  return !tracePacket({ ...firewall, baseChain: verdict.chain, policy: "drop" }, anyPort).mayPass;
}

function actsAlike({ rule }: PlacedRule, one: ProbePacket, other: ProbePacket): boolean {
  return JSON.stringify(rule.evaluate(one)) === JSON.stringify(rule.evaluate(other));
}

/** Chooses the rule that says most: a jump that depends on an address, rather than the DROP in the chain that logs. */
function decisive(way: readonly PlacedRule[], packet: ProbePacket): PlacedRule {
  const unnamed = { ...packet, source: undefined, destination: undefined };
  return way.find((step) => !actsAlike(step, packet, unnamed)) ?? way.at(-1)!;
}

function describe(firewall: ObservedFirewall, { chain, rule }: PlacedRule): string {
  return describeBlockingRule(firewall, { chain, rule: rule.text });
}
