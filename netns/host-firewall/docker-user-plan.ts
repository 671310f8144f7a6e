/**
 * Plans the rules that let a bridge's traffic pass on a host whose FORWARD policy a Docker engine has set to DROP: a chain of
 * ours, and jumps to it from DOCKER-USER, the chain that the engine leaves to others, and from FORWARD. The chain accepts only
 * packets that come from the bridge or are routed to it. All functions are pure.
 */
import { compareByKey, type KeyedText } from "../packet-filter/compare.js";
import { quoted } from "../packet-filter/iptables-plan.js";
import { type SavedTable, wordAfter } from "../packet-filter/iptables-save.js";
import type { RuleDrift } from "../packet-filter/rules.js";

export const DOCKER_USER = "DOCKER-USER";
export const ACCEPT_CHAIN = "TSWARM-ACCEPT";

export interface BridgeTraffic {
  readonly bridge: string;
  /** Names of the bridges of other networks on this host, such as `docker0`. Traffic from our bridge must not be accepted there. */
  readonly otherBridges: readonly string[];
  /** Whether new connections to published ports are left to the policy; see lost-chain.ts. */
  readonly isOutboundOnly?: boolean;
}

/** The key of the rule that stands in for the one that opens published ports, so that other programs can tell why. */
const KEPT_CLOSED = "closed-after-flush";

interface ChainRule {
  readonly key: string;
  /** The words of the rule, as `iptables-save` prints them after `-A CHAIN`. */
  readonly words: readonly string[];
}

function chainRules({ bridge, otherBridges, isOutboundOnly }: BridgeTraffic): readonly ChainRule[] {
  const rule = (name: string, target: string, ...match: string[]): ChainRule => {
    const key = `docker-user/${name}`;
    return { key, words: [...match, "-m", "comment", "--comment", key, "-j", target] };
  };
  return [
    // New connections are accepted only after DNAT, so the rules that translate published ports decide which may begin.
    ...(isOutboundOnly ? [] : [rule("in", "ACCEPT", "-o", bridge, "-m", "conntrack", "--ctstate", "DNAT")]),
    // As one rule with that, this would be lost in a ruleset that nft(8) has saved.
    rule("back", "ACCEPT", "-o", bridge, "-m", "conntrack", "--ctstate", "RELATED,ESTABLISHED"),
    rule("answers", "ACCEPT", "-i", bridge, "-m", "conntrack", "--ctstate", "RELATED,ESTABLISHED"),
    // The engine's own rules decide which packets reach its containers.
    ...otherBridges.map((other) => rule(`not-to/${other}`, "RETURN", "-i", bridge, "-o", other)),
    rule("out", "ACCEPT", "-i", bridge, "!", "-o", bridge),
    ...(isOutboundOnly ? [rule(KEPT_CLOSED, "RETURN", "-o", bridge)] : []),
  ];
}

/** Returns whether our chain has the rules for {@link BridgeTraffic.isOutboundOnly}. */
export function keepsPortsClosed({ chains }: SavedTable): boolean {
  return (chains.get(ACCEPT_CHAIN) ?? []).some((words) => words.includes(`docker-user/${KEPT_CLOSED}`));
}

type Rules = readonly (readonly string[])[];

/**
 * The places of our jumps among the rules of others. In DOCKER-USER the jump comes after all rules that people added, so that
 * what these refuse stays refused. But such rules often let answers return early, before our jump, so FORWARD has a jump as well,
 * right after the one to DOCKER-USER. Without that one it comes last, where it overrides only the policy.
 */
const JUMP_POSITIONS: readonly { readonly chain: string; readonly place: (others: Rules) => number }[] = [
  { chain: DOCKER_USER, place: (others) => indexOrEnd(others, "-j RETURN") },
  { chain: "FORWARD", place: (others) => Math.min(indexOrEnd(others, `-j ${DOCKER_USER}`) + 1, others.length) },
];

function jumpPositions({ chains }: SavedTable): typeof JUMP_POSITIONS {
  return JUMP_POSITIONS.filter(({ chain }) => chain !== DOCKER_USER || chains.has(chain));
}

function indexOrEnd(rules: Rules, text: string): number {
  const index = rules.findIndex((words) => words.join(" ") === text);
  return index < 0 ? rules.length : index;
}

/**
 * Compares our chain and jumps with the wanted ones.
 * @param table the table `filter`
 * @param wanted undefined when none of our rules should exist
 */
export function compareDockerUser(table: SavedTable, wanted: BridgeTraffic | undefined): RuleDrift[] {
  const text = (chain: string, words: readonly string[]) => `-A ${chain} ${words.join(" ")}`;
  const wantedRules: KeyedText[] = wanted
    ? chainRules(wanted).map(({ key, words }) => ({ key, chain: ACCEPT_CHAIN, text: text(ACCEPT_CHAIN, words) }))
    : [];
  const foundRules = (table.chains.get(ACCEPT_CHAIN) ?? []).map((words, index) => ({
    key: wordAfter(words, "--comment") ?? `unknown:${ACCEPT_CHAIN}:${index + 1}`,
    chain: ACCEPT_CHAIN,
    text: text(ACCEPT_CHAIN, words),
  }));
  const jumps = jumpPositions(table).flatMap(({ chain, place }): RuleDrift[] => {
    const rules = table.chains.get(chain) ?? [];
    const key = `docker-user/jump/${chain.toLowerCase()}`;
    const found = rules
      .flatMap((words, index) => (isJump(words) ? [`-I ${chain} ${index + 1} ${words.join(" ")}`] : []))
      .join("; ");
    if (!wanted) return found === "" ? [] : [{ key, state: "extra", found }];
    const line = jumpLine(chain, place, rules);
    if (found === "") return [{ key, state: "missing", wanted: line }];
    return [{ key, state: found === line ? "present" : "different", wanted: line, found }];
  });
  const emptyChain: RuleDrift[] =
    !wanted && foundRules.length === 0 && table.chains.has(ACCEPT_CHAIN) && !isReferencedByOthers(table)
      ? [{ key: `chain:filter:${ACCEPT_CHAIN}`, state: "extra", found: "no rules" }]
      : [];
  return [...compareByKey(wantedRules, foundRules), ...jumps, ...emptyChain];
}

/**
 * Builds the input of `iptables-restore --noflush` that brings the table to the wanted state. It does not touch the rules of
 * others.
 */
export function dockerUserInput(table: SavedTable, wanted: BridgeTraffic | undefined): string {
  const lines = ["*filter", `:${ACCEPT_CHAIN} - [0:0]`];
  for (const { chain, place } of jumpPositions(table)) {
    const rules = table.chains.get(chain) ?? [];
    for (const words of rules) if (isJump(words)) lines.push(`-D ${chain} ${words.map(quoted).join(" ")}`);
    if (wanted) lines.push(jumpLine(chain, place, rules));
  }
  if (wanted)
    for (const { words } of chainRules(wanted)) lines.push(`-A ${ACCEPT_CHAIN} ${words.map(quoted).join(" ")}`);
  else if (!isReferencedByOthers(table)) lines.push(`-X ${ACCEPT_CHAIN}`);
  return `${[...lines, "COMMIT"].join("\n")}\n`;
}

/** The table as it will be after our rules are added. */
export function withDockerUserRules(table: SavedTable, wanted: BridgeTraffic): SavedTable {
  const chains = new Map(table.chains).set(
    ACCEPT_CHAIN,
    chainRules(wanted).map(({ words }) => words),
  );
  for (const { chain, place } of jumpPositions(table)) {
    const others = withoutJumps(table.chains.get(chain));
    chains.set(chain, others.toSpliced(place(others), 0, ["-j", ACCEPT_CHAIN]));
  }
  return { ...table, chains };
}

function jumpLine(chain: string, place: (others: Rules) => number, rules: Rules): string {
  return `-I ${chain} ${place(withoutJumps(rules)) + 1} -j ${ACCEPT_CHAIN}`;
}

function withoutJumps(rules: Rules = []): Rules {
  return rules.filter((words) => !isJump(words));
}

function isJump(words: readonly string[]): boolean {
  return wordAfter(words, "-j") === ACCEPT_CHAIN;
}

/** Whether another program's chain jumps to ours, so that the kernel does not delete it. */
function isReferencedByOthers({ chains }: SavedTable): boolean {
  const ours = new Set(JUMP_POSITIONS.map(({ chain }) => chain));
  return [...chains].some(
    ([name, rules]) =>
      !ours.has(name) && rules.some((words) => isJump(words) || wordAfter(words, "-g") === ACCEPT_CHAIN),
  );
}
