/** Tests the plan with tables of observed states and the steps that follow. */
import test from "ava";
import { NO_TUNNEL } from "../../wireguard/actual-state.js";
import {
  type ActualTunnel,
  compareTunnel,
  keyPairOf,
  newKeyPair,
  planTunnel,
  type TunnelWanted,
  tunnelMtu,
} from "../../wireguard/index.js";

const keys = keyPairOf(Buffer.alloc(32, 1));
const [one, two, three] = [2, 3, 4].map((byte) => keyPairOf(Buffer.alloc(32, byte)).publicKey) as [
  string,
  string,
  string,
];
const NOW = 1_700_000_000_000;

const wanted: TunnelWanted = {
  keys,
  localAddress: "192.0.2.1",
  port: 4788,
  mtu: 1440,
  peers: [
    { publicKey: one, address: "192.0.2.2" },
    { publicKey: two, address: "192.0.2.3" },
  ],
};

const peer = (publicKey: string, address: string) => ({
  publicKey,
  endpoint: { address, port: 4788 },
  keepaliveSeconds: 25,
  allowedAddresses: [`${address}/32`],
});
const found = (publicKey: string, address: string) => ({
  ...peer(publicKey, address),
  lastHandshakeMs: NOW - 10_000,
  receivedBytes: 1,
  sentBytes: 1,
});

const device = {
  publicKey: keys.publicKey,
  port: 4788,
  mark: 0,
  listensOnHost: true,
  peers: [found(one, "192.0.2.2"), found(two, "192.0.2.3")],
};
const right = {
  nowMs: NOW,
  hasNamespace: true,
  link: { type: "wireguard", up: true, mtu: 1440, device },
  addresses: ["192.0.2.1/32"],
  hasDefaultRoute: true,
} satisfies ActualTunnel;

const withDevice = (change: object): ActualTunnel => ({
  ...right,
  link: { ...right.link, device: { ...device, ...change } },
});
const withFirstPeer = (change: object) =>
  withDevice({ peers: [{ ...found(one, "192.0.2.2"), ...change }, found(two, "192.0.2.3")] });

const creation = [
  { kind: "create-device", mtu: 1440 },
  { kind: "set-device", key: true, port: 4788, peers: [peer(one, "192.0.2.2"), peer(two, "192.0.2.3")] },
  { kind: "add-address", prefix: "192.0.2.1/32" },
  { kind: "set-link", up: true },
  { kind: "set-default-route" },
];
const setFirst = [{ kind: "set-device", key: false, peers: [peer(one, "192.0.2.2")] }];

for (const [what, actual, extend, trim] of [
  ["everything is right", right, [], []],
  ["there is nothing", { ...NO_TUNNEL, nowMs: NOW }, [{ kind: "create-namespace" }, ...creation], []],
  ["the namespace is empty", { ...NO_TUNNEL, hasNamespace: true }, creation, []],
  [
    "another link has the name",
    { ...right, link: { type: "bridge", up: true, mtu: 1500 } },
    [{ kind: "remove-device" }, ...creation],
    [],
  ],
  [
    "the device's socket went with the host's namespace",
    withDevice({ listensOnHost: false }),
    [{ kind: "remove-device" }, ...creation],
    [],
  ],
  [
    "the device is down",
    {
      ...right,
      hasDefaultRoute: false,
      link: { ...right.link, up: false, device: { ...device, listensOnHost: false } },
    },
    [{ kind: "set-link", up: true }, { kind: "set-default-route" }],
    [],
  ],
  ["another MTU", { ...right, link: { ...right.link, mtu: 1420 } }, [{ kind: "set-link", mtu: 1440 }], []],
  [
    "another key, port and mark",
    withDevice({ publicKey: three, port: 1, mark: 7 }),
    [{ kind: "set-device", key: true, port: 4788, mark: 0, peers: [] }],
    [],
  ],
  [
    "another address",
    { ...right, addresses: ["192.0.2.9/32"] },
    [{ kind: "add-address", prefix: "192.0.2.1/32" }],
    [{ kind: "remove-address", prefix: "192.0.2.9/32" }],
  ],
  ["a peer is missing", withDevice({ peers: [found(two, "192.0.2.3")] }), setFirst, []],
  [
    "a peer has got another key",
    withDevice({ peers: [found(three, "192.0.2.2"), found(two, "192.0.2.3")] }),
    setFirst,
    [{ kind: "set-device", key: false, peers: [{ publicKey: three, remove: true }] }],
  ],
  ["a peer has another address too", withFirstPeer({ allowedAddresses: ["192.0.2.2/32", "10.0.0.0/8"] }), setFirst, []],
  ["a peer that is heard from another address", withFirstPeer({ endpoint: { address: "10.0.0.1", port: 9 } }), [], []],
  [
    "a silent peer with another address",
    withFirstPeer({ endpoint: { address: "10.0.0.1", port: 9 }, lastHandshakeMs: NOW - 200_000 }),
    setFirst,
    [],
  ],
  ["a silent peer", withFirstPeer({ lastHandshakeMs: 0 }), [], []],
] as const satisfies readonly (readonly [string, ActualTunnel, readonly object[], readonly object[]])[]) {
  test(`${what}`, (t) => {
    t.deepEqual(planTunnel(actual, wanted, "extend"), extend as never);
    t.deepEqual(planTunnel(actual, wanted, "trim"), trim as never);
  });
}

test("over IPv6 the device has addresses and a route of that family, and its MTU comes before its address", (t) => {
  const overIpv6 = { ...wanted, localAddress: "2001:db8::1", peers: [{ publicKey: one, address: "2001:db8::2" }] };
  const peer6 = { ...peer(one, "2001:db8::2"), allowedAddresses: ["2001:db8::2/128"] };
  const address = { kind: "add-address", prefix: "2001:db8::1/128" };
  const route = { kind: "set-default-route" };
  const before = withDevice({ peers: [found(one, "192.0.2.2")] });
  t.deepEqual<unknown, unknown>(planTunnel({ ...before, link: { ...before.link!, mtu: 1000 } }, overIpv6, "extend"), [
    { kind: "set-device", key: false, peers: [peer6] },
    { kind: "set-link", mtu: 1440 },
    address,
    route,
  ]);
  t.deepEqual(planTunnel(before, overIpv6, "trim"), [{ kind: "remove-address", prefix: "192.0.2.1/32" }]);
  const after = {
    ...withDevice({ peers: [{ ...found(one, ""), ...peer6, lastHandshakeMs: 0 }] }),
    addresses: [address.prefix],
    hasDefaultRoute6: true,
  };
  t.deepEqual(planTunnel(after, overIpv6, "extend"), []);
  t.like(compareTunnel(after, overIpv6).at(-1), { found: { endpoint: "[2001:db8::2]:4788" } });
});

test("an unwanted device is removed with its namespace by trim, not by extend", (t) => {
  t.deepEqual(planTunnel(right, undefined, "extend"), []);
  t.deepEqual(planTunnel(right, undefined, "trim"), [{ kind: "remove-device" }, { kind: "remove-namespace" }]);
  t.deepEqual(planTunnel({ ...NO_TUNNEL, hasNamespace: true }, undefined, "trim"), [{ kind: "remove-namespace" }]);
  t.deepEqual(planTunnel(NO_TUNNEL, undefined, "trim"), []);
});

test("comparisons and plans contain no private key", (t) => {
  const shown = JSON.stringify([compareTunnel(right, wanted), planTunnel(NO_TUNNEL, wanted, "extend")]);
  t.true(shown.includes(keys.publicKey));
  for (const encoding of ["base64", "hex"] as const) {
    t.false(shown.includes(Buffer.from(keys.privateKey).toString(encoding)));
  }
});

/** Keys of RFC 7748, section 6.1. */
test("a public key follows from the private one", (t) => {
  const privateKey = Buffer.from("77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a", "hex");
  const publicKey = Buffer.from("8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a", "hex");
  t.is(keyPairOf(privateKey).publicKey, publicKey.toString("base64"));
  const made = newKeyPair();
  t.deepEqual(keyPairOf(made.privateKey), made);
  t.throws(() => keyPairOf(privateKey.subarray(1)), { instanceOf: RangeError });
});

for (const [outer, inner] of [
  [1500, 1440],
  [1400, 1328],
  [9000, 8928],
] as const) {
  test(`a path of ${outer} bytes carries packets of ${inner}`, (t) => t.is(tunnelMtu(outer), inner));
}
