/** Tests the rules, the IPv6 listeners and the saved state of ports that are published on some addresses only. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import type { TransportProtocol } from "../../../netns/packet-filter/rules.js";
import { validateRules } from "../../../netns/packet-filter/validate.js";
import { parseIpv6Addresses, restrictedListeners } from "../../../src/agent/ipv6-clients/restricted-listeners.js";
import type { LocalTask } from "../../../src/agent/network/local-task.js";
import { NetworkStateFile } from "../../../src/agent/network/network-state-file.js";
import { changedUdpPorts, stillWanted } from "../../../src/agent/network/rules/host-rule-changes.js";
import { hostRules } from "../../../src/agent/network/rules/host-rules.js";
import { sandboxRules } from "../../../src/agent/network/rules/sandbox-rules.js";
import { temporaryDirectory } from "../../temporary-directory.js";

function rulesFor(addresses: readonly string[] | undefined, protocol: TransportProtocol = "udp") {
  const node = { bridge: "tswarm0", vxlanPort: 4789, bridgeSubnet: "172.18.0.0/16", ingressAddress: "172.18.0.2" };
  return hostRules({ ...node, meshPorts: [{ protocol, port: 53, addresses }], hostPorts: [] });
}

test("a port is translated only where it is published", (t) => {
  const cases: readonly (readonly [addresses: readonly string[], origins: readonly string[]])[] = [
    [["127.0.0.1"], ["output 127.0.0.1/32"]],
    [["10.0.0.0/24"], ["prerouting 10.0.0.0/24", "output 10.0.0.0/24"]],
    [["0.0.0.0/0"], ["prerouting 0.0.0.0/0 !127.0.0.0/8", "output 0.0.0.0/0"]],
    [
      ["Wg0", "wg0"],
      ["prerouting Wg0 !127.0.0.0/8", "output 127.0.0.6/32", "output 127.6.0.0/28", "prerouting wg0 !127.0.0.0/8"],
    ],
    [
      ["::1", "fd00::/64"],
      ["output 127.0.0.6/32", "output 127.6.0.0/28"],
    ],
    [["lo"], ["output"]],
    [["what a later release means"], []],
    [[], []],
  ];
  for (const [addresses, origins] of cases) {
    const rules = rulesFor(addresses);
    validateRules(rules);
    const found = rules
      .filter(({ action }) => action.kind === "dnat")
      .map(({ hook, match }) =>
        [hook, match.inInterface, match.destination, match.notDestination && `!${match.notDestination}`]
          .filter(Boolean)
          .join(" "),
      );
    t.deepEqual(found, origins);
  }
  t.deepEqual(
    rulesFor(["wg0"], "sctp").flatMap(({ match, action }) =>
      match.protocol === "sctp" ? [[action.kind, match.isTranslated]] : [],
    ),
    [
      ["dnat", undefined],
      ["accept", true],
    ],
  );
});

test("narrowing removes the open rules first, and ends UDP flows", (t) => {
  const open = rulesFor(undefined);
  const narrow = rulesFor(["127.0.0.1"]);
  t.false(stillWanted(open, narrow).some(({ action }) => action.kind === "dnat"));
  t.deepEqual([...changedUdpPorts(open, narrow)], [53]);
  t.deepEqual([...changedUdpPorts(rulesFor(["127.0.0.1", "wg0"]), narrow)], [53]);
  t.deepEqual([...changedUdpPorts(narrow, rulesFor(["127.0.0.1"]))], []);
});

test("a task's sandbox drops SCTP for a restricted port unless an ingress sandbox has sent it", (t) => {
  const rules = sandboxRules({
    ingress: { interfaceName: "eth0", address: "10.0.0.5", subnet: "10.0.0.0/24" },
    ingressPorts: [{ protocol: "sctp", publishedPort: 9, targetPort: 9, addresses: ["wg0"] }],
    hostPorts: [],
    gateways: [],
  }).filter(({ match }) => match.protocol === "sctp" && !match.connectionState);
  t.deepEqual(
    rules.map(({ match, action }) => [action.kind, match.connectionMark !== undefined]),
    [
      ["accept", true],
      ["drop", false],
    ],
  );
});

const IF_INET6 = `00000000000000000000000000000001 01 80 10 80       lo
fd000000000000000000000000000001 02 40 00 80     eth0
fd000000000000000000000000000002 02 40 00 c0     eth0
fd010000000000000000000000000001 1a 40 00 80      wg0
fe800000000000000000000000000001 1a 40 20 80      wg0
`;

test("the proxy listens at the IPv6 addresses on which a port is published", (t) => {
  const cases = [
    [["::1"], ["::1"]],
    [["127.0.0.1", "0.0.0.0/0"], []],
    [["fd00::/64"], ["fd00::1"]],
    [["wg0"], ["fd01::1%26", "fe80::1%26"]],
    [
      ["wg0", "fd01::1"],
      ["fd01::1", "fe80::1%26"],
    ],
  ] as const;
  for (const [addresses, expected] of cases) {
    const ports = ["tcp", "sctp"].map((protocol) => ({ protocol, publishedPort: 80, addresses }));
    const listeners = restrictedListeners(ports, parseIpv6Addresses(IF_INET6));
    t.deepEqual<unknown, unknown>(
      listeners.map((one) => [one.address, one.interfaceIndex ?? []].flat().join("%")),
      expected,
    );
  }
});

test("restricted ports are saved with the others, and are read from where 0.7.0 has saved them", async (t) => {
  const directory = temporaryDirectory(t);
  const open = { protocol: "tcp", publishedPort: 80, targetPort: 80 } as const;
  const restricted = { ...open, publishedPort: 81, addresses: ["wg0"] };
  const hostPorts = [open, restricted];
  const names = { id: "t", name: "t", serviceId: "s", serviceName: "s", hostname: "t" };
  const task: LocalTask = { ...names, slot: 1, attachments: [], ingressPorts: [], hostPorts };
  const state = { tasks: [{ task }], networks: [] };
  const file = new NetworkStateFile(directory);
  await file.writeLocal(state);
  const path = join(directory, "local.json");
  const saved = JSON.parse(readFileSync(path, "utf8")) as object;
  t.like(saved, { tasks: [{ task: { hostPorts } }] });
  t.deepEqual(file.readLocal(), state);
  const apart = { task: { ...task, hostPorts: [open] }, restrictedHostPorts: [restricted] };
  writeFileSync(path, JSON.stringify({ ...saved, tasks: [apart] }));
  t.deepEqual(file.readLocal(), state);
});
