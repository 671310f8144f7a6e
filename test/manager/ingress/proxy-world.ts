/** A store in memory with nodes for the ingress. */
import { Network, Node, Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { IngressSettings } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { SETTINGS } from "../../../src/manager/features/ingress/settings.js";
import { addExtension } from "../../../src/manager/resource-records.js";
import { MemoryProposer } from "../../../src/store/proposer.js";
import { Store } from "../../../src/store/store.js";
import type { Transaction } from "../../../src/store/transaction.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { ManualClock } from "../manual-clock.js";

export const THIS_RELEASE = {
  labels: AGENT_LABELS,
  plugins: [
    { type: "Network", name: "overlay" },
    { type: "Runtime", name: "process" },
  ],
};
export const EDGE = "node.labels.edge==true";

export function enabled(more: Partial<IngressSettings> = {}): IngressSettings {
  return IngressSettings.fromPartial({ isEnabled: true, email: "admin@example.test", ...more });
}

export function putSettings(tx: Transaction, settings: IngressSettings): void {
  addExtension(tx, SETTINGS.kind);
  SETTINGS.put(tx, settings);
}

export function routedService(id: string, labels: Readonly<Record<string, string>> = {}): Service {
  const route = { "tswarm.http.host": `${id}.test`, "tswarm.http.port": "8000" };
  const mode = { $case: "replicated", value: { replicas: 0 } } as const;
  return Service.fromPartial({ id, spec: { annotations: { name: id, labels: { ...route, ...labels } }, mode } });
}

/** Creates the nodes n1 to n3, named h1 to h3, of which the first two have the label of {@link EDGE}. */
export async function proxyWorld(): Promise<{ readonly store: Store; readonly clock: ManualClock }> {
  const clock = new ManualClock();
  const store = new Store(new MemoryProposer(), clock);
  await store.update((tx) => {
    tx.create("network", Network.fromPartial({ id: "in", spec: { annotations: { name: "ingress" }, ingress: true } }));
    for (const number of [1, 2, 3]) {
      const node = Node.fromPartial({
        id: `n${number}`,
        spec: { annotations: { labels: { edge: String(number < 3) } } },
        description: { hostname: `h${number}`, engine: THIS_RELEASE },
        status: { state: NodeState.READY, addr: `192.0.2.${number}` },
      });
      tx.create("node", node);
    }
  });
  return { store, clock };
}
