/**
 * Compares the existing iptables rules with the wanted ones, and builds the `iptables-restore` input that makes them equal. All
 * functions are pure.
 */
import { compareByKey, type KeyedText } from "./compare.js";
import { builtInChain, type IptablesRule, type IptablesTable, iptablesChain } from "./iptables-compile.js";
import { type SavedTable, type SavedTables, wordAfter } from "./iptables-save.js";
import type { RuleDrift } from "./rules.js";
import { HOOK_STAGES, type HookStage } from "./stage.js";

export const IPTABLES_TABLES: readonly IptablesTable[] = ["mangle", "nat", "filter"];
/** Jumps to chains with this prefix may come before ours, because they belong to another packet filter of this program. */
const FAMILY_PREFIX = "TSWARM-";

export interface IptablesState {
  /** Prefix of our chains' names. */
  readonly prefix: string;
  /** The wanted rules, in the order of {@link HOOK_STAGES} and, within a chain, in the order of evaluation. */
  readonly wanted: readonly IptablesRule[];
  readonly found: SavedTables;
  /** How `iptables-save` prints the lines that it does not print as expected. */
  readonly printedAs?: ReadonlyMap<string, string>;
}

export function compareIptables(state: IptablesState): RuleDrift[] {
  const wanted = wantedTexts(state);
  const stageOfKey = new Map(state.wanted.map(({ key, place }) => [key, place]));
  const rules = compareByKey(wanted, foundTexts(state)).map((drift) => {
    const place = stageOfKey.get(drift.key);
    const fault = place && drift.state === "present" ? jumpFault(state, place) : undefined;
    return fault === undefined ? drift : { ...drift, state: "different" as const, found: fault };
  });
  return [...rules, ...extraChains(state)];
}

export function wantedTexts({ prefix, wanted, printedAs }: IptablesState): KeyedText[] {
  return wanted.map(({ key, place, words }) => {
    const chain = iptablesChain(prefix, place);
    const text = lineOf(chain, words);
    return { key, chain: `${place.iptablesTable} ${chain}`, text: printedAs?.get(text) ?? text };
  });
}

export function foundTexts({ prefix, found }: IptablesState): KeyedText[] {
  return HOOK_STAGES.flatMap((place) => {
    const chain = iptablesChain(prefix, place);
    const rules = found.get(place.iptablesTable)?.chains.get(chain) ?? [];
    return rules.map((words, index) => ({
      key: wordAfter(words, "--comment") ?? `unknown:${chain}:${index + 1}`,
      chain: `${place.iptablesTable} ${chain}`,
      text: lineOf(chain, words),
    }));
  });
}

function lineOf(chain: string, words: readonly string[]): string {
  return `-A ${chain} ${words.join(" ")}`;
}

/**
 * Says why the chain of a stage is not evaluated as it should be: before all other rules except for our own jumps, once, and
 * without conditions.
 */
function jumpFault(state: IptablesState, place: HookStage): string | undefined {
  const { found, prefix } = state;
  const builtIn = builtInChain(place.hook);
  const chain = iptablesChain(prefix, place);
  const rules = found.get(place.iptablesTable)?.chains.get(builtIn) ?? [];
  const jumps = rules.filter((words) => wordAfter(words, "-j") === chain);
  if (jumps.length === 0) return `${builtIn} does not jump to ${chain}`;
  if (jumps.length > 1) return `${builtIn} jumps to ${chain} ${jumps.length} times`;
  if (jumps[0]!.length !== 2) return `${builtIn} jumps to ${chain} only under a condition`;
  const foreign = rules.findIndex((words) => !(wordAfter(words, "-j") ?? "").startsWith(FAMILY_PREFIX));
  const at = rules.indexOf(jumps[0]!);
  if (foreign >= 0 && foreign < at) return `${builtIn} has other rules before ${chain}`;
  const ourOrder = wantedStages(state)
    .filter((other) => other.iptablesTable === place.iptablesTable && other.hook === place.hook)
    .map((other) => iptablesChain(prefix, other));
  const theirOrder = rules.map((words) => wordAfter(words, "-j")).filter((target) => ourOrder.includes(target ?? ""));
  return theirOrder.join() === ourOrder.join()
    ? undefined
    : `${builtIn} jumps to ${theirOrder.join(", ")} in this order`;
}

function wantedStages({ wanted }: IptablesState): HookStage[] {
  return HOOK_STAGES.filter((place) => wanted.some((rule) => rule.place === place));
}

/** Finds our chains that no wanted rule needs. An empty one that another program's chain still refers to is ignored. */
function extraChains(state: IptablesState): RuleDrift[] {
  const needed = new Set(wantedStages(state));
  return HOOK_STAGES.flatMap((place) => {
    const chain = iptablesChain(state.prefix, place);
    const table = state.found.get(place.iptablesTable);
    const rules = table?.chains.get(chain);
    if (!table || !rules || needed.has(place)) return [];
    const removable = !isReferencedByOthers(table, chain, place);
    if (!removable && rules.length === 0 && jumpsTo(table, chain, place) === 0) return [];
    return [{ key: `chain:${place.iptablesTable}:${chain}`, state: "extra" as const, found: `${rules.length} rules` }];
  });
}

function jumpsTo(table: SavedTable, chain: string, place: HookStage): number {
  return (table.chains.get(builtInChain(place.hook)) ?? []).filter((words) => wordAfter(words, "-j") === chain).length;
}

/** Whether a chain other than the built-in one that jumps to ours refers to this chain. */
function isReferencedByOthers(table: SavedTable, chain: string, place: HookStage): boolean {
  return [...table.chains].some(
    ([name, rules]) =>
      name !== builtInChain(place.hook) &&
      rules.some((words) => wordAfter(words, "-j") === chain || wordAfter(words, "-g") === chain),
  );
}

/**
 * Builds the input of `iptables-restore --noflush` for every table in which something differs; empty when nothing does. The
 * command replaces a table atomically, so no packet meets a half-written one. The rules of other programs are not touched.
 */
export function restoreInput(state: IptablesState): string {
  return IPTABLES_TABLES.map((table) => tableInput(state, table)).join("");
}

function tableInput(state: IptablesState, table: IptablesTable): string {
  if (isTableAsWanted(state, table)) return "";
  const saved = state.found.get(table);
  const needed = new Set(wantedStages(state));
  const declared: string[] = [];
  const removals: string[] = [];
  const jumps: string[] = [];
  const deletions: string[] = [];
  for (const place of HOOK_STAGES.filter(({ iptablesTable }) => iptablesTable === table)) {
    const chain = iptablesChain(state.prefix, place);
    const builtIn = builtInChain(place.hook);
    const exists = saved?.chains.has(chain) ?? false;
    if (!exists && !needed.has(place)) continue;
    declared.push(`:${chain} - [0:0]`);
    for (const words of saved?.chains.get(builtIn) ?? []) {
      if (wordAfter(words, "-j") === chain) removals.push(`-D ${builtIn} ${words.map(quoted).join(" ")}`);
    }
    // Each jump is inserted at the front, so the last one is inserted first.
    if (needed.has(place)) jumps.unshift(`-I ${builtIn} 1 -j ${chain}`);
    else if (saved && !isReferencedByOthers(saved, chain, place)) deletions.push(`-X ${chain}`);
  }
  const rules = state.wanted
    .filter(({ place }) => place.iptablesTable === table)
    .map(({ place, words }) => `-A ${iptablesChain(state.prefix, place)} ${words.map(quoted).join(" ")}`);
  const lines = [`*${table}`, ...declared, ...removals, ...jumps, ...rules, ...deletions, "COMMIT"];
  return `${lines.join("\n")}\n`;
}

function isTableAsWanted(state: IptablesState, table: IptablesTable): boolean {
  const ofTable = {
    ...state,
    wanted: state.wanted.filter(({ place }) => place.iptablesTable === table),
    found: new Map([...state.found].filter(([name]) => name === table)),
  };
  return compareIptables(ofTable).every(({ state: drift }) => drift === "present");
}

/** Quotes a word for `iptables-restore`, where needed. */
export function quoted(word: string): string {
  return /^[\w./:,!+-]+$/.test(word) ? word : `"${word.replaceAll(/["\\]/g, "\\$&")}"`;
}
