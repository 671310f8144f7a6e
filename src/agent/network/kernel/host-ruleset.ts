/** Tells the changes of other programs in the host's nf_tables from ours. The thread must be in the host's namespace. */

import { NftSocket } from "../../../../native-bindings/nftables/socket.js";
import { legacyIptablesNames, nftablesNames } from "../../../../netns/host-firewall/named-addresses.js";
import type { ChangingSet } from "../../../../netns/packet-filter/address-set.js";
import { DEFAULT_TABLE } from "../../../../netns/packet-filter/nftables-filter.js";
import { changeSets, restoreSet, type SetChange } from "../../../../netns/packet-filter/nftables-sets.js";
import { updateRules } from "../../../../netns/packet-filter/nftables-update.js";
import type { PacketRules } from "../../../../netns/packet-filter/rules.js";
import { attempt } from "../../../async/attempt.js";
import { LastResult } from "../../../async/last-result.js";

/** The share of the time that reading them may take, since a block list may be long and change all the time. */
const READ_SHARE = 0.02;
/** Legacy iptables does not say whether it has changed, so it is read this often. */
const LEGACY_INTERVAL_MS = 30_000;

export class HostRuleset {
  readonly #inNftables = new LastResult<boolean>();
  readonly #inLegacy = new LastResult<boolean>();
  /** It stays open, because closing a socket blocks after a rule was deleted. */
  readonly #socket = NftSocket.open();
  #ownCommits = 0;
  #last = { isNamed: false, untilMs: 0 };

  /** Changes with every transaction of nf_tables, except for ours. */
  get version(): number {
    return this.#socket.generation() - this.#socket.commits - this.#ownCommits;
  }

  /** Call it after one transaction of our own through another socket. */
  noteCommit(): void {
    this.#ownCommits++;
  }

  /** Changes a few of our rules without reading the others. @returns false when all have to be compared after all */
  update(before: PacketRules, wanted: PacketRules): boolean {
    return attempt(() => updateRules(this.#socket, DEFAULT_TABLE, before, wanted)) ?? false;
  }

  /** @throws NftTransactionError */
  changeSets(changes: readonly SetChange[]): void {
    changeSets(this.#socket, DEFAULT_TABLE, changes);
  }

  /** @returns the number of addresses that were wrong @throws NetlinkError, NftTransactionError */
  restoreSet(set: ChangingSet): number {
    return restoreSet(this.#socket, DEFAULT_TABLE, set);
  }

  close(): void {
    this.#socket.close();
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
