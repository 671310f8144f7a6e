/** Keeps the host's rules while their input stays the same, so that a resync takes no time for each published port. */
import type { PacketRules } from "../../../../netns/packet-filter/rules.js";
import { LastResult } from "../../../async/last-result.js";
import { type HostRulesInput, hostRules } from "../rules/host-rules.js";

export class HostRulesCache {
  readonly #protocols = new LastResult<readonly ("tcp" | "udp")[]>();
  readonly #rules = new LastResult<PacketRules>();

  /** The lists of ports are compared by identity, and the rest of the input as JSON. */
  get(input: HostRulesInput): PacketRules {
    const { meshPorts, hostPorts, ipv6, loopbackPrograms } = input;
    const lists = [meshPorts, hostPorts, ipv6?.meshPorts, ipv6?.hostPorts];
    const protocols = this.#protocols.get(lists, () =>
      (["tcp", "udp"] as const).filter((one) => [...meshPorts, ...hostPorts].some(({ protocol }) => protocol === one)),
    );
    const programs = protocols.map((protocol) => loopbackPrograms?.(protocol));
    const all = [...lists, input.direct];
    const rest = JSON.stringify([input, programs], (_, value) => (all.includes(value) ? undefined : value));
    return this.#rules.get([rest, ...all], () => hostRules(input));
  }
}
