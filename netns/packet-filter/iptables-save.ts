/**
 * Parses the output of `iptables-save`:
 *
 * ```
 * *nat
 * :PREROUTING ACCEPT [0:0]
 * :TSWARM-NAT-PREROUTING - [0:0]
 * -A PREROUTING -j TSWARM-NAT-PREROUTING
 * -A TSWARM-NAT-PREROUTING -p tcp -m comment --comment "web/1" -j DNAT --to-destination 10.0.0.2
 * COMMIT
 * ```
 */

export interface SavedTable {
  /** The rules of each chain as the words after `-A CHAIN`, including chains without rules. */
  readonly chains: ReadonlyMap<string, readonly (readonly string[])[]>;
  /** The policy of each built-in chain, `ACCEPT` or `DROP`. */
  readonly policies?: ReadonlyMap<string, string>;
}

export type SavedTables = ReadonlyMap<string, SavedTable>;

/** Parses the whole output. Lines of an unknown form are skipped, since they are not ours. */
export function parseIptablesSave(text: string): SavedTables {
  const tables = new Map<string, { chains: Map<string, string[][]>; policies: Map<string, string> }>();
  let chains: Map<string, string[][]> | undefined;
  let policies = new Map<string, string>();
  for (const line of text.split("\n")) {
    if (line.startsWith("*")) {
      chains = new Map();
      policies = new Map();
      tables.set(line.slice(1).trim(), { chains, policies });
    } else if (line.startsWith(":")) {
      const [name, policy] = line.slice(1).split(" ", 2);
      if (!name) continue;
      chains?.set(name, []);
      if (policy !== undefined && policy !== "-") policies.set(name, policy);
    } else if (line.startsWith("-A ")) {
      const [, chain, ...words] = splitWords(line);
      if (chain !== undefined) chains?.get(chain)?.push(words);
    }
  }
  return tables;
}

/** Splits a line at spaces. A word in double quotes may contain spaces, and \" and \\ for these two characters. */
export function splitWords(line: string): string[] {
  const words: string[] = [];
  for (const match of line.matchAll(/"((?:[^"\\]|\\.)*)"|(\S+)/g)) {
    words.push(match[1] === undefined ? match[2]! : match[1].replaceAll(/\\(.)/g, "$1"));
  }
  return words;
}

/** The word after `option`, if the option exists. */
export function wordAfter(words: readonly string[], option: string): string | undefined {
  const at = words.indexOf(option);
  return at < 0 ? undefined : words[at + 1];
}
