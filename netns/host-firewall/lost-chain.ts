/**
 * Decides which of our rules a table gets once a flush has removed DOCKER-USER, or the jump to it. The engine's policy
 * DROP outlasts that, and nothing in the table tells it from a policy of the host's operator. So what the table was
 * like before has to be remembered. All functions are pure.
 */
import { type SavedTable, wordAfter } from "../packet-filter/iptables-save.js";
import { ACCEPT_CHAIN, type BridgeTraffic, DOCKER_USER } from "./docker-user-plan.js";

/** What a table `filter` was like when FORWARD last jumped to DOCKER-USER. */
export interface EngineMemory {
  readonly wasDropping: boolean;
  /** Whether the operator had rules that came before ours, and so may have kept clients from published ports. */
  readonly hadRules: boolean;
}

/** @returns undefined for a table that has had no engine, or has nothing left of it */
export function remember(table: SavedTable | undefined, known: EngineMemory | undefined): EngineMemory | undefined {
  if (!table) return undefined;
  const hasRules = (table.chains.get(DOCKER_USER) ?? []).some(
    (words) => words.join(" ") !== "-j RETURN" && wordAfter(words, "-j") !== ACCEPT_CHAIN,
  );
  const ahead = rulesAheadOfEngine(table);
  if (ahead) {
    const hasBans = ahead.some((words) => ["DROP", "REJECT"].includes(wordAfter(words, "-j") ?? ""));
    return { wasDropping: isDropping(table), hadRules: hasRules || hasBans };
  }
  // A policy that becomes DROP after the chain has gone is the operator's own.
  if (!known || !(table.chains.has(DOCKER_USER) || (known.wasDropping && isDropping(table)))) return undefined;
  return { ...known, hadRules: known.hadRules || hasRules };
}

/**
 * @param memory what {@link remember} returns for this table
 * @returns undefined when none of our rules should exist
 */
export function wantedIn(
  table: SavedTable,
  memory: EngineMemory | undefined,
  traffic: BridgeTraffic,
): BridgeTraffic | undefined {
  if (!memory) return table.chains.has(DOCKER_USER) ? traffic : undefined;
  const hasLostRules = memory.hadRules && isDropping(table) && !rulesAheadOfEngine(table);
  return hasLostRules ? { ...traffic, isOutboundOnly: true } : traffic;
}

/** The cause of published ports that stay closed. */
export const LOST_RULES = "a flush has removed your rules in or before DOCKER-USER, or the jump to them";

/** Returns the commands that open them. A rule that accepts would do so too, but past all rules in DOCKER-USER. */
export function reopeningCommands(program: string): string {
  return `${program} -N ${DOCKER_USER} 2>/dev/null || true; ${program} -I FORWARD -j ${DOCKER_USER}`;
}

/** Returns the rules of FORWARD before its jump to DOCKER-USER; undefined without such a jump. */
function rulesAheadOfEngine({ chains }: SavedTable): readonly (readonly string[])[] | undefined {
  const rules = chains.get("FORWARD") ?? [];
  const at = rules.findIndex((words) => wordAfter(words, "-j") === DOCKER_USER);
  return at < 0 ? undefined : rules.slice(0, at);
}

function isDropping({ policies }: SavedTable): boolean {
  return policies?.get("FORWARD") === "DROP";
}
