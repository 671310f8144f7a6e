/** Tests which WireGuard device and peers follow from a node's networks and the rows. */
import test from "ava";
import type { NodeWanted } from "../../../overlay/wanted.js";
import type { Endpoint } from "../../../src/agent/cluster-view.js";
import { tunnelNeeds } from "../../../src/agent/network/encryption/tunnel-wanted.js";
import type { NetworkFacts } from "../../../src/agent/network/network-facts.js";
import { RowTable } from "../../../src/agent/network/rows/row-table.js";
import { type NodeNetworkState, overlayNetwork } from "../../../src/agent/network/wanted/node-wanted.js";
import { ipv4PathMtu, networkMtu } from "../../../src/model/network/network-mtu.js";
import { endpoint, update } from "./rows.js";

const HERE = { nodeId: "here", tunnelAddress: "192.0.2.1", vxlanPort: 4789 };
const [ONE, TWO, THREE] = [1, 2, 3].map((byte) => Buffer.alloc(32, byte)) as [Buffer, Buffer, Buffer];

function node(...underlays: readonly (string | undefined)[]): NodeWanted {
  return {
    gatewayBridge: { name: "tswarm0", addressPrefix: "172.31.0.1/16", mtu: 1500 },
    networks: underlays.map((underlay, index) => ({
      id: `net${index}`,
      vni: 4096 + index,
      gatewayPrefix: `10.0.${index}.1/24`,
      mtu: 1390 - index,
      vxlanPort: 4789,
      remotes: [],
      ...(underlay !== undefined && { underlay }),
    })),
    sandboxes: [],
  };
}

function row(fields: Partial<Endpoint>): Endpoint {
  return endpoint({ id: `${fields.nodeId}/${fields.networkId}/${fields.revision}`, ...fields });
}

function needs(wanted: NodeWanted, ...endpoints: readonly Partial<Endpoint>[]) {
  const rows = new RowTable();
  rows.apply(update({ revision: 1, endpoints: endpoints.map(row) }));
  return tunnelNeeds(wanted, rows, HERE);
}

const a = { nodeId: "a", networkId: "net0", tunnelAddress: "192.0.2.2", wireguardKey: ONE, revision: 1 };
const b = { nodeId: "b", networkId: "net0", tunnelAddress: "192.0.2.3", wireguardKey: TWO, revision: 1 };
const peer = (address: string, key: Buffer) => ({ address, publicKey: key.toString("base64") });

test("no device without an encrypted network", (t) => {
  t.is(needs(node(undefined), a), undefined);
  t.is(needs(node()), undefined);
});

test("one device for all encrypted networks, and large enough for each", (t) => {
  t.deepEqual(needs(node("wg", undefined, "wg"), a, { ...b, networkId: "net2" }), {
    localAddress: "192.0.2.1",
    port: 4788,
    mtu: 1440,
    peers: [peer("192.0.2.2", ONE), peer("192.0.2.3", TWO)],
  });
});

for (const [what, endpoints, peers] of [
  ["a node of another network is no peer", [a, { ...b, networkId: "net1" }], [peer("192.0.2.2", ONE)]],
  ["nor is a node without a key", [a, { ...b, wireguardKey: Buffer.alloc(0) }], [peer("192.0.2.2", ONE)]],
  ["nor this node itself", [a, { ...b, nodeId: "here" }], [peer("192.0.2.2", ONE)]],
  ["nor another at its address", [a, { ...b, tunnelAddress: "192.0.2.1" }], [peer("192.0.2.2", ONE)]],
  ["the latest row has the key of a node", [{ ...a, wireguardKey: THREE, revision: 2 }, a], [peer("192.0.2.2", THREE)]],
  ["and the address of a key", [{ ...a, tunnelAddress: "192.0.2.9", revision: 2 }, a], [peer("192.0.2.9", ONE)]],
] as const satisfies readonly (readonly [string, readonly Partial<Endpoint>[], readonly object[]])[]) {
  test(`${what}`, (t) => t.deepEqual(needs(node("wg", undefined), ...endpoints)?.peers as never, peers as never));
}

for (const [network, underlayMtu, mtu] of [
  [{ encryption: "wireguard" }, 1500, 1390],
  [{ encryption: "wireguard" }, 1400, 1278],
  [{ encryption: "wireguard", mtuOption: 9000 }, 1500, 8878],
  [{}, 1500, 1450],
] as const) {
  test(`${JSON.stringify(network)} over a path of ${underlayMtu} bytes has links of ${mtu}`, (t) =>
    t.is(networkMtu(network, underlayMtu), mtu));
}

test("over IPv6 the device has peers of that family alone, and never less than the 1280 bytes of IPv6", (t) => {
  const rows = new RowTable();
  rows.apply(update({ revision: 1, endpoints: [row(a), row({ ...b, tunnelAddress: "2001:db8::3" })] }));
  const withMtu = (mtu: number) => {
    const wanted = node("wg");
    const networks = wanted.networks.map((network) => ({ ...network, mtu }));
    return tunnelNeeds({ ...wanted, networks }, rows, { ...HERE, tunnelAddress: "2001:db8::1" });
  };
  t.deepEqual(withMtu(1338), { localAddress: "2001:db8::1", port: 4788, mtu: 1408, peers: [peer("2001:db8::3", TWO)] });
  t.is(withMtu(1130)?.mtu, 1280);
});

for (const [network, pathMtu, mtu] of [
  [{ encryption: "wireguard" }, 1500, 1338],
  [{ encryption: "wireguard" }, 1280, 1130],
  [{ encryption: "wireguard", mtuOption: 1400 }, 1500, 1242],
  [{}, 1500, 1430],
  [{ mtuOption: 1400 }, 1500, 1330],
] as const) {
  test(`${JSON.stringify(network)} over an IPv6 path of ${pathMtu} bytes has links of ${mtu}`, (t) => {
    const address = "2001:db8::1";
    t.is(networkMtu(network, ipv4PathMtu({ address, mtu: pathMtu }), address), mtu);
  });
}

test("behind NAT, plain VXLAN leaves from the bound address, and that in WireGuard from the device's", (t) => {
  const state = { ...HERE, nodeId: "herehere", boundAddress: "10.1.0.2", underlayMtu: 1500 } as NodeNetworkState;
  const rows = new RowTable();
  const facts = { id: "net0", vni: 4096, ingress: true } as NetworkFacts;
  t.is(overlayNetwork(facts, state, rows).tunnelSource, "10.1.0.2");
  const encrypted = overlayNetwork({ ...facts, encryption: "wireguard" }, state, rows);
  t.is(encrypted.tunnelSource, HERE.tunnelAddress);
  t.is(tunnelNeeds({ ...node(), networks: [encrypted] }, rows, state)?.localAddress, HERE.tunnelAddress);
});
