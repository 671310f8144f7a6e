/** Tests the addresses of a node whose VPN comes and goes. test/cluster/vpn.test.ts has a real one. */
import test from "ava";
import { type AddressQuery, findHostAddresses } from "../../../src/daemon/addresses/host-addresses.js";
import type { HostInterface } from "../../../src/daemon/addresses/interfaces.js";
import { linkMtu } from "../../../src/model/network/network-mtu.js";

const ETH0: HostInterface = { name: "eth0", kind: "", isUp: true, mtu: 1500, addresses: ["192.0.2.7"] };
const wg0 = (...addresses: string[]): HostInterface => ({
  name: "wg0",
  kind: "wireguard",
  isUp: true,
  mtu: 1280,
  addresses,
});
const vpn = { name: "wg0", address: "100.64.0.2", mtu: 1280 };
const advertiseAddress = "100.64.0.2:2377";
const ON_VPN = { advertiseAddress, underlay: { address: vpn.address, linkName: "wg0", mtu: 1280 }, vpn };
const MISSING = { ...ON_VPN, isVpnMissing: true };
const ON_ETH0 = { address: "192.0.2.7", linkName: "eth0", linkMtu: 1500, mtu: 1500 };

const rows: readonly (readonly [string, Omit<AddressQuery, "managerAddresses">, object])[] = [
  [
    "a VPN is remembered",
    { settings: { advertiseAddress }, interfaces: [ETH0, wg0(vpn.address)] },
    { ...ON_VPN, isVpnMissing: false },
  ],
  ["a missing interface is kept", { settings: { advertiseAddress, vpn }, interfaces: [ETH0] }, MISSING],
  ["so is one that the route to the manager has chosen", { settings: { vpn }, interfaces: [ETH0] }, MISSING],
  ["and one that has no address yet", { settings: { vpn }, interfaces: [ETH0, wg0("fe80::1")] }, MISSING],
  [
    "a new address of the interface is followed",
    { settings: { vpn }, interfaces: [ETH0, wg0("100.64.0.9")] },
    { advertiseAddress: "100.64.0.9:2377", vpn: { address: "100.64.0.9" }, isVpnMissing: false },
  ],
  [
    "a VPN that appears with the advertised address takes the overlays",
    {
      settings: { advertiseAddress },
      interfaces: [ETH0, wg0(vpn.address)],
      present: { told: {}, advertiseAddress, underlay: ON_ETH0 },
    },
    ON_VPN,
  ],
  [
    "a VPN is kept for the advertised address alone",
    { settings: { dataPathAddress: "192.0.2.7", vpn }, interfaces: [ETH0] },
    { advertiseAddress, underlay: { linkName: "eth0" }, isVpnMissing: true },
  ],
  [
    "another advertised address ends the use of the VPN",
    { settings: { advertiseAddress: "192.0.2.7:2377", vpn }, interfaces: [ETH0] },
    { underlay: { linkName: "eth0" }, vpn: undefined },
  ],
];

for (const [title, query, expected] of rows) {
  test(title, async (t) => {
    t.like(await findHostAddresses({ ...query, managerAddresses: [] }), expected);
  });
}

test("a network fits a node whose IPv6 tunnels have 1280 bytes, and believes nothing smaller", (t) => {
  t.is(linkMtu({}, 1400, [1260], false), 1210);
  t.is(linkMtu({}, 1400, [1259], false), 1350);
});
