/** Writes the host's packet-filter rules, and ends the connections that the earlier rules had sent elsewhere. */
import type { PacketRules } from "../../../../netns/packet-filter/rules.js";
import { lostTargets, unkeptTargets } from "../direct/direct-flows.js";
import type { DirectPaths } from "../direct/direct-paths.js";
import { differOnlyInShares } from "../direct/host-shares.js";
import type { KernelPort } from "../kernel/kernel-port.js";
import { changedUdpPorts, sameRules } from "../rules/host-rule-changes.js";
import type { WantedState } from "../wanted/wanted-state.js";
import { problemsOf } from "./attempts.js";
import type { DataPlaneProblem } from "./data-plane-protocol.js";

export class AppliedHostRules {
  readonly #kernel: KernelPort;
  /** The rules that were applied last. */
  rules: PacketRules = [];
  /** The gateway addresses to which an earlier run may have sent connections, until the first pass. */
  inherited: readonly string[] = [];
  /** The direct paths whose connections the host may have. */
  #direct: DirectPaths = new Map();

  constructor(kernel: KernelPort) {
    this.#kernel = kernel;
  }

  /** @param verify whether they are compared with the kernel's even if they have not changed */
  apply(rules: PacketRules, verify: boolean): readonly DataPlaneProblem[] {
    const { packetFilter, hostRuleset } = this.#kernel;
    if (!packetFilter || (!verify && sameRules(rules, this.rules))) return [];
    if (!verify && differOnlyInShares(this.rules, rules) && hostRuleset?.update(this.rules, rules)) {
      this.rules = rules;
      return [];
    }
    const udpPorts = changedUdpPorts(this.rules, rules);
    // A flush takes the guards too, on which allow lists rely. One whose port is gone must not keep all ports closed.
    const unguarded = problemsOf("host", () => this.#kernel.overlay.repairGatewayGuards());
    const refused = problemsOf("host", () => {
      this.#kernel.inside("host", () => {
        const { changed } = packetFilter.apply(rules);
        if (changed > 0) hostRuleset?.noteCommit();
        if (changed > 0 && sameRules(rules, this.rules)) this.#kernel.repairs?.note("rules", changed);
        const wereMissing = verify ? changed > 0 : changed >= rules.length;
        if (wereMissing) this.#kernel.forgetMissedFlows(rules);
        if (udpPorts.size > 0) this.#kernel.forgetUdpFlows(udpPorts);
      });
      if (!verify) this.#kernel.debug?.("update the packet-filter rules of the host");
      this.rules = rules;
    });
    return [...unguarded, ...refused];
  }

  endDirectFlows(wanted: WantedState): readonly DataPlaneProblem[] {
    return problemsOf("host", () => {
      const { direct } = wanted;
      const inherited = this.inherited.length > 0 ? unkeptTargets(this.inherited, wanted.meshTcpPorts(), direct) : [];
      this.#kernel.endDirectFlows?.([...lostTargets(this.#direct, direct), ...inherited]);
      [this.#direct, this.inherited] = [direct, []];
    });
  }
}
