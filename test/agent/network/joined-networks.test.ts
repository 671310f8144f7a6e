import test from "ava";
import type { EndpointDirectory } from "../../../src/agent/cluster-view.js";
import type { DataPlaneChange } from "../../../src/agent/network/data-plane/data-plane-protocol.js";
import { JoinedNetworks } from "../../../src/agent/network/joined-networks.js";
import type { LocalTask } from "../../../src/agent/network/local-task.js";
import type { NetworkFacts } from "../../../src/agent/network/network-facts.js";
import { RowPublisher } from "../../../src/agent/network/rows/row-publisher.js";

const network = (id: string, mtu = 1450) => ({ id, name: id, mtu }) as unknown as NetworkFacts;
const taskOn = (...ids: string[]) =>
  ({ attachments: ids.map((networkId) => ({ networkId, addressPrefix: "10.0.1.4/24" })) }) as unknown as LocalTask;

/** Creates a fixture that records, in order, what is sent to the data plane and to the other nodes. */
function world() {
  const told: string[] = [];
  const directory = {
    subscribe: (ids: ReadonlySet<string>) => told.push(`subscribe ${[...ids].join()}`),
    publish: async ({ id, revision }: { readonly id: string; readonly revision: number }) =>
      told.push(`publish ${id} ${revision}`),
    withdraw: (id: string) => told.push(`withdraw ${id}`),
  } as unknown as EndpointDirectory;
  const rows = new RowPublisher(directory, { nodeId: "node", tunnelAddress: "192.0.2.1", pathMtu: 1500 }, () => 100);
  const change = (one: DataPlaneChange) => told.push(one.kind);
  return { networks: new JoinedNetworks({ directory, rows, change }), take: () => told.splice(0) };
}

test("the data plane hears of a network when it is new or has changed, and when no task needs it any more", (t) => {
  const { networks, take } = world();
  networks.learn([network("a"), network("b")]);
  networks.learn([network("a"), network("b")]);
  t.deepEqual(take(), ["networks"]);
  networks.learn([network("a", 1400)]);
  t.deepEqual(take(), ["networks"]);
  networks.subscribe([taskOn("a", "b"), taskOn("a")]);
  t.deepEqual(take(), ["subscribe a,b"]);
  networks.subscribe([taskOn("a")]);
  t.deepEqual(take(), ["networks-gone", "subscribe a"]);
  t.deepEqual([...networks.all.keys()], ["a"]);
});

test("the ingress network stays without any task, and a node that gets another one leaves the first", (t) => {
  const { networks, take } = world();
  networks.useIngress({ networkId: "in", addressPrefix: "10.0.0.2/24" });
  networks.subscribe([]);
  t.deepEqual(take(), ["ingress", "publish node/in 100", "subscribe in"]);
  networks.useIngress({ networkId: "in", addressPrefix: "10.0.0.3/24" });
  t.deepEqual(take(), ["ingress", "publish node/in 101"]);
  networks.useIngress({ networkId: "other", addressPrefix: "10.0.9.2/24" });
  t.deepEqual(take(), ["withdraw node/in", "ingress", "publish node/other 102"]);
});
