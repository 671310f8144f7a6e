import test from "ava";
import { admission } from "../../../src/agent/ipv6-clients/client-lists.js";
import { clientRules } from "../../../src/agent/network/allow-lists/client-rules.js";
import { refusedClients } from "../../../src/agent/network/allow-lists/open-connections.js";
import type { LocalTask } from "../../../src/agent/network/local-task.js";
import { stillWanted } from "../../../src/agent/network/rules/host-rule-changes.js";
import { RefusalEvents } from "../../../src/agent/task-traffic/refusal-events.js";

const OFFICE = "203.0.113.0/24";
const BRIDGE = { bridge: "tswarm0", bridgeSubnet: "172.18.0.0/16", ownAddresses: ["192.0.2.1"] };

function rulesOf(addresses: readonly string[] | undefined, publishedPort = 5432) {
  const ports = [{ protocol: "tcp", publishedPort, targetPort: 5432, addresses }] as const;
  return clientRules({ ...BRIDGE, publishers: [{ serviceId: "db", allowFrom: OFFICE, ports }] });
}

for (const [addresses, wanted] of [
  [undefined, ["everywhere"]],
  [["127.0.0.1", "lo"], []],
  [
    ["wg0", "fd00:1::/64"],
    ["wg0", "fd00:1::/64"],
  ],
] as const) {
  test(`a port on ${addresses ?? "all addresses"} refuses clients of the relay at [${wanted}]`, (t) => {
    const relay = rulesOf(addresses).filter(({ hook, action }) => hook === "input" && action.kind === "reject");
    t.deepEqual(
      relay.map(({ match }) => match.inInterface ?? match.destination ?? "everywhere"),
      [...wanted],
    );
  });
}

test("the rules of a changed list replace the old ones in one step, but not before the first pass", (t) => {
  const [before, after] = [rulesOf(undefined), rulesOf(undefined, 5433)];
  t.deepEqual(stillWanted(before, after), after);
  t.deepEqual(stillWanted([], after), []);
});

const TASK: LocalTask = {
  ...{ id: "t", name: "db.1", slot: 1, serviceId: "db", serviceName: "db", hostname: "db" },
  attachments: [{ networkId: "shop", addressPrefix: "10.0.1.4/24" }],
  ingressPorts: [
    { protocol: "tcp", publishedPort: 5432, targetPort: 5432 },
    { protocol: "tcp", publishedPort: 81, targetPort: 80 },
  ],
  hostPorts: [{ protocol: "tcp", publishedPort: 82, targetPort: 80 }],
  allowFrom: `${OFFICE}:5432, ${OFFICE}:81`,
};

for (const [what, port, peer, change, isEnded] of [
  ["a stranger", 5432, "198.51.100.9", {}, true],
  ["a listed client", 5432, "203.0.113.7", {}, false],
  ["a task of its network", 5432, "10.0.1.9", {}, false],
  ["a program of the host", 5432, "172.18.0.1", {}, false],
  ["a client of the relay", 5432, "241.2.3.4", {}, false],
  ["a stranger who may have used an open port", 80, "198.51.100.9", {}, false],
  ["a server that the task has called", 40_000, "198.51.100.9", {}, false],
  ["a peer in the task's own VPN", 5432, "10.8.0.7", { administersNetwork: true }, false],
] as const) {
  test(`a changed list ${isEnded ? "ends" : "keeps"} the task's socket with ${what}`, (t) => {
    const isRefused = refusedClients({ task: { ...TASK, ...change }, bridgeSubnet: BRIDGE.bridgeSubnet });
    t.is(isRefused({ sourcePort: port, destination: peer, destinationPort: 50_000 }), isEnded);
  });
}

for (const [client, port, isAdmitted] of [
  ["2001:db8:1::7", 5432, true],
  ["2001:db8:2::7", 5432, false],
  ["fe80::7%eth0", 5432, false],
  ["2001:db8:2::7", 80, true],
] as const) {
  test(`the relay ${isAdmitted ? "admits" : "refuses"} ${client} at port ${port}`, (t) => {
    const ports = [5432, 80].map((port) => ({ protocol: "tcp" as const, port }));
    t.is(admission([{ allowFrom: "[2001:db8:1::/48]:5432", ports }])({ protocol: "tcp", port }, client), isAdmitted);
  });
}

test("a watcher is told of each refusal that was counted since it began", (t) => {
  const events = new RefusalEvents();
  const read = (counts: Readonly<Record<string, number>>) => {
    const fields = { label: "tswarm.allow-from", taskId: "", protocol: "tcp", port: 80 } as const;
    const reading = Object.entries(counts).map(([address, count]) => ({ ...fields, id: address, address, count }));
    return events.next(reading, 0).map(({ peer }) => peer);
  };
  t.deepEqual(
    [read({ a: 3 }), read({ a: 3, b: 1 }), read({ a: 4, b: 1 }), read({}), read({ b: 1 })],
    [[], ["b"], ["a"], [], ["b"]],
  );
});
