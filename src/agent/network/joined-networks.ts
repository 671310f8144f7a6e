/** The networks that this node takes part in: those of its tasks, and the ingress network. */
import type { EndpointDirectory } from "../cluster-view.js";
import type { DataPlaneChange, IngressFacts } from "./data-plane/data-plane-protocol.js";
import type { LocalTask } from "./local-task.js";
import type { NetworkFacts } from "./network-facts.js";
import type { RowPublisher } from "./rows/row-publisher.js";

export interface JoinedNetworksDependencies {
  readonly directory: EndpointDirectory;
  readonly rows: RowPublisher;
  /** Sends a change to the data plane. */
  change(change: DataPlaneChange): void;
}

export class JoinedNetworks {
  readonly #deps: JoinedNetworksDependencies;
  readonly #networks = new Map<string, NetworkFacts>();
  #ingress: IngressFacts | undefined;

  constructor(dependencies: JoinedNetworksDependencies) {
    this.#deps = dependencies;
  }

  get all(): ReadonlyMap<string, NetworkFacts> {
    return this.#networks;
  }

  /** This node's address on the ingress network; undefined while the cluster gives it none. */
  get ingress(): IngressFacts | undefined {
    return this.#ingress;
  }

  learn(networks: readonly NetworkFacts[]): void {
    const fresh = networks.filter((facts) => JSON.stringify(this.#networks.get(facts.id)) !== JSON.stringify(facts));
    if (fresh.length === 0) return;
    for (const facts of fresh) this.#networks.set(facts.id, facts);
    this.#deps.change({ kind: "networks", networks: fresh });
  }

  useIngress(ingress: IngressFacts): void {
    const { rows, change } = this.#deps;
    const before = this.#ingress;
    this.#ingress = ingress;
    if (before && before.networkId !== ingress.networkId) rows.withdrawIngress(before);
    change({ kind: "ingress", ingress });
    rows.publishIngress(ingress);
  }

  leaveIngress(): void {
    if (!this.#ingress) return;
    this.#deps.rows.withdrawIngress(this.#ingress);
    this.#ingress = undefined;
    this.#deps.change({ kind: "ingress-gone" });
  }

  /** Subscribes to the rows of the networks that these tasks and ingress need, and leaves all others. */
  subscribe(tasks: Iterable<LocalTask>): void {
    const ids = new Set<string>();
    if (this.#ingress) ids.add(this.#ingress.networkId);
    for (const { attachments } of tasks) for (const { networkId } of attachments) ids.add(networkId);
    const gone = [...this.#networks.keys()].filter((id) => !ids.has(id));
    for (const id of gone) this.#networks.delete(id);
    // A task that needs one of these networks again announces it again, after this change.
    if (gone.length > 0) this.#deps.change({ kind: "networks-gone", networkIds: gone });
    this.#deps.directory.subscribe(ids);
  }
}
