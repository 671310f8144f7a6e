/** Keeps the host's rules while their input stays the same, so that a resync takes no time for each published port. */
import type { PacketRules } from "../../../../netns/packet-filter/rules.js";
import { LastResult } from "../../../async/last-result.js";
import type { DirectPath, DirectPaths } from "../direct/direct-paths.js";
import { shareRules, withShares } from "../direct/host-shares.js";
import { type HostRulesInput, hostRules } from "../rules/host-rules.js";

export class HostRulesCache {
  readonly #protocols = new LastResult<readonly ("tcp" | "udp")[]>();
  readonly #rules = new LastResult<PacketRules>();
  readonly #shares = new LastResult<WeakMap<DirectPath, PacketRules>>();
  readonly #all = new LastResult<PacketRules>();

  /** The lists of ports are compared by identity, and the rest of the input as JSON. */
  get(input: HostRulesInput, direct?: DirectPaths): PacketRules {
    const { meshPorts, hostPorts, ipv6, loopbackPrograms } = input;
    const lists = [meshPorts, hostPorts, ipv6?.meshPorts, ipv6?.hostPorts];
    const protocols = this.#protocols.get(lists, () =>
      (["tcp", "udp"] as const).filter((one) => [...meshPorts, ...hostPorts].some(({ protocol }) => protocol === one)),
    );
    const programs = protocols.map((protocol) => loopbackPrograms?.(protocol));
    const rest = JSON.stringify([input, programs], (_, value) => (lists.includes(value) ? undefined : value));
    const rules = this.#rules.get([rest, ...lists], () => hostRules(input));
    const known = this.#shares.get([rules], () => new WeakMap());
    const sharesOf = (path: DirectPath): PacketRules =>
      known.get(path) ?? known.set(path, shareRules(input, path)).get(path)!;
    return this.#all.get([rules, direct], () => withShares(rules, [...(direct?.values() ?? [])].flatMap(sharesOf)));
  }
}
