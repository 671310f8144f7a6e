/** Tests which of a node's addresses follow changes of the host's interfaces. */
import test from "ava";
import type { AddressInterfaces, RequestedAddresses } from "../../../src/daemon/addresses/choose.js";
import { followInterfaces, interfacesAfter } from "../../../src/daemon/addresses/follow.js";
import type { HostInterface } from "../../../src/daemon/addresses/interfaces.js";
import type { NodeSettings } from "../../../src/daemon/state/membership.js";

const eth0 = (...addresses: string[]): readonly HostInterface[] => [
  { name: "eth0", kind: "", isUp: true, mtu: 1500, addresses },
  { name: "eth1", kind: "", isUp: true, mtu: 1500, addresses: ["172.16.0.1"] },
];
const SAID: NodeSettings = {
  listenAddress: "0.0.0.0:2377",
  advertiseAddress: "10.0.2.15:2377",
  dataPathAddress: "10.0.2.15",
};
const NAMED = { ...SAID, interfaces: { advertise: "eth0", dataPath: "eth0" } };

const rows: readonly (readonly [string, NodeSettings, readonly HostInterface[], Partial<NodeSettings>])[] = [
  ["a new lease", NAMED, eth0("10.0.2.77"), { advertiseAddress: "10.0.2.77:2377", dataPathAddress: "10.0.2.77" }],
  ["one more address", NAMED, eth0("10.0.2.1", "10.0.2.15"), {}],
  ["none for the moment", NAMED, eth0("fe80::1"), {}],
  ["only one of another family", NAMED, eth0("2001:db8::5"), {}],
  ["the interface is gone", NAMED, eth0().slice(1), {}],
  ["an address that was said as such", SAID, eth0("10.0.2.77"), {}],
  [
    "IPv6, and a port of its own",
    { advertiseAddress: "[2001:db8::5]:99", interfaces: { advertise: "eth0" } },
    eth0("10.0.0.1", "fe80::1", "2001:db8::6"),
    { advertiseAddress: "[2001:db8::6]:99" },
  ],
  [
    "the address that is listened at",
    { listenAddress: "10.0.2.15:7", interfaces: { listen: "eth0" } },
    eth0("10.0.2.77"),
    { listenAddress: "10.0.2.77:7" },
  ],
];

for (const [title, settings, interfaces, changes] of rows) {
  test(`followed: ${title}`, (t) => t.deepEqual(followInterfaces(settings, interfaces), { ...settings, ...changes }));
}

const saidAnew: readonly (readonly [string, RequestedAddresses, AddressInterfaces, AddressInterfaces])[] = [
  ["nothing", {}, {}, { advertise: "eth0", dataPath: "eth0" }],
  ["an address", { advertise: "10.0.2.15" }, {}, { dataPath: "eth0" }],
  ["another interface", { advertise: "eth1" }, { advertise: "eth1" }, { advertise: "eth1", dataPath: "eth0" }],
];

for (const [title, wishes, named, expected] of saidAnew) {
  test(`said anew: ${title}`, (t) => t.deepEqual(interfacesAfter(NAMED.interfaces, wishes, named), expected));
}
