/**
 * Applies the IPsec state of encrypted networks. Their isolation from plaintext traffic is installed before their links come up, and is verified
 * periodically.
 */
import type { IpsecWanted } from "../../../../ipsec/index.js";
import type { NodeWanted } from "../../../../overlay/wanted.js";
import type { DataPlaneProblem } from "../data-plane/data-plane-protocol.js";
import type { IpsecPort } from "../kernel/kernel-port.js";

/** The location that is reported for problems with encrypted networks. */
export const ENCRYPTION = "encryption";

export class EncryptedNetworks {
  readonly #ipsec: IpsecPort;
  /** The wanted state that the kernel last accepted without a problem. */
  #applied = "";
  #trimmed = "";
  /** Ids of the networks whose outgoing frames carry the mark that the security associations match. */
  readonly #marked = new Set<string>();

  constructor(ipsec: IpsecPort) {
    this.#ipsec = ipsec;
  }

  /**
   * Runs `bringUp` with the links that may come up: those of encrypted networks only once they are isolated from plaintext traffic.
   * @param verify whether to compare with the kernel also what has not changed
   */
  bringUpEncrypted(
    wanted: IpsecWanted,
    node: NodeWanted,
    verify: boolean,
    bringUp: (node: NodeWanted) => readonly DataPlaneProblem[],
  ): readonly DataPlaneProblem[] {
    const summary = summaryOf(wanted);
    if (!verify && summary === this.#applied)
      return [...bringUp(node), ...this.#markLocalNetworks(wanted, node, false)];
    this.#applied = "";
    let refused: readonly string[];
    try {
      refused = this.#ipsec.extend(wanted);
    } catch (error) {
      const refusal = problem(error);
      const refusedNetworks = node.networks.filter(({ vni }) => wanted.vnis.includes(vni));
      // Tasks on these networks are told why they get no sandbox.
      const problems = [refusal, ...refusedNetworks.map(({ id }) => ({ place: id, text: refusal.text }))];
      return [...problems, ...bringUp(withoutNetworks(node, new Set(refusedNetworks.map(({ id }) => id))))];
    }
    if (refused.length === 0) this.#applied = summary;
    return [...refused.map(problem), ...bringUp(node), ...this.#markLocalNetworks(wanted, node, verify)];
  }

  /** Repairs the isolation, the security associations and the marks of the networks that are up. */
  repair(wanted: IpsecWanted): readonly DataPlaneProblem[] {
    if (wanted.vnis.length === 0) return [];
    return [...attempt(() => this.#ipsec.extend(wanted)), ...this.#mark([...this.#marked])];
  }

  /** Removes what is not wanted. Call it when the links that are not wanted have gone. */
  trim(wanted: IpsecWanted, verify: boolean): readonly DataPlaneProblem[] {
    const summary = summaryOf(wanted);
    if (!verify && summary === this.#trimmed) return [];
    const problems = attempt(() => this.#ipsec.trim(wanted));
    this.#trimmed = problems.length === 0 ? summary : "";
    return problems;
  }

  clear(): readonly DataPlaneProblem[] {
    return attempt(() => this.#ipsec.clear());
  }

  #markLocalNetworks({ vnis }: IpsecWanted, { networks }: NodeWanted, verify: boolean): readonly DataPlaneProblem[] {
    const localIds = networks.filter(({ vni }) => vnis.includes(vni)).map(({ id }) => id);
    for (const id of this.#marked) if (!localIds.includes(id)) this.#marked.delete(id);
    return this.#mark(localIds.filter((id) => verify || !this.#marked.has(id)));
  }

  #mark(networkIds: readonly string[]): readonly DataPlaneProblem[] {
    return networkIds.flatMap((id) =>
      attempt(() => {
        this.#marked.delete(id);
        this.#ipsec.mark(id);
        this.#marked.add(id);
        return [];
      }),
    );
  }
}

/** Leaves out some networks, and the sandboxes on them. */
function withoutNetworks(node: NodeWanted, ids: ReadonlySet<string>): NodeWanted {
  return {
    ...node,
    networks: node.networks.filter(({ id }) => !ids.has(id)),
    sandboxes: node.sandboxes.filter(({ interfaces }) => !interfaces.some(({ networkId }) => ids.has(networkId))),
  };
}

function summaryOf({ localAddress, vxlanPort, vnis, peers }: IpsecWanted): string {
  const keys = peers.map(({ address, sendKey, receiveKeys }) => [
    address,
    sendKey.tag,
    ...receiveKeys.map(({ tag }) => tag),
  ]);
  return [localAddress, vxlanPort, vnis, ...keys].join(";");
}

function attempt(work: () => readonly string[]): readonly DataPlaneProblem[] {
  try {
    return work().map(problem);
  } catch (error) {
    return [problem(error)];
  }
}

function problem(error: unknown): DataPlaneProblem {
  return { place: ENCRYPTION, text: error instanceof Error ? error.message : String(error) };
}
