/** Tests on the real kernel that passes and resyncs, which read only what has changed, miss nothing. */
import { writeFileSync } from "node:fs";
import * as fc from "fast-check";
import { inNamespace, openNamespace } from "../../../netns/namespace.js";
import { gatewayPortName, networkNamespace, portName, sandboxNamespace } from "../../../overlay/names.js";
import { until } from "../../../scripts/fabric/poll.js";
import type { DataPlaneChange } from "../../../src/agent/network/data-plane/data-plane-protocol.js";
import { EndpointState } from "../../../src/api/generated/tswarm/v1/link.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { GATEWAY_BRIDGE, run, runIn } from "../../overlay/host-bed.js";
import { localTask, network, realPlane, remoteTask } from "./real-plane.js";
import { serviceRow, update } from "./rows.js";

const NEEDS = { needs: ["vxlan", "bridge", "nftables"] } as const;
const START: readonly DataPlaneChange[] = [
  { kind: "networks", networks: [network(1), network(2)] },
  {
    kind: "rows",
    update: update({ services: [serviceRow(), serviceRow({ networkId: "n2", virtualAddress: "10.0.2.2" })] }),
  },
  { kind: "restored" },
];

function setSysctl(name: string, path: string, value: string): void {
  using namespace = openNamespace(name);
  inNamespace(namespace, () => writeFileSync(`/proc/sys/net/${path}`, value));
}

kernelTest(
  "a quiet node reads no sandbox, and still finds and repairs every kind of manual change",
  NEEDS,
  async (t) => {
    const { host, apply, resync, drift } = realPlane(t);
    const rows = (...hosts: number[]): DataPlaneChange => ({
      kind: "rows",
      update: update({ endpoints: hosts.map((one) => remoteTask(1, one)) }),
    });
    t.deepEqual(apply(...START, localTask("one", 1, 10), localTask("two", 1, 11), rows(20, 21)), []);
    const one = sandboxNamespace(host.nodeId, "one");
    const net = networkNamespace(host.nodeId, "n1");
    const ip = (namespace: string, words: string) => () => run("ip", "-n", namespace, ...words.split(" "));
    const bridge = (words: string) => () => run("bridge", "-n", net, ...words.split(" "));
    const nft = (namespace: string, words: string) => () => runIn(namespace, "nft", words);
    const changes: Readonly<Record<string, () => unknown>> = {
      "a sandbox's link": ip(one, "link set eth0 mtu 1300"),
      "a sandbox's address": ip(one, "address del 10.0.1.10/24 dev eth0"),
      "a sandbox's route": ip(one, "route del default"),
      "the route of a virtual IP": ip(one, "route del local 10.0.1.2 dev lo table local"),
      "a sandbox's rules": nft(one, "delete table ip tswarm"),
      "a load balancer": nft(one, "flush map ip tswarm-lb virtual-services"),
      "a sandbox's setting": () => setSysctl(one, "ipv4/conf/all/send_redirects", "1"),
      "the same setting again": () => setSysctl(one, "ipv4/conf/all/send_redirects", "1"),
      "a neighbour": ip(net, "neigh del 10.0.1.20 dev vxlan0"),
      "an FDB entry": bridge("fdb del 02:42:0a:00:01:14 dev vxlan0 self"),
      "a port's option": bridge(`link set dev ${portName(one, "eth0")} learning on`),
      "a bridge's option": ip(net, "link set br0 type bridge mcast_snooping 1"),
      "a tunnel's option": ip(net, "link set vxlan0 type vxlan learning"),
      "the host's bridge": ip(host.namespace, `link set ${GATEWAY_BRIDGE} down`),
      "the bridge's address": ip(host.namespace, `address flush dev ${GATEWAY_BRIDGE}`),
      "a port of that bridge": ip(host.namespace, `link set ${gatewayPortName(host.nodeId, one)} nomaster`),
      "that port's MTU": ip(host.namespace, `link set ${gatewayPortName(host.nodeId, one)} mtu 1300`),
      "that port itself": ip(host.namespace, `link del ${gatewayPortName(host.nodeId, one)}`),
      "the host's setting": () => setSysctl(host.namespace, `ipv4/conf/${GATEWAY_BRIDGE}/route_localnet`, "0"),
      "the host's rules": nft(host.namespace, "delete table ip tswarm"),
      "a sandbox's namespace": () => run("ip", "netns", "del", one),
      "a network's namespace": () => run("ip", "netns", "del", net),
      "an orphan": () => run("ip", "netns", "add", sandboxNamespace(host.nodeId, "orphan")),
    };
    const untilQuiet = () => until("a resync reads no sandbox", () => resync().length === 0);
    for (const [what, change] of Object.entries(changes)) {
      await untilQuiet();
      change();
      t.notDeepEqual(drift(), [], `${what} shows`);
      resync();
      // The kernel deletes a namespace's links a little later, and they are in the way until then.
      if (what.endsWith("namespace")) await untilQuiet();
      t.deepEqual(drift(), [], `${what} is repaired`);
    }
    await untilQuiet();
    t.deepEqual(apply(localTask("three", 2, 12)), []);
    changes["a port of that bridge"]!();
    resync();
    t.deepEqual(drift(), [], "a change beside a new task is repaired");
    await untilQuiet();
    t.deepEqual(apply(rows(22)), []);
    t.false(resync().includes("two"), "the node's own write to a load balancer is not read back");
  },
);

kernelTest("the sandboxes of a quiet node take turns, until the settings of all are repaired", NEEDS, async (t) => {
  const { host, apply, resync, drift } = realPlane(t);
  const names = Array.from({ length: 9 }, (_, at) => `t${at}`);
  t.deepEqual(apply(...START, ...names.map((name, at) => localTask(name, 1, 10 + at))), []);
  for (const name of names) {
    await until("a resync reads no sandbox", () => resync().length === 0);
    setSysctl(sandboxNamespace(host.nodeId, name), "ipv4/conf/all/send_redirects", "1");
    t.notDeepEqual(drift(), [], `the change in ${name} shows`);
    for (let turn = 0; turn < 3; turn++) resync();
    t.deepEqual(drift(), [], `${name} is repaired`);
  }
});

kernelTest(
  "after each pass of a random series of changes, the kernel has all that is wanted and no more",
  NEEDS,
  async (t) => {
    const { apply, drift } = realPlane(t);
    const { ENDPOINT_CONNECTED, ENDPOINT_ACTIVE, ENDPOINT_DRAINING } = EndpointState;
    // Local and remote tasks share the addresses, as after a task has moved.
    const step = fc.record({
      kind: fc.constantFrom("start", "stop", "row", "row", "row", "withdraw"),
      network: fc.integer({ min: 1, max: 2 }),
      host: fc.integer({ min: 10, max: 14 }),
      state: fc.constantFrom(ENDPOINT_CONNECTED, ENDPOINT_ACTIVE, ENDPOINT_ACTIVE, ENDPOINT_DRAINING),
      tunnelAddress: fc.constantFrom("192.168.200.2", "192.168.200.3"),
    });
    let revision = 0;
    t.deepEqual(apply(...START), []);
    for (const steps of await fc.sample(fc.array(step, { minLength: 1, maxLength: 3 }), { seed: 1, numRuns: 80 })) {
      const changes = steps.map(({ kind, network: number, host, ...fields }): DataPlaneChange => {
        const taskId = `t${number}x${host}`;
        if (kind === "start") return localTask(taskId, number, host);
        if (kind === "stop") return { kind: "task-gone", taskId };
        const row = { ...remoteTask(number, host), ...fields, revision: ++revision };
        return {
          kind: "rows",
          update: update(kind === "row" ? { endpoints: [row] } : { removedEndpointIds: [row.id] }),
        };
      });
      t.deepEqual([...apply(...changes), ...drift()], [], JSON.stringify(steps));
    }
  },
);
