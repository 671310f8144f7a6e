/** Tests the isolation of encrypted networks from cleartext traffic. No keys are installed, so nothing may pass. */
import test from "ava";
import { type ActualIsolation, planIsolation } from "../../ipsec/isolation-plan.js";
import { inNamespace } from "../../netns/namespace.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { flushRules } from "./flush.js";
import { ip, VNI, VXLAN_PORT, Wire, type WiredHost } from "./wire.js";

const ADDRESS = "192.0.2.1";
const INTERFACE_ID = 0xd0c4e3;
const NOTHING: ActualIsolation = { hasNamespace: false, addresses: [] };
const RIGHT: ActualIsolation = {
  blackhole: { kind: "dummy", index: 0xd0c4e3, up: true },
  hasNamespace: true,
  decrypted: { kind: "xfrm", index: 5, up: true, interfaceId: INTERFACE_ID },
  addresses: ["127.0.0.1/8", `${ADDRESS}/32`],
};

const PLANS: readonly (readonly [string, ActualIsolation, string | undefined, readonly string[]])[] = [
  [
    "nothing is there",
    NOTHING,
    ADDRESS,
    [
      "create-blackhole",
      "set-blackhole-up",
      "create-namespace",
      "create-decrypted",
      "set-decrypted-up",
      `add-address ${ADDRESS}/32`,
    ],
  ],
  ["all is right", RIGHT, ADDRESS, []],
  ["no network is encrypted, and nothing is there", NOTHING, undefined, []],
  ["no network is encrypted any more", RIGHT, undefined, ["remove-blackhole", "remove-decrypted", "remove-namespace"]],
  ["the node has another address", RIGHT, "192.0.2.9", [`remove-address ${ADDRESS}/32`, "add-address 192.0.2.9/32"]],
  [
    "an agent ended before it had moved the device",
    { ...RIGHT, decrypted: undefined, unmoved: { kind: "xfrm", index: 5, up: false, interfaceId: INTERFACE_ID } },
    ADDRESS,
    ["remove-unmoved", "create-decrypted", "set-decrypted-up"],
  ],
  [
    "somebody has replaced or shut both devices",
    {
      ...RIGHT,
      blackhole: { kind: "bridge", index: 0xd0c4e3, up: true },
      decrypted: { kind: "xfrm", index: 5, up: true, interfaceId: 7 },
    },
    ADDRESS,
    [
      "remove-blackhole",
      "create-blackhole",
      "set-blackhole-up",
      "remove-decrypted",
      "create-decrypted",
      "set-decrypted-up",
    ],
  ],
  [
    "both devices are down",
    {
      ...RIGHT,
      blackhole: { kind: "dummy", index: 0xd0c4e3, up: false },
      decrypted: { kind: "xfrm", index: 5, up: false, interfaceId: INTERFACE_ID },
    },
    ADDRESS,
    ["set-blackhole-up", "set-decrypted-up"],
  ],
];

for (const [when, actual, address, expected] of PLANS) {
  test(`planned when ${when}`, (t) => {
    const steps = planIsolation(actual, address);
    t.deepEqual(
      steps.map((step) => ("prefix" in step ? `${step.kind} ${step.prefix}` : step.kind)),
      expected,
    );
  });
}

const NEEDS = { needs: ["xfrm-interface", "nftables", "vxlan", "bridge"], long: true } as const;

const wantedOf = ({ address }: WiredHost) => ({
  localAddress: address,
  vxlanPort: VXLAN_PORT,
  vnis: [VNI],
  peers: [],
});

kernelTest(
  "a network passes in the clear; once it is encrypted nothing does, either way, and both are counted",
  NEEDS,
  (t) => {
    const wire = new Wire(2);
    t.teardown(() => wire.remove());
    const [host] = wire.hosts as [WiredHost];
    t.is(wire.exchangeAll(), 2);
    t.is(wire.count().clear, 2);

    t.deepEqual(host.apply(wantedOf(host)), []);
    t.is(wire.exchange(), 0);
    t.is(wire.count().clear, 3, "the other host still sends in the clear");
    const [guard, ...others] = inNamespace(host.host, () => host.tunnels.observe(wantedOf(host)));
    t.like(guard, { kind: "guard", key: "what is sent", found: "dropped 1", state: "present" });
    t.deepEqual(others, []);
    t.is(host.droppedReceived(), 1n);
  },
);

kernelTest("clear text stays blocked after a flush of the rules and after the agent exits", NEEDS, (t) => {
  const wire = new Wire(2);
  t.teardown(() => wire.remove());
  for (const host of wire.hosts) host.apply(wantedOf(host));
  for (const { host } of wire.hosts) flushRules(host);
  for (const host of wire.hosts) host.restart();
  t.is(wire.exchange(), 0);
  t.is(wire.count().clear, 0);
});

kernelTest(
  "deleting the blackhole link deletes the sending VXLAN devices, and the next reconciliation restores both",
  NEEDS,
  (t) => {
    const wire = new Wire(2);
    t.teardown(() => wire.remove());
    const [host] = wire.hosts as [WiredHost];
    host.apply(wantedOf(host));
    ip(host.host.name, "link delete tswarm-ipsec");
    t.notRegex(ip(host.network.name, "link show type vxlan"), /vxlan1/);
    wire.exchange();
    t.is(wire.count().clear, 1, "the other host's");
    t.deepEqual(host.apply(wantedOf(host)), []);
    t.regex(ip(host.network.name, "link show type vxlan"), /vxlan1.*UP/);
  },
);
