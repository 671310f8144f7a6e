/** Follows the rules of other programs in the host's namespace, which the thread must be in. */
import { legacyIptablesNames, nftablesNames } from "../../../../netns/host-firewall/named-addresses.js";
import { nftablesGeneration } from "../../../../netns/packet-filter/iptables-read.js";
import { LastResult } from "../../../async/last-result.js";

/** The share of the time that reading them may take, since a block list may be long and change all the time. */
const READ_SHARE = 0.02;
/** Legacy iptables does not say whether it has changed, so it is read this often. */
const LEGACY_INTERVAL_MS = 30_000;

export class HostRuleset {
  readonly #inNftables = new LastResult<boolean>();
  readonly #inLegacy = new LastResult<boolean>();
  #ownCommits = 0;
  #last = { isNamed: false, untilMs: 0 };

  /** Changes with every transaction of nf_tables, except for those that {@link noteCommit} was told of. */
  get version(): number {
    return (nftablesGeneration() ?? 0) - this.#ownCommits;
  }

  /** Call it after one transaction of our own. */
  noteCommit(): void {
    this.#ownCommits++;
  }

  /** Returns whether a rule names one of the addresses. Rules that cannot be read may do so. */
  names(addresses: readonly string[]): boolean {
    const nowMs = performance.now();
    if (nowMs < this.#last.untilMs) return this.#last.isNamed;
    try {
      this.#last.isNamed =
        this.#inNftables.get([this.version, ...addresses], () => nftablesNames(addresses)) ||
        this.#inLegacy.get([Math.floor(nowMs / LEGACY_INTERVAL_MS), ...addresses], () =>
          legacyIptablesNames(addresses),
        );
    } catch {
      this.#last.isNamed = true;
    }
    this.#last.untilMs = nowMs + (performance.now() - nowMs) / READ_SHARE;
    return this.#last.isNamed;
  }
}
