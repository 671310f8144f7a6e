/** Ends the open connections that changed allow lists forbid, once their new rules are in the kernel. */
import { isDeepStrictEqual } from "node:util";
import type { PacketRules } from "../../../../netns/packet-filter/rules.js";
import { listsOf } from "../../../model/network/task-allow-lists.js";
import { problemsOf } from "../data-plane/attempts.js";
import type { DataPlaneProblem } from "../data-plane/data-plane-protocol.js";
import type { KernelPort } from "../kernel/kernel-port.js";
import type { LocalTask } from "../local-task.js";
import type { WantedState } from "../wanted/wanted-state.js";
import { callerOf } from "./host-lists.js";
import { refusingRules } from "./refused-flows.js";

export class ListChanges {
  readonly #kernel: KernelPort;
  readonly #taskIds = new Set<string>();
  /** The host's rules of the last call, and those of them by which its connections were last judged, as JSON. */
  #judged: { readonly all: PacketRules; readonly text: string } = { all: [], text: "[]" };

  constructor(kernel: KernelPort) {
    this.#kernel = kernel;
  }

  noteTask(before: LocalTask | undefined, after: LocalTask): void {
    if (before && !isDeepStrictEqual(listsOf(before), listsOf(after))) this.#taskIds.add(after.id);
  }

  /** @param hostRules those that were applied last */
  endConnections(wanted: WantedState, hostRules: PacketRules): readonly DataPlaneProblem[] {
    const changed = [...this.#taskIds].flatMap((id) => wanted.listedTask(id) ?? []);
    this.#taskIds.clear();
    const bridgeSubnet = wanted.gatewaySubnet;
    return [
      ...problemsOf("host", () => this.#judge(hostRules)),
      ...changed.flatMap((one) =>
        problemsOf(one.task.id, () =>
          this.#kernel.endForbiddenConnections({ ...one, bridgeSubnet, caller: callerOf(one) }),
        ),
      ),
    ];
  }

  #judge(all: PacketRules): void {
    if (all === this.#judged.all) return;
    const rules = refusingRules(all);
    const text = JSON.stringify(rules);
    if (text !== this.#judged.text) this.#kernel.markRefusedFlows(rules);
    this.#judged = { all, text };
  }
}
