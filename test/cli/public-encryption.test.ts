/** Tests which addresses are public, what setup tries between such hosts, and what doctor says of them. */
import test from "ava";
import { Network, Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ClusterSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { assessEncryption } from "../../src/cli/doctor/encryption.js";
import { findingJson } from "../../src/cli/doctor/json.js";
import { allPairs, kindsToTry, lackOf } from "../../src/cli/setup/encryption.js";
import { DEFAULT_ENCRYPTION_LABEL } from "../../src/model/encryption/default-encryption.js";
import { isPublicAddress } from "../../src/model/network/public-address.js";

function node(hostname: string, address: string, kinds = "ipsec,wireguard"): Node {
  const labels = {
    "tswarm.load-balancer": "nftables",
    "tswarm.tunnel-address": address,
    "tswarm.encryption": kinds,
    "tswarm.encryption.problem": "wireguard: the kernel has no WireGuard",
  };
  return Node.fromPartial({ description: { hostname, engine: { labels } }, status: { addr: "203.0.113.9" } });
}

function network(name: string, options: Record<string, string> = {}, driver = "overlay"): Network {
  const spec = { annotations: { name }, ingress: name === "ingress", driverConfig: { name: driver, options } };
  return Network.fromPartial({ spec });
}

test("an address is public unless it is known to be private", (t) => {
  const open = ["198.51.100.7", "172.32.0.1", "172.15.255.255", "100.128.0.1", "2001:db8::1"];
  const closed = ["10.0.0.1", "172.31.255.1", "192.168.1.1", "100.100.1.1", "127.0.0.1", "169.254.1.1", "0.0.0.0"];
  t.deepEqual([...open, ...closed, "fd7a:115c::1", "fe80::1", "::1", "", "eth0"].filter(isPublicAddress), open);
});

test("IPsec is tried first, except for a single host and after a run that ended with WireGuard", (t) => {
  t.deepEqual(kindsToTry("ipsec", 3), ["ipsec", "wireguard"]);
  t.deepEqual(kindsToTry(undefined, 2), ["ipsec", "wireguard"]);
  t.deepEqual(kindsToTry("wireguard", 3), ["wireguard", "ipsec"]);
  t.deepEqual(kindsToTry("ipsec", 1), ["wireguard", "ipsec"]);
});

test("every pair of hosts is tried once, and every one of three or more is called", (t) => {
  for (let count = 1; count <= 12; count++) {
    const pairs = allPairs(Array.from({ length: count }, (_, at) => at));
    t.is(pairs.length, (count * (count - 1)) / 2);
    t.is(new Set(pairs.map((pair) => pair.toSorted().join())).size, pairs.length);
    if (count >= 3) t.is(new Set(pairs.map(([, to]) => to)).size, count, `${count} hosts`);
  }
});

test("a kind that one host lacks is not available", (t) => {
  const nodes = [node("a", "198.51.100.1"), node("b", "198.51.100.2", "ipsec")];
  t.is(lackOf("ipsec", nodes), undefined);
  t.is(lackOf("wireguard", nodes), "is not available on b: the kernel has no WireGuard");
});

test("doctor warns of what is unencrypted, only where the data path has a public address", (t) => {
  const found = (setting: string, nodes: readonly Node[], ...networks: readonly Network[]) => {
    const cluster = ClusterSpec.fromPartial({ annotations: { labels: { [DEFAULT_ENCRYPTION_LABEL]: setting } } });
    const findings = assessEncryption(cluster, nodes, networks).map(findingJson);
    return findings.map(({ state, reason }) => `${state}: ${reason.split(/[:;,]/)[0]}`);
  };
  const hidden = node("a", "10.0.0.1");
  const open = node("b", "198.51.100.2");
  const clear = [network("ingress"), network("back"), network("pay", { encrypted: "" }), network("host", {}, "host")];
  t.deepEqual(found("none", [hidden], ...clear), []);
  t.deepEqual(found("none", [hidden, open], ...clear), [
    "warn: new networks are not encrypted",
    "warn: the ingress network is not encrypted",
    "warn: 1 network is not encrypted (back)",
  ]);
  t.deepEqual(found("ipsec", [open], network("ingress", { encrypted: "" })), ["pass: all networks are encrypted"]);
  t.deepEqual(found("pending", [open]), [
    "warn: setup was interrupted before it decided whether new networks are encrypted by default",
  ]);
});
