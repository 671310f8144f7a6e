import test from "ava";
import type { RequestedAddresses } from "../../src/daemon/addresses/choose.js";
import { importedAddresses } from "../../src/daemon/state/import-addresses.js";

type Docker = Parameters<typeof importedAddresses>[0];

const DOCKER: Docker = { listenAddr: "0.0.0.0:2377", advertiseAddr: "10.0.0.2:2377", dataPathAddr: "", localAddr: "" };
const hostWith = (...addresses: readonly string[]) =>
  addresses.map((address, at) => ({ name: `eth${at}`, kind: "", isUp: true, mtu: 1500, addresses: [address] }));

const CASES: readonly (readonly [string, Partial<Docker>, RequestedAddresses, readonly string[], object])[] = [
  [
    "the same host keeps all addresses",
    { listenAddr: "10.0.0.2:3000", advertiseAddr: "10.0.0.2:3000", dataPathAddr: "10.1.0.2" },
    {},
    ["10.1.0.2", "10.0.0.2"],
    { listen: "10.0.0.2:3000", advertise: "10.0.0.2:3000", dataPath: "10.1.0.2", dropped: [] },
  ],
  [
    "the same host behind a router keeps the router's address",
    { advertiseAddr: "203.0.113.9:2377", localAddr: "10.0.0.2" },
    {},
    ["10.0.0.2"],
    { advertise: "203.0.113.9:2377", dropped: [] },
  ],
  [
    "another host uses its own address with the same port",
    { listenAddr: "10.0.0.2:3000", advertiseAddr: "10.0.0.2:3000", dataPathAddr: "10.1.0.2", localAddr: "10.0.0.2" },
    {},
    ["10.0.0.7"],
    { listen: "0.0.0.0:3000", advertise: "10.0.0.7:3000", dataPath: undefined, dropped: ["10.0.0.2", "10.1.0.2"] },
  ],
  [
    "flags come first",
    { dataPathAddr: "10.9.0.2" },
    { advertise: "eth1", dataPath: "eth0" },
    ["10.0.0.2", "10.1.0.2"],
    { advertise: "10.1.0.2:2377", dataPath: "10.0.0.2", dropped: [] },
  ],
  [
    "another port to listen on is advertised",
    {},
    { listen: "0.0.0.0:3000" },
    ["10.0.0.2", "10.1.0.2"],
    { advertise: "10.0.0.2:3000" },
  ],
  [
    "another address to listen on is advertised",
    {},
    { listen: "eth1" },
    ["10.0.0.2", "10.1.0.2"],
    { advertise: "10.1.0.2:2377" },
  ],
  [
    "a folder without settings gets the defaults",
    { listenAddr: "", advertiseAddr: "" },
    {},
    ["10.0.0.7"],
    { advertise: "10.0.0.7:2377", dropped: [] },
  ],
];

for (const [title, docker, requested, own, expected] of CASES) {
  test(title, (t) => {
    const chosen: Readonly<Record<string, unknown>> = {
      ...importedAddresses({ ...DOCKER, ...docker }, requested, hostWith(...own)),
    };
    t.deepEqual(Object.fromEntries(Object.keys(expected).map((key) => [key, chosen[key]])), expected);
  });
}

test("another host with several addresses has to be told which one", (t) => {
  t.throws(() => importedAddresses(DOCKER, {}, hostWith("10.0.0.7", "10.1.0.7")), { message: /--advertise-addr$/ });
});
