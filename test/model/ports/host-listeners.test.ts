/** Tests the detection and reporting of published ports that a program on a host already listens on. */
import test from "ava";
import { describeShadowedPort, formatListeners, shadowedPorts } from "../../../src/model/ports/host-listeners.js";

const HOSTS = [
  { name: "one", listeners: formatListeners({ tcp: [443, 80], udp: [53] }) },
  { name: "two", listeners: "tcp/80" },
  { name: "docker", listeners: undefined },
];

test("a port is taken where a program listens at it, with the same protocol", (t) => {
  t.is(HOSTS[0]!.listeners, "tcp/80,tcp/443,udp/53");
  const ports = [
    { protocol: "tcp", port: 80 },
    { protocol: "udp", port: 80 },
    { protocol: "udp", port: 53 },
    { protocol: "tcp", port: 8 },
  ];
  t.deepEqual([...shadowedPorts(ports, HOSTS).values()], [["one", "two"], ["one"]]);
});

const rows: readonly (readonly [readonly string[], RegExp])[] = [
  [["one"], / on one$/],
  [["one", "two"], / on one and two$/],
  [["one", "two", "three", "four"], / on one, two and 2 more$/],
];
for (const [hosts, expected] of rows) {
  test(`said of ${hosts.length}`, (t) => t.regex(describeShadowedPort({ protocol: "tcp", port: 80 }, hosts), expected));
}
