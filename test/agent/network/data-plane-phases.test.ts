/** Tests that the data plane changes the kernel neither before it knows the state that an earlier run left, nor after its teardown. */
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { DataPlane } from "../../../src/agent/network/data-plane/data-plane.js";
import { NetworkKeyStore } from "../../../src/agent/network/encryption/network-key-store.js";
import { GatewayAddresses } from "../../../src/agent/network/gateway-addresses.js";
import type { KernelPort } from "../../../src/agent/network/kernel/kernel-port.js";
import type { LocalTask } from "../../../src/agent/network/local-task.js";
import type { NetworkFacts } from "../../../src/agent/network/network-facts.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { endpoint, SHOP_NETWORK, update } from "./rows.js";

const TASK: LocalTask = {
  id: "one",
  name: "one",
  slot: 1,
  serviceId: "web",
  serviceName: "web",
  hostname: "one",
  attachments: [],
  ingressPorts: [],
  hostPorts: [],
};

const ENCRYPTED: NetworkFacts = { ...SHOP_NETWORK, name: "n1", encryption: "ipsec" };

/** Creates a data plane on a fake kernel that holds only sandboxes, starting with "earlier" from a previous run. */
function planeOver(t: ExecutionContext) {
  const folder = temporaryDirectory(t);
  const held = new Set(["earlier"]);
  /** The IPsec failures that the fake kernel reports. */
  const refused: string[] = [];
  const kernel: KernelPort = {
    facts: {
      loadBalancer: "none",
      loadBalancerReasons: [],
      encryption: [],
      encryptionProblems: {},
      packetFilter: "none",
      packetFilterReasons: [],
      hasIpv6: false,
      balancesIpv6: false,
      underlayMtu: 1500,
    },
    canIsolatePorts: () => true,
    loopbackPrograms: () => [],
    forgetsIdleConnectionsEarly: () => false,
    hostReach: { read: () => undefined },
    sourceRouting: { uplinks: { ip: [], ip6: [] }, follow: () => {}, clear: () => {} },
    lanSources: () => [],
    overlay: {
      survey: () => undefined,
      repairGatewayGuards: () => {},
      extend: ({ sandboxes }) => {
        for (const { id } of sandboxes) held.add(id);
        return [];
      },
      trim: ({ sandboxes }) => {
        for (const id of held) if (!sandboxes.some((sandbox) => sandbox.id === id)) held.delete(id);
        return [];
      },
      observe: () => [],
      removeAll: () => {
        held.clear();
        return [];
      },
    },
    hostFirewall: {
      turnOnForwarding: () => {},
      keptClosedIn: () => [],
      apply: () => {},
      observe: () => [],
      trafficPaths: () => [],
      clear: () => {},
    },
    ipsec: { extend: () => [...refused], mark: () => {}, trim: () => [], observe: () => [], clear: () => [] },
    loadBalancer: () => undefined,
    inside: (_, work) => work(),
    forgetUdpFlows: () => {},
    followLoadBalancer: () => {},
    forgetMissedFlows: () => {},
    endForbiddenConnections: () => {},
    markRefusedFlows: () => {},
    close: () => {},
  };
  const options = {
    nodeId: "thisnode",
    stateDir: folder,
    vxlanPort: 4789,
    underlayMtu: 1500,
    bridgeName: "tswarm0",
    loadBalancer: "auto",
    packetFilter: "auto",
    lookIntervalMs: 1000,
  } as const;
  const addresses = new GatewayAddresses(join(folder, "gateway.json"), () => "172.31.0.0/16");
  const keys = new NetworkKeyStore(join(folder, "keys.json"), t.log);
  return { plane: new DataPlane(options, kernel, addresses, keys), held, refused };
}

test("a resync before the state is restored removes no task of the earlier run", (t) => {
  const { plane, held } = planeOver(t);
  plane.resyncNode();
  plane.flush();
  t.deepEqual([...held], ["earlier"]);
  plane.take({ kind: "task", task: { ...TASK, id: "earlier" } });
  plane.take({ kind: "task", task: TASK });
  plane.resyncNode();
  t.deepEqual([...held], ["earlier"]);
  plane.take({ kind: "restored" });
  plane.flush();
  t.deepEqual([...held].sort(), ["earlier", "one"]);
  plane.take({ kind: "task-gone", taskId: "earlier" });
  plane.resyncNode();
  t.deepEqual([...held], ["one"]);
});

test("neither a change nor a resync recreates anything after a teardown", (t) => {
  const { plane, held } = planeOver(t);
  plane.take({ kind: "restored" });
  plane.take({ kind: "task", task: TASK });
  plane.flush();
  t.deepEqual([...held], ["one"]);
  plane.teardown();
  plane.take({ kind: "task", task: { ...TASK, id: "two" } });
  plane.take({ kind: "restored" });
  t.false(plane.isDirty);
  plane.flush();
  plane.resyncNode();
  t.deepEqual([...held], []);
});

test("other nodes may use a key once the kernel receives with it, and not before", (t) => {
  const { plane, refused } = planeOver(t);
  const keysOf = (lamportTime: number) => [{ lamportTime, key: new Uint8Array(16) }];
  plane.take({ kind: "network-keys", distributed: keysOf(1) });
  plane.flush();
  t.is(plane.receivingKey, 0, "an earlier run's tasks are not known yet");
  plane.take({ kind: "restored" });
  plane.flush();
  t.is(plane.receivingKey, 1);
  refused.push("no memory");
  // Only a change of what is wanted reaches the kernel.
  plane.take({ kind: "networks", networks: [ENCRYPTED] });
  plane.take({ kind: "network-keys", distributed: keysOf(2) });
  t.true(plane.flush().length > 0);
  t.is(plane.receivingKey, 1);
  refused.pop();
  t.deepEqual(plane.flush(), []);
  t.is(plane.receivingKey, 2);
});

test("a task with the address of another one is refused until that has gone", (t) => {
  const { plane, held } = planeOver(t);
  const attachments = [{ networkId: "n1", addressPrefix: "10.0.1.4/24" }];
  const start = (id: string) => {
    plane.take({ kind: "task", task: { ...TASK, id, attachments } });
    return plane.flush().map(({ place }) => place);
  };
  plane.take({ kind: "networks", networks: [{ ...ENCRYPTED, encryption: undefined }] });
  plane.take({ kind: "restored" });
  t.deepEqual([start("one"), start("two"), [...held], plane.isDirty], [[], ["two"], ["one"], false]);
  plane.take({ kind: "task-gone", taskId: "one" });
  t.deepEqual([start("two"), [...held]], [[], ["two"]]);
});

test("the ingress sandbox rewrites every client's address while one of Docker's nodes is on its network", (t) => {
  const { plane } = planeOver(t);
  const sourceAfter = (...change: Parameters<typeof update>) => {
    plane.take({ kind: "rows", update: update(...change) });
    plane.flush();
    return plane.wanted.sandboxRules("ingress").find(({ key }) => key === "mesh/source")?.match.source;
  };
  plane.take({ kind: "networks", networks: [{ ...ENCRYPTED, encryption: undefined, ingress: true }] });
  plane.take({ kind: "ingress", ingress: { networkId: "n1", addressPrefix: "10.0.1.2/24" } });
  plane.take({ kind: "restored" });
  t.is(sourceAfter({ endpoints: [endpoint({ id: "theirs", isDocker: true })] }), undefined);
  t.is(sourceAfter({ removedEndpointIds: ["theirs"] }), "172.31.0.0/16");
});
