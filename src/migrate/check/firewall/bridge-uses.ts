/** Finds the rules and files that name a bridge which tasks leave, and writes each rule again for the new bridge. The module is pure. */
import { DOCKER_USER } from "../../../../netns/host-firewall/docker-user-plan.js";
import type { Ruleset } from "../../../../netns/host-firewall/firewalls.js";
import { quote } from "../../../agent/shell.js";
import { IPV4_TEXT } from "../../../firewall/clients.js";
import { includes, overlaps, rangeOf } from "../../../model/network/address.js";
import { iptablesOf, isFirewalld, shellWord } from "./commands.js";
import type { Bridge } from "./facts.js";

export interface BridgeChange {
  readonly from: Bridge;
  readonly to: Bridge;
}

export interface RuleUse {
  readonly program: string;
  readonly table: string;
  readonly chain: string;
  /** The rule as the evaluator names it. */
  readonly text: string;
  /** The commands that add its copy for the new bridge; none where no copy would do the same. */
  readonly commands: readonly string[];
}

interface Mention {
  readonly at: number;
  readonly text: string;
  /** What takes its place; undefined for a part of the subnet, since tasks get other addresses within theirs. */
  readonly replacement: string | undefined;
}

const NAMES_AND_ADDRESSES = new RegExp(`${IPV4_TEXT.source}|(?<![\\w-])[a-z][\\w-]*[+*]?`, "g");
/** The text before a value that a rule of iptables or nft compares for inequality. */
const NEGATION = /(?:! -[\w-]+ |!= (?:\{[^}]*)?"?)$/;

/** The rules that an engine writes outside of its own chains, with BRIDGE and NET for the name and any part of the subnet. */
const ENGINE_RULES: ReadonlySet<string> = new Set([
  "FORWARD -o BRIDGE -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT",
  "FORWARD -o BRIDGE -j DOCKER",
  "FORWARD -i BRIDGE ! -o BRIDGE -j ACCEPT",
  "FORWARD -i BRIDGE -o BRIDGE -j ACCEPT",
  "FORWARD -i BRIDGE -o BRIDGE -j DROP",
  "PREROUTING -d NET ! -i BRIDGE -j DROP",
]);

/** Returns the rules that have no copy yet. Within a chain the later ones come first, so that no command shifts the position of the next. */
export function ruleUses({ saved, native }: Ruleset, change: BridgeChange): readonly RuleUse[] {
  const ofIptables = saved.flatMap(({ program, tables }) =>
    [...tables].flatMap(([table, { chains }]) =>
      [...chains].flatMap(([chain, rules]) => {
        const texts = rules.map((words) => withoutComment(words).map(shellWord).join(" "));
        return usesAmong(texts, change)
          .filter(({ at }) => !isAutomatic(chain, texts[at]!, change))
          .map(({ at, copy }) => ({
            program,
            table,
            chain,
            text: `-A ${chain} ${rules[at]!.join(" ")}`,
            // tswarm translates the addresses of its tasks itself.
            commands:
              copy && table !== "nat"
                ? [`${iptablesOf({ program, table })} -I ${shellWord(chain)} ${at + 2} ${copy}`]
                : [],
          }));
      }),
    ),
  );
  const ofOperator = native.filter(({ table }) => !/ (?:docker-bridges$|tswarm)/.test(table));
  const tables = new Map(ofOperator.map(({ table, chains }) => [table, chains]));
  const ofNft = [...tables].flatMap(([table, chains]) =>
    [...chains].flatMap(([chain, rules]) => {
      const texts = rules.map(({ text, sets }) => `${text.replace(/ comment ".*"$/, "")}${sets ? `\n${sets}` : ""}`);
      return usesAmong(texts, change).map(({ at, copy }) => {
        const { text, sets, handle } = rules[at]!;
        const added = `add rule ${table} ${chain} position ${handle} ${copy?.replaceAll(/\b([io]if) /g, "$1name ")}`;
        const commands = copy && !sets ? [`nft ${quote(added)}`] : [];
        const ofFirewalld = text.includes(change.from.name) ? sameZone(change) : [];
        return { program: "nft", table, chain, text, commands: isFirewalld({ table }) ? ofFirewalld : commands };
      });
    }),
  );
  return [...ofIptables, ...ofNft];
}

/** Returns the number of the first line that names the old bridge or its subnet; undefined if none does, or if the file names the new one too. */
export function lineWithUse(text: string, change: BridgeChange): number | undefined {
  const lines = text.split("\n").map((line) => line.replace(/#.*/, ""));
  if (lines.some((line) => namesNewBridge(line, change))) return undefined;
  return lines.findIndex((line) => mentionsIn(line, change).length > 0) + 1 || undefined;
}

function usesAmong(texts: readonly string[], change: BridgeChange): readonly { at: number; copy?: string }[] {
  // nft sorts the elements of a set, and has two words for an interface.
  const wordsOf = (text: string) =>
    text
      .replaceAll("ifname", "if")
      .split(/[\s,]+/)
      .sort()
      .join(" ");
  const present = new Set(texts.map(wordsOf));
  const uses = texts.flatMap((text, at) => {
    const mentions = mentionsIn(text, change);
    if (mentions.length === 0 || namesNewBridge(text, change)) return [];
    const negated = mentions.filter((mention) => NEGATION.test(text.slice(0, mention.at)));
    // A copy must match no packet that the rule itself does not match today, except those of the new bridge.
    const isNarrow = negated.length === 0 || (negated.length < mentions.length && !text.includes("{"));
    if (!isNarrow || mentions.some(({ replacement }) => replacement === undefined)) return [{ at }];
    const copy = mentions.reduceRight(
      (rest, mention) => rest.slice(0, mention.at) + mention.replacement + rest.slice(mention.at + mention.text.length),
      text,
    );
    return present.has(wordsOf(copy)) ? [] : [{ at, copy }];
  });
  return uses.reverse();
}

function mentionsIn(text: string, { from, to }: BridgeChange): readonly Mention[] {
  const before = rangeOf(from.subnet)!;
  const after = rangeOf(to.subnet)!;
  return [...text.matchAll(NAMES_AND_ADDRESSES)].flatMap(({ 0: word, index: at }): Mention[] => {
    const range = /^\d/.test(word) ? rangeOf(word) : undefined;
    if (!range) {
      const isMatched = (name: string) => (/[+*]$/.test(word) ? name.startsWith(word.slice(0, -1)) : name === word);
      return isMatched(from.name) && !isMatched(to.name) ? [{ at, text: word, replacement: to.name }] : [];
    }
    // The host keeps its own address on the old bridge, and tasks still reach it.
    const isHost = range.first === range.last && range.first === before.first + 1n;
    if (isHost || !overlaps(range, before) || includes(range, after)) return [];
    return [{ at, text: word, replacement: includes(range, before) ? to.subnet : undefined }];
  });
}

function namesNewBridge(text: string, { to }: BridgeChange): boolean {
  return text.includes(to.name) || text.includes(to.subnet);
}

/** Whether the engine or tswarmd has written a rule of iptables. */
function isAutomatic(chain: string, text: string, { from }: BridgeChange): boolean {
  if (/^(?:DOCKER|TSWARM)/.test(chain)) return chain !== DOCKER_USER;
  if (chain === "POSTROUTING" && text.endsWith("-j MASQUERADE")) return true;
  return ENGINE_RULES.has(`${chain} ${text.replaceAll(from.name, "BRIDGE").replaceAll(IPV4_TEXT, "NET")}`);
}

function withoutComment(words: readonly string[]): readonly string[] {
  const at = words.indexOf("--comment");
  return at < 2 ? words : words.toSpliced(at - 2, 4);
}

/** These commands need no reload, which would remove the rules of Docker's routing mesh. */
function sameZone({ from, to }: BridgeChange): readonly string[] {
  const flags = `--zone="$(firewall-cmd --get-zone-of-interface=${from.name})" --add-interface=${to.name}`;
  return [`firewall-cmd ${flags}`, `firewall-cmd --permanent ${flags}`];
}
