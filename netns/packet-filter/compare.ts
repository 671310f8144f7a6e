/** Compares wanted and found rules in the notation of a back-end. Both back-ends use it. All functions are pure. */
import type { RuleDrift } from "./rules.js";

/** One rule of a back-end. A PacketRule may need several, which share its key. */
export interface KeyedText {
  readonly key: string;
  readonly chain: string;
  readonly text: string;
}

/** Sorts rules by chain, in the order of `chains`, and keeps the order within each chain. */
export function inOrder(rules: readonly KeyedText[], chains: readonly string[]): KeyedText[] {
  return chains.flatMap((chain) => rules.filter((rule) => rule.chain === chain));
}

/**
 * Compares two lists of rules by their keys. The result has one entry for each key: first the wanted ones in their order, then
 * the extra ones. Both lists have each chain's rules in the order in which they are evaluated; a rule that is at a different
 * position relative to the other existing rules is `different`.
 */
export function compareByKey(wanted: readonly KeyedText[], found: readonly KeyedText[]): RuleDrift[] {
  const wantedTexts = textsByKey(wanted);
  const foundTexts = textsByKey(found);
  const equal = new Set([...wantedTexts].filter(([key, text]) => foundTexts.get(key) === text).map(([key]) => key));
  const displaced = displacedKeys(wanted, found, equal);
  const drift: RuleDrift[] = [];
  for (const [key, text] of wantedTexts) {
    const foundText = foundTexts.get(key);
    if (foundText === undefined) drift.push({ key, state: "missing", wanted: text });
    else if (foundText !== text) drift.push({ key, state: "different", wanted: text, found: foundText });
    else if (displaced.has(key))
      drift.push({ key, state: "different", wanted: text, found: `${foundText} (out of order)` });
    else drift.push({ key, state: "present", wanted: text, found: foundText });
  }
  for (const [key, text] of foundTexts) {
    if (!wantedTexts.has(key)) drift.push({ key, state: "extra", found: text });
  }
  return drift;
}

/** Joins the rules of each key as lines, sorted by chain, because rules of different chains have no order among themselves. */
function textsByKey(rules: readonly KeyedText[]): Map<string, string> {
  const byKey = new Map<string, KeyedText[]>();
  for (const rule of rules) {
    const others = byKey.get(rule.key);
    if (others) others.push(rule);
    else byKey.set(rule.key, [rule]);
  }
  const line = ({ chain, text }: KeyedText) => `${chain}: ${text}`;
  const byChain = (a: KeyedText, b: KeyedText) => (a.chain < b.chain ? -1 : a.chain > b.chain ? 1 : 0);
  return new Map([...byKey].map(([key, parts]) => [key, parts.sort(byChain).map(line).join("\n")]));
}

/** Finds the keys whose rules are equal in both lists, but are at different positions. */
function displacedKeys(
  wanted: readonly KeyedText[],
  found: readonly KeyedText[],
  equal: ReadonlySet<string>,
): Set<string> {
  const displaced = new Set<string>();
  const foundByChain = keysByChain(found, equal);
  for (const [chain, wantedKeys] of keysByChain(wanted, equal)) {
    const foundKeys = foundByChain.get(chain) ?? [];
    for (const [index, key] of wantedKeys.entries()) if (foundKeys[index] !== key) displaced.add(key);
  }
  return displaced;
}

function keysByChain(rules: readonly KeyedText[], which: ReadonlySet<string>): Map<string, string[]> {
  const chains = new Map<string, string[]>();
  for (const { key, chain } of rules) {
    if (!which.has(key)) continue;
    const keys = chains.get(chain);
    if (keys) keys.push(key);
    else chains.set(chain, [key]);
  }
  return chains;
}
