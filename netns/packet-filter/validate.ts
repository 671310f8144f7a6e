import { containsPrefix, parsePrefix } from "./address-prefix.js";
import {
  type PacketAction,
  type PacketHook,
  type PacketMatch,
  type PacketRule,
  PacketRuleError,
  type PacketRules,
} from "./rules.js";
import { hookStageOf } from "./stage.js";

const KEY = /^[a-z0-9_.:/-]{1,96}$/;
/** Names that mean exactly one interface in both back-ends; iptables reads a `+` at the end as "any name with this prefix". */
const INTERFACE_NAME = /^[A-Za-z0-9_.@:=-]{1,15}$/;
const MAC = /^[0-9a-f]{2}(:[0-9a-f]{2}){5}$/i;
const PROTOCOLS: ReadonlySet<string> = new Set(["tcp", "udp", "sctp"]);
const STATES: ReadonlySet<string> = new Set(["new", "established", "related", "invalid"]);

const HOOKS_OF: Readonly<Record<PacketAction["kind"], readonly PacketHook[]>> = {
  zone: ["prerouting"],
  notrack: ["prerouting", "output"],
  dnat: ["prerouting", "output"],
  "dnat-slots": ["prerouting", "output"],
  redirect: ["prerouting", "output"],
  masquerade: ["postrouting"],
  snat: ["input", "postrouting"],
  "map-source": ["postrouting"],
  mark: ["prerouting", "input", "output"],
  "connection-mark": ["prerouting", "input", "forward", "output"],
  "connection-mark-by-mac": ["prerouting"],
  "clamp-mss": ["prerouting", "input", "forward"],
  "restore-mark": ["prerouting", "input", "output"],
  reject: ["input", "forward", "output"],
  drop: ["prerouting", "input", "forward", "output", "postrouting"],
  accept: ["prerouting", "input", "forward", "output", "postrouting"],
  skip: ["prerouting", "input", "forward", "output", "postrouting"],
  count: ["prerouting", "input", "forward", "output", "postrouting"],
  record: ["prerouting", "input", "forward", "output", "postrouting"],
};
const INCOMING: readonly PacketHook[] = ["prerouting", "input", "forward"];
const OUTGOING: readonly PacketHook[] = ["forward", "output", "postrouting"];
const ICMP6_MATCHES: ReadonlySet<string> = new Set(["any", "neighbour-discovery"]);
const FAMILY_NAMES = { ip: "IPv4", ip6: "IPv6" } as const;
type Family = keyof typeof FAMILY_NAMES;

/**
 * Checks that every rule works at its hook and in both back-ends.
 * @throws PacketRuleError for the first rule that does not
 */
export function validateRules(rules: PacketRules): void {
  const keys = new Set<string>();
  for (const rule of rules) {
    if (!KEY.test(rule.key))
      throw new PacketRuleError(
        rule.key,
        "a key must be 1 to 96 characters of [a-z0-9_.:/-]; tswarm generated an invalid rule, so report this as a bug",
      );
    if (keys.has(rule.key)) throw new PacketRuleError(rule.key, "duplicate key");
    keys.add(rule.key);
    for (const reason of faultsOf(rule)) throw new PacketRuleError(rule.key, reason);
  }
}

/** Whether a rule can name this interface. */
export function isInterfaceName(name: string): boolean {
  return INTERFACE_NAME.test(name);
}

function* faultsOf(rule: PacketRule): Generator<string> {
  const { action, hook, match, family = "ip" } = rule;
  const hooks = HOOKS_OF[action.kind];
  if (!hooks) yield `unknown action ${String((action as { kind: unknown }).kind)}`;
  else if (!hooks.includes(hook)) yield `${action.kind} does not work in ${hook}, only in ${hooks.join(", ")}`;
  else if (rule.stage && !hookStageOf(rule)) yield `${hook} has no stage ${rule.stage}`;
  if (!Object.hasOwn(FAMILY_NAMES, family)) yield `unknown family ${String(family)}`;
  if (action.kind === "clamp-mss" && action.bytes === undefined && hook !== "forward")
    yield `clamp-mss needs a size in ${hook}`;
  yield* actionFaults(action, match, family);
  yield* matchFaults(match, hook, family);
}

function* addressFaults(what: string, address: string, family: Family): Generator<string> {
  if (address.includes("/") || !parsePrefix(address, family)) {
    yield `${what} ${address}: not an ${FAMILY_NAMES[family]} address`;
  }
}

function* actionFaults(action: PacketAction, match: PacketMatch, family: Family): Generator<string> {
  switch (action.kind) {
    case "dnat":
      yield* addressFaults("dnat to", action.address, family);
      if (action.port !== undefined) {
        if (!isPort(action.port, 1)) yield `dnat to invalid port ${action.port}`;
        if (!match.protocol) yield "dnat to a port needs a protocol to match";
      }
      return;
    case "dnat-slots":
      if (!action.slots.some(Boolean)) yield "dnat-slots has no address";
      for (const address of new Set(action.slots)) if (address) yield* addressFaults("dnat to", address, family);
      return;
    case "connection-mark-by-mac":
      if (Object.keys(action.marks).length === 0) yield "connection-mark-by-mac has no address";
      for (const [mac, value] of Object.entries(action.marks)) {
        if (!MAC.test(mac)) yield `invalid MAC address ${mac}`;
        yield* markFaults(action.kind, { value });
      }
      return;
    case "redirect":
      if (!isPort(action.port, 1)) yield `redirect to invalid port ${action.port}`;
      if (!match.protocol) yield "redirect needs a protocol to match";
      return;
    case "snat":
      yield* addressFaults("snat to", action.address, family);
      return;
    case "map-source":
      if (!parsePrefix(action.prefix, family))
        yield `map-source to ${action.prefix}: not an ${FAMILY_NAMES[family]} prefix`;
      return;
    case "mark":
    case "connection-mark":
      yield* markFaults(action.kind, action);
      return;
    case "clamp-mss":
      if (match.protocol !== "tcp") yield "clamp-mss needs the protocol tcp to match";
      if (action.bytes !== undefined && !isPort(action.bytes, 1)) yield `clamp-mss to invalid size ${action.bytes}`;
      return;
    case "restore-mark":
      if (action.mask !== undefined && !isMark(action.mask, 1)) yield `restore-mark with invalid mask ${action.mask}`;
  }
}

function* matchFaults(match: PacketMatch, hook: PacketHook, family: Family): Generator<string> {
  if (match.icmp6 !== undefined) {
    if (!ICMP6_MATCHES.has(match.icmp6)) yield `unknown icmp6 ${match.icmp6}`;
    if (family !== "ip6" || match.protocol) yield "icmp6 needs the family ip6, and no protocol";
  }
  if (match.protocol !== undefined && !PROTOCOLS.has(match.protocol)) yield `unknown protocol ${match.protocol}`;
  for (const field of ["source", "destination", "notSource", "notDestination"] as const) {
    const text = match[field];
    if (text === undefined) continue;
    const prefix = parsePrefix(text, family);
    if (!prefix) yield `${field} ${text}: not an ${FAMILY_NAMES[family]} address or prefix`;
    else if (prefix.length === 0 && field.startsWith("not")) yield `${field} ${text} matches nothing`;
  }
  if (match.originalDestination !== undefined)
    yield* addressFaults("originalDestination", match.originalDestination, family);
  yield* contradictions(match, family);
  if (match.destinationPorts) {
    if (!match.protocol) yield "destinationPorts need a protocol";
    if (match.destinationPorts.length === 0) yield "destinationPorts is empty: it matches nothing";
    if (match.destinationPorts.length > 65_536)
      yield `${match.destinationPorts.length} destinationPorts: the limit is 65536`;
    const wrong = invalidPort(match.destinationPorts);
    if (wrong !== undefined) yield `invalid destination port ${wrong}`;
  }
  if (match.sourcePort !== undefined) {
    if (!match.protocol) yield "sourcePort needs a protocol";
    if (!isPort(match.sourcePort, 0)) yield `invalid source port ${match.sourcePort}`;
  }
  if (match.sourcePorts) {
    if (!match.protocol || match.destinationPorts) yield "sourcePorts need a protocol, and no destinationPorts";
    if (match.sourcePorts.length === 0 || invalidPort(match.sourcePorts) !== undefined) yield "invalid sourcePorts";
  }
  if (match.lacksSyn && match.protocol !== "tcp") yield "lacksSyn needs the protocol tcp";
  if (match.hasSyn && match.protocol !== "tcp") yield "hasSyn needs the protocol tcp";
  if (match.isReset && match.protocol !== "tcp") yield "isReset needs the protocol tcp";
  const { ports, leadsTo } = match.connection ?? {};
  if (ports && (!match.protocol || invalidPort(ports) !== undefined))
    yield "a connection needs valid ports and a protocol";
  if (leadsTo !== undefined && !parsePrefix(leadsTo, family))
    yield `leadsTo ${leadsTo}: not an ${FAMILY_NAMES[family]} prefix`;
  yield* interfaceFaults(match, hook);
  if (match.sourceMac !== undefined) {
    if (!MAC.test(match.sourceMac)) yield `invalid sourceMac ${match.sourceMac}`;
    if (!INCOMING.includes(hook)) yield `sourceMac does not work in ${hook}, only in ${INCOMING.join(", ")}`;
  }
  if (match.mark) yield* markFaults("mark match", match.mark);
  if (match.connectionMark) yield* markFaults("connectionMark match", match.connectionMark);
  if (match.connectionState) {
    if (match.connectionState.length === 0) yield "connectionState is empty: it matches nothing";
    const wrong = match.connectionState.find((state) => !STATES.has(state));
    if (wrong !== undefined) yield `unknown connectionState ${wrong}`;
  }
}

/** Finds pairs of a positive and a negative condition that together match nothing. */
function* contradictions(match: PacketMatch, family: Family): Generator<string> {
  for (const [field, notField] of [
    ["source", "notSource"],
    ["destination", "notDestination"],
  ] as const) {
    const inside = match[field] === undefined ? undefined : parsePrefix(match[field], family);
    const outside = match[notField] === undefined ? undefined : parsePrefix(match[notField], family);
    if (inside && outside && containsPrefix(outside, inside))
      yield `${field} lies within ${notField}: it matches nothing`;
  }
  for (const [field, notField] of [
    ["inInterface", "notInInterface"],
    ["outInterface", "notOutInterface"],
  ] as const) {
    if (match[field] !== undefined && match[field] === match[notField]) {
      yield `${field} equals ${notField}: it matches nothing`;
    }
  }
}

function* interfaceFaults(match: PacketMatch, hook: PacketHook): Generator<string> {
  const sides = [
    [["inInterface", "notInInterface"], INCOMING],
    [["outInterface", "notOutInterface"], OUTGOING],
  ] as const;
  for (const [fields, hooks] of sides) {
    for (const field of fields) {
      const name = match[field];
      if (name === undefined) continue;
      if (!isInterfaceName(name.replace(/\*$/, "")))
        yield `${field} ${JSON.stringify(name)}: not a valid interface name`;
      if (!hooks.includes(hook)) yield `${field} is not available in ${hook}, only in ${hooks.join(", ")}`;
    }
  }
}

function* markFaults(what: string, { value, mask }: { value: number; mask?: number }): Generator<string> {
  if (!isMark(value, 0)) yield `${what} ${value}: must be an unsigned 32-bit integer`;
  else if (mask !== undefined && !isMark(mask, 1)) yield `${what} with mask ${mask}: must be a non-zero 32-bit integer`;
  else if (mask !== undefined && (value & ~mask) !== 0) yield `${what} 0x${value.toString(16)} is not within its mask`;
}

/** Every resync brings the same lists again, and those of ranges are long. */
const validLists = new WeakSet<readonly number[]>();

function invalidPort(ports: readonly number[]): number | undefined {
  const wrong = validLists.has(ports) ? undefined : ports.find((port) => !isPort(port, 0));
  if (wrong === undefined && ports.length > 1) validLists.add(ports);
  return wrong;
}

function isPort(port: number, least: number): boolean {
  return Number.isInteger(port) && port >= least && port <= 65_535;
}

function isMark(mark: number, least: number): boolean {
  return Number.isInteger(mark) && mark >= least && mark <= 0xffff_ffff;
}
