/**
 * The iptables back-end, for both flavours. It has chains of its own, and the built-in chains jump to them first. Each change is
 * written by one `iptables-restore --noflush` per address family. Each table changes atomically; there are up to three.
 */

import { type IptablesCommands, restoreTables } from "./iptables-command.js";
import { compileIptables, type IptablesRule } from "./iptables-compile.js";
import {
  compareIptables,
  foundTexts,
  IPTABLES_TABLES,
  type IptablesState,
  restoreInput,
  wantedTexts,
} from "./iptables-plan.js";
import { readIptables } from "./iptables-read.js";
import type { SavedTables } from "./iptables-save.js";
import { splitByKernel } from "./kernel-families.js";
import { type PacketFilter, PacketFilterError, type PacketRules, type RuleDrift } from "./rules.js";
import { validateRules } from "./validate.js";

export const DEFAULT_CHAIN_PREFIX = "TSWARM";
/** The allowed prefixes. The longest chain name is `PREFIX-FILTER-POSTROUTING`, and the kernel accepts 28 characters. */
const PREFIX = /^TSWARM(-[A-Z0-9]{1,2})?$/;
/** Number of attempts: what was read may be out of date when the change is written, since other programs write too. */
const TRIES = 3;
/** Size at which the caches of written lines are cleared. It bounds their memory, at the price of writing some unchanged rules again. */
const MAX_REMEMBERED_LINES = 100_000;
const FAMILIES = ["ip", "ip6"] as const;
type IpFamily = (typeof FAMILIES)[number];

export interface IptablesFilterOptions {
  /** Prefix of the chains' names: `TSWARM`, or `TSWARM-` and up to two letters or digits for a second, separate filter. */
  readonly chainPrefix?: string;
}

export class IptablesFilter implements PacketFilter {
  readonly name: "iptables-nft" | "iptables-legacy";
  readonly #commands: IptablesCommands;
  readonly #prefix: string;
  /** Lines that were written before, and how this flavour prints those that it does not print as they were written. */
  readonly #written = new Set<string>();
  readonly #printedAs = new Map<string, string>();

  constructor(commands: IptablesCommands, options: IptablesFilterOptions = {}) {
    this.name = `iptables-${commands.flavour}`;
    this.#commands = commands;
    this.#prefix = options.chainPrefix ?? DEFAULT_CHAIN_PREFIX;
    if (!PREFIX.test(this.#prefix)) throw new RangeError(`chain prefix ${this.#prefix}: must be TSWARM or TSWARM-XX`);
  }

  /**
   * Writes the rules that differ from the wanted ones.
   * @throws PacketRuleError, PacketFilterError
   */
  apply(wanted: PacketRules): { readonly changed: number } {
    validateRules(wanted);
    const { effective } = splitByKernel(wanted);
    return {
      changed: FAMILIES.reduce((sum, family) => sum + this.#applyFamily(family, ofFamily(effective, family)), 0),
    };
  }

  /**
   * Compares the rules with the wanted ones without writing anything.
   * @throws PacketRuleError, PacketFilterError
   */
  observe(wanted: PacketRules): readonly RuleDrift[] {
    validateRules(wanted);
    const { effective, moot } = splitByKernel(wanted);
    const drift = FAMILIES.flatMap((family) => compareIptables(this.#state(family, ofFamily(effective, family))));
    return [...drift, ...moot];
  }

  /**
   * Removes all chains and rules of this filter.
   * @throws PacketFilterError
   */
  clear(): void {
    this.apply([]);
  }

  #applyFamily(family: IpFamily, wanted: readonly IptablesRule[]): number {
    let refusal: unknown;
    let refusedInput: string | undefined;
    for (let attempt = 0; attempt < TRIES; attempt++) {
      const state = this.#state(family, wanted);
      const changed = compareIptables(state).filter(({ state: drift }) => drift !== "present").length;
      if (changed === 0) return 0;
      const input = restoreInput(state);
      // The same input was refused before and nothing has changed since, so another attempt would be refused too.
      if (input === refusedInput) break;
      try {
        restoreTables(this.#commands, family, input);
      } catch (error) {
        refusal = error;
        refusedInput = input;
        continue;
      }
      this.#remember(family, state);
      return changed;
    }
    throw refusal;
  }

  /**
   * Remembers how rules are printed. Versions of iptables differ in this, so a line that was written before and now differs may
   * only be printed in another way. It is read back, so that it does not count as a change forever.
   */
  #remember(family: IpFamily, before: IptablesState): void {
    const lines = wantedTexts({ ...before, printedAs: undefined });
    if (this.#written.size > MAX_REMEMBERED_LINES) this.#written.clear();
    const foundBefore = new Set(foundTexts(before).map(({ text }) => text));
    const doubtful = lines.filter(({ text }) => this.#written.has(text) && !foundBefore.has(text));
    for (const { text } of lines) this.#written.add(text);
    if (doubtful.length === 0) return;
    const found = foundTexts({ ...before, found: this.#readTables(family) });
    if (this.#printedAs.size > MAX_REMEMBERED_LINES) this.#printedAs.clear();
    for (const [index, { key, text }] of lines.entries()) {
      const printed = found[index];
      if (printed?.key !== key) {
        throw new PacketFilterError(
          `${this.name}: rule ${key} is missing after it was written; reading the rule back returned ${printed?.text ?? "nothing"}; check whether another program changes this node's firewall rules`,
        );
      }
      if (printed.text === text) this.#printedAs.delete(text);
      else this.#printedAs.set(text, printed.text);
    }
  }

  #state(family: IpFamily, wanted: readonly IptablesRule[]): IptablesState {
    return { prefix: this.#prefix, wanted, found: this.#readTables(family), printedAs: this.#printedAs };
  }

  #readTables(family: IpFamily): SavedTables {
    return readIptables(this.#commands, family, IPTABLES_TABLES);
  }
}

function ofFamily(rules: PacketRules, family: IpFamily): IptablesRule[] {
  return compileIptables(rules.filter((rule) => (rule.family ?? "ip") === family));
}
