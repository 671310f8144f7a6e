/**
 * Turns forwarding on in the calling thread's network namespace without making the host a router. A host on which somebody else has turned
 * it on is left alone.
 *
 * A Docker Engine that writes iptables rules sets the policy of FORWARD to DROP, but only if it finds forwarding off. Beside such an engine the
 * guard sets that policy, so the host is the same whichever of the two starts first. Elsewhere it has rules of its own. For IPv6 it always has them: an
 * engine without IPv6 networks sets no policy, and one would cut off the IPv6 of bridged virtual machines.
 */
import type { PacketFilter, PacketRules, RuleDrift, RuleFamily } from "../packet-filter/rules.js";
import { dropBesideEngine, hasEngineChains } from "./engine-policy.js";
import { forwardingRules } from "./forwarding-rules.js";
import { configuredForwarding, isForwarding, setForwarding } from "./forwarding-setting.js";
import { HostRecord } from "./host-record.js";
import { hasIpv6Guests, hostLinks, otherBridges } from "./other-bridges.js";

/** The names of the guard's table, or of its chains with iptables. */
export const GUARD_NAMES = { table: "tswarm-forwarding", chainPrefix: "TSWARM-FW" } as const;
export const GUARD_NAMES_IPV6 = { table: "tswarm-forwarding6", chainPrefix: "TSWARM-F6" } as const;

export interface ForwardingGuardOptions {
  readonly bridge: string;
  /** Default: "ip". */
  readonly family?: RuleFamily;
  /** A filter with {@link GUARD_NAMES}, or with {@link GUARD_NAMES_IPV6}. */
  readonly filter: PacketFilter;
  /** The file that remembers that the guard has turned forwarding on. */
  readonly recordFile: string;
  /** The folder below which the host's sysctl.d folders are. Default: "/". */
  readonly root?: string;
}

export class ForwardingGuard {
  readonly #options: ForwardingGuardOptions;
  readonly #record: HostRecord;
  #hasTurnedOn: boolean;
  /** False once the filter is known to be empty, which spares reading it. */
  #mayHaveRules = true;

  constructor(options: ForwardingGuardOptions) {
    this.#options = options;
    this.#record = new HostRecord(options.recordFile);
    this.#hasTurnedOn = this.#record.text !== undefined;
  }

  /**
   * Turns forwarding on if it is off, after the limits are in place.
   * @throws PacketFilterError, or an Error of the file system
   */
  turnOn(): void {
    if (isForwarding(this.#options.family)) return;
    this.#hasTurnedOn = true;
    this.apply();
    setForwarding(true, this.#options.family);
  }

  /**
   * Repairs the limits, or removes the rules that are not wanted.
   * @throws as {@link turnOn}
   */
  apply(): void {
    const { filter } = this.#options;
    const rules = this.#isWanted() && !this.#leavesToEngine(dropBesideEngine) ? this.#rules() : [];
    if (rules.length > 0 || this.#mayHaveRules) {
      this.#mayHaveRules = true;
      filter.apply(rules);
      this.#mayHaveRules = rules.length > 0;
    }
    if (this.#hasTurnedOn) this.#record.write("");
  }

  /** Compares the rules with the wanted ones without writing anything. @throws PacketFilterError */
  observe(): readonly RuleDrift[] {
    return this.#options.filter.observe(
      this.#isWanted() && !this.#leavesToEngine(hasEngineChains) ? this.#rules() : [],
    );
  }

  /**
   * Removes the rules, and turns forwarding off again unless the guests of other programs have come to need it. Then the record stays, for
   * the next guard.
   * @throws as {@link turnOn}
   */
  clear(): void {
    this.turnOff();
    this.#options.filter.clear();
  }

  /**
   * Does the same, but leaves the rules to {@link apply}.
   * @returns false when forwarding stays on for the guests of others, and so needs its limits
   * @throws as {@link turnOn}
   */
  turnOff(): boolean {
    const { bridge, family } = this.#options;
    if (this.#isWanted()) {
      if (family === "ip6" ? hasIpv6Guests(bridge) : dropBesideEngine() || otherBridges(bridge).length > 0)
        return false;
      setForwarding(false, family);
    }
    this.#record.remove();
    this.#hasTurnedOn = false;
    return true;
  }

  #leavesToEngine(hasEngine: () => boolean): boolean {
    return this.#options.family !== "ip6" && hasEngine();
  }

  #isWanted(): boolean {
    return this.#hasTurnedOn && configuredForwarding(this.#options.root, this.#options.family) === undefined;
  }

  #rules(): PacketRules {
    const { bridge, family } = this.#options;
    return forwardingRules(hostLinks(bridge, family), family);
  }
}
