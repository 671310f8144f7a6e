import test from "ava";
import { type MeshPorts, narrowedPorts } from "../../../src/model/ports/narrowed-ports.js";

const port = (publishedPort: number) => ({ protocol: "tcp", publishedPort, targetPort: 80, name: "" });
const OPEN: MeshPorts = { ports: [port(80), port(81)] };
const listed = (allowFrom: string, addresses: readonly string[] = []): MeshPorts => ({
  ports: [port(80)],
  guarded: { allowFrom, ports: [{ ...port(81), addresses }] },
});
const bound = (...addresses: string[]): MeshPorts => ({
  ports: [port(80)],
  restricted: { ports: [{ ...port(81), addresses }] },
});
const OFFICE = "192.0.2.0/24:81";

const CASES: readonly (readonly [string, MeshPorts, MeshPorts, boolean])[] = [
  ["nothing changes", listed(OFFICE), listed(OFFICE), false],
  ["it gets a list", OPEN, listed(OFFICE), true],
  ["it loses its list", listed(OFFICE), OPEN, false],
  ["its list grows", listed(OFFICE), listed(`${OFFICE},198.51.100.7:81`), false],
  ["its list is written differently", listed(OFFICE), listed("192.0.2.0/25:81,192.0.2.128/25:81"), false],
  ["its list shrinks", listed(OFFICE), listed("192.0.2.0/25:81"), true],
  ["its list is exchanged", listed(OFFICE), listed("198.51.100.0/24:81"), true],
  ["it is bound to an address", OPEN, bound("127.0.0.1"), true],
  ["it gets another address", bound("127.0.0.1"), bound("127.0.0.1", "eth1"), false],
  ["it loses an address", bound("127.0.0.1", "eth1"), bound("127.0.0.1"), true],
  ["it is bound beside its list", listed(OFFICE), listed(OFFICE, ["eth1"]), true],
  ["it is new and open", { ports: [port(80)] }, OPEN, false],
  ["it is new and has a list", { ports: [port(80)] }, listed(OFFICE), true],
  ["it is removed", OPEN, { ports: [port(80)] }, true],
];

for (const [name, before, after, isNarrowed] of CASES) {
  test(`a port is ${isNarrowed ? "" : "not "}narrowed when ${name}`, (t) => {
    t.deepEqual(narrowedPorts(before, after), isNarrowed ? ["81/tcp"] : []);
  });
}
