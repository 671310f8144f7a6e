/** Tests which address of a node advice gives to visitors. */
import test from "ava";
import { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { setAddressCommand, visitorAddress } from "../../src/model/network/visitor-address.js";
import { addressedNode, type NodeAddresses } from "./addressed-node.js";

const CASES: Readonly<Record<string, readonly [NodeAddresses, string | undefined]>> = {
  "a private one alone": [{}, undefined],
  "a public interface": [{ links: "eth0=10.10.0.5,eth0=2001:db8::1,eth0=203.0.113.1" }, "203.0.113.1"],
  "a floating one beside the advertised one": [{ own: "203.0.113.9", links: "eth0=203.0.113.1" }, "203.0.113.9"],
  "1:1 NAT": [{ nat: "203.0.113.1" }, "203.0.113.1"],
  "a manager that advertises a public one": [{ manager: "203.0.113.1:2377" }, "203.0.113.1"],
  "a manager behind a load balancer": [{ manager: "203.0.113.9:2377", links: "eth0=203.0.113.1" }, "203.0.113.1"],
  "a gateway for outgoing traffic": [{ seen: "203.0.113.1" }, undefined],
  "bridges and VPNs": [{ links: "br-0123456789ab=172.32.0.1,lo=203.0.113.1,wg0=203.0.113.2" }, undefined],
  "IPv6 beside private IPv4": [{ links: "eth0=2001:db8::1" }, undefined],
  "IPv6 alone": [{ own: "fd00::1", links: "eth0=100.64.0.1,eth0=2001:db8::1" }, "2001:db8::1"],
  "a label": [{ label: "203.0.113.9", links: "eth0=203.0.113.1" }, "203.0.113.9"],
  "a private label": [{ label: "10.88.0.11" }, "10.88.0.11"],
  "a label that only Docker's leader takes": [{ label: "ADDRESS", links: "eth0=203.0.113.1" }, "203.0.113.1"],
};

for (const [title, [addresses, expected]] of Object.entries(CASES))
  test(`the address for visitors with ${title}`, (t) => t.is(visitorAddress(addressedNode("a", addresses)), expected));

test("a node of Docker has only the address at which the manager sees it", (t) => {
  const found = ["203.0.113.1", "10.0.0.1", ""].map((addr) => visitorAddress(Node.fromPartial({ status: { addr } })));
  t.deepEqual(found, ["203.0.113.1", undefined, undefined]);
});

test("the command names a node by its ID if its name is unsafe or ambiguous", (t) => {
  const nodes = [addressedNode("a"), addressedNode("b"), { ...addressedNode("b"), id: "c" }, addressedNode("-x")];
  const named = nodes.map((node) => setAddressCommand(node, nodes).split(" ").at(-1));
  t.deepEqual(named, ["a", "id-b", "c", "id--x"]);
});
