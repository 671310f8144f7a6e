/** Tests when a node announces a router's address for its tunnels. */
import test from "ava";
import type { PathState } from "../../../src/agent/gossip/paths/path-health.js";
import { addressesToJoin } from "../../../src/daemon/addresses/choose.js";
import {
  areOutside,
  asDockerAnnounces,
  dataPathAfter,
  looksTranslated,
  natVerdict,
} from "../../../src/daemon/addresses/nat.js";

const [OWN, NEAR, PUBLIC, FAR] = ["10.1.0.2", "10.1.9.3", "203.0.113.1", "198.51.100.1"] as const;
const LINKS = [{ name: "eth0", kind: "", isUp: true, mtu: 1500, addresses: [OWN] }];

test("only an address of another range than the host's private one may be a router's", (t) => {
  const advertised = [PUBLIC, "172.24.4.9", NEAR, "2001:db8::1"];
  t.deepEqual(
    advertised.map((one) => looksTranslated(one, OWN)),
    [true, true, false, false],
  );
  t.false(looksTranslated(PUBLIC, FAR));
});

test("a new node follows the majority, and a first node that has yet to move does not hold it back", (t) => {
  const clusters = [[], [NEAR], [NEAR, NEAR, FAR], [NEAR, FAR], [FAR]];
  t.deepEqual(
    clusters.map((peers) => areOutside(PUBLIC, peers)),
    [false, false, false, true, true],
  );
});

test("a running node moves only when all others are outside and cut off", (t) => {
  const verdict = (states: Record<string, PathState>, docker: string[] = [], encryptions: string[] = []) =>
    natVerdict(PUBLIC, {
      paths: Object.entries(states).map(([address, state]) => ({ address, state })),
      tunnelPeers: new Set([...Object.keys(states), ...docker]),
      encryptions: new Set(encryptions),
    });
  t.deepEqual(verdict({ [FAR]: "unreachable" }), { natAddress: PUBLIC });
  t.deepEqual(verdict({ [FAR]: "reachable" }), { isReachedDirectly: true });
  t.is(verdict({}), undefined);
  t.is(verdict({ [FAR]: "unknown" }), undefined);
  t.is(verdict({ [FAR]: "unreachable", [NEAR]: "unreachable" }), undefined);
  t.is(verdict({ [FAR]: "unreachable" }, [NEAR]), undefined);
  t.is(verdict({ [FAR]: "unreachable" }, [], ["ipsec"]), undefined);
});

test("a data path address that the host lacks has to be public or advertised, and of IPv4", (t) => {
  t.is(addressesToJoin({ dataPath: PUBLIC }, LINKS).natAddress, PUBLIC);
  t.is(addressesToJoin({ dataPath: NEAR, advertise: `${NEAR}:2377` }, LINKS).natAddress, NEAR);
  for (const dataPath of [NEAR, "2001:db8::1"]) {
    t.throws(() => addressesToJoin({ dataPath }, LINKS), { message: /not an address of this host/ });
  }
});

test("a node from Docker keeps the address of its tunnels", (t) => {
  const requests = [{ advertise: PUBLIC }, { advertise: PUBLIC, dataPath: OWN }, { advertise: OWN }, {}];
  const announced = requests.map((one) => asDockerAnnounces(addressesToJoin(one, LINKS), LINKS).natAddress);
  t.deepEqual(announced, [PUBLIC, undefined, undefined, undefined]);
});

const ADVERTISED = { advertiseAddress: `${PUBLIC}:2377` };
const TRANSLATED = { ...ADVERTISED, natAddress: PUBLIC };

for (const [title, known, requested, expected] of [
  ["the same flag moves no private tunnels", ADVERTISED, { advertise: PUBLIC }, {}],
  ["no flag changes nothing", TRANSLATED, {}, {}],
  ["tunnels follow a new public address", TRANSLATED, { advertise: FAR }, { natAddress: FAR }],
  ["an own advertised address ends NAT", TRANSLATED, { advertise: "eth0" }, { natAddress: undefined }],
  ["an own data path ends NAT", TRANSLATED, { dataPath: "eth0" }, { dataPathAddress: OWN, natAddress: undefined }],
  [
    "a public data path begins it",
    { dataPathAddress: OWN },
    { dataPath: FAR },
    { dataPathAddress: undefined, natAddress: FAR },
  ],
  ["an address that the host has lost is no router's", { dataPathAddress: FAR }, { dataPath: FAR }, {}],
] as const) {
  test(`at a restart, ${title}`, (t) => {
    t.deepEqual(dataPathAfter(known, addressesToJoin(requested, LINKS), LINKS), expected);
  });
}
