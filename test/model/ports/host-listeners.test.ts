/** Tests which sockets of a host lose their connections to a published port. */
import test from "ava";
import { formatListeners, takesSocket } from "../../../src/model/ports/host-listeners.js";

const OWN = [
  { interfaceName: "eth0", address: "192.0.2.1" },
  { interfaceName: "eth0", address: "2001:db8::1" },
  { interfaceName: "wg0", address: "10.0.0.1" },
];

test("a node's label lists its ports in order", (t) =>
  t.is(formatListeners({ tcp: [443, 80], udp: [53] }), "tcp/80,tcp/443,udp/53"));

const CASES: readonly (readonly [published: string, bound: string, isTaken: boolean, isNative?: boolean])[] = [
  ["*", "0.0.0.0", true],
  ["*", "127.0.0.1", true],
  ["*", "10.0.0.1", true],
  ["*", "127.0.0.53", false],
  ["*", "224.0.0.251", false],
  ["127.0.0.53", "127.0.0.53", true],
  ["127.0.0.1", "0.0.0.0", true],
  ["127.0.0.2", "0.0.0.0", true],
  ["127.0.0.2", "127.0.0.1", false],
  ["192.0.2.1", "127.0.0.1", false],
  ["192.0.2.1", "0.0.0.0", true],
  ["192.0.2.2", "0.0.0.0", false],
  ["0.0.0.0/0", "127.0.0.1", true],
  ["10.0.0.0/24", "10.0.0.1", true],
  ["wg0", "10.0.0.1", true],
  ["wg0", "192.0.2.1", false],
  ["wg1", "0.0.0.0", false],
  ["lo", "192.0.2.1", true],
  ["2001:db8::1", "0.0.0.0", false],
  ["*", "::", false],
  ["*", "::", true, true],
  ["*", "::1", false, true],
  ["eth0", "2001:db8::1", true, true],
  ["wg0", "::", false, true],
  ["*", "", true],
  ["127.0.0.1", "", false],
];

for (const [published, bound, isTaken, isNative = false] of CASES) {
  test(`a ${isNative ? "native " : ""}port on ${published} and a socket on "${bound}"`, (t) => {
    const addresses = published === "*" ? undefined : [published];
    t.is(takesSocket({ addresses, isNative }, bound, OWN), isTaken);
  });
}
