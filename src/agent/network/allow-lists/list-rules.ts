/** What the rules of both allow lists have in common. The module is pure. */
import type { ConntrackEntry } from "../../../../native-bindings/conntrack/index.js";
import { AddressSet } from "../../../../netns/packet-filter/address-set.js";
import type { PacketMatch, PacketRule, PacketRules, RuleFamily } from "../../../../netns/packet-filter/rules.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import type { AllowLabel } from "../../../model/network/allow-lists.js";
import type { AddressRun } from "../../../model/network/ip-ranges.js";

const PREFIX = "allow/";

/** The list whose refusals a rule records. */
export interface ListOwner {
  readonly label: AllowLabel;
  readonly serviceId: string;
  readonly serviceName?: string;
  /** Absent for the routing mesh. */
  readonly taskId?: string;
  /** The published ports by the ports that the rule sees, where the host translates them. */
  readonly publishedPorts?: Readonly<Record<number, number>>;
}

export interface ListRule extends PacketRule {
  readonly owner?: ListOwner;
  /** Returns whether the rule would refuse an open connection if that began now. */
  readonly refuses?: (flow: Pick<ConntrackEntry, "original" | "reply">) => boolean;
}

export type RecordingRule = ListRule & { readonly owner: ListOwner };

/** A reset on an open connection passes, so that its other end learns that the list has ended it. */
export const OPEN_RESET: PacketMatch = { isAssured: true, protocol: "tcp", isReset: true };

export function listKey(family: RuleFamily, name: string): string {
  return `${PREFIX}${family}/${name}`;
}

export function isListRule({ key }: PacketRule): boolean {
  return key.startsWith(PREFIX);
}

/** Returns a rule that records the new connections among some packets, and one that ends all of these packets. */
export function refusal(
  rule: Omit<PacketRule, "action">,
  owner: ListOwner,
  side: "source" | "destination",
  kind: "reject" | "drop",
): [record: ListRule, end: ListRule] {
  const match = { ...rule.match, connectionState: ["new"] } as const;
  return [
    { ...rule, key: `${rule.key}/record`, match, action: { kind: "record", side }, owner },
    { ...rule, action: { kind } },
  ];
}

export function recordingRules(rules: PacketRules): readonly RecordingRule[] {
  return rules.filter((rule): rule is RecordingRule => "owner" in rule);
}

const knownSets = { ip: new WeakMap<object, AddressSet[]>(), ip6: new WeakMap<object, AddressSet[]>() };

/** @returns undefined when there is no address of the family */
export function setOf(runs: readonly AddressRun[], family: RuleFamily): AddressSet | undefined {
  return getOrAdd(knownSets[family], runs, () => {
    const own = runs.filter((run) => run.family === (family === "ip" ? 4 : 6));
    return own.length > 0 ? [new AddressSet(family, own)] : [];
  })[0];
}
