import test from "ava";
import { advertised, chooseAddresses } from "../../../src/cli/setup/addresses.js";
import { twinned } from "../../wording/twinned.js";
import { host, lineOf } from "./hosts.js";

interface Case {
  /** The links of the hosts a and b. */
  readonly a: readonly string[];
  readonly b: readonly string[];
  readonly routes?: readonly string[];
  readonly wanted?: readonly string[];
  /** With it, both hosts join a cluster. */
  readonly manager?: string;
  readonly expected: string | RegExp;
}

const choose = await twinned(chooseAddresses, "src/cli/setup/addresses.ts");

const CASES: Readonly<Record<string, Case>> = {
  "one LAN": { a: ["eth0 192.168.1.1/24"], b: ["ens3 192.168.1.2/24"], expected: "192.168.1.1 192.168.1.2" },
  "a shared private network comes before public addresses": {
    a: ["eth0 5.9.0.1/32", "enp7s0 10.0.0.2/32"],
    b: ["eth0 5.9.0.2/32", "enp7s0 10.0.0.3/32"],
    routes: ["10.0.0.0/16 enp7s0"],
    expected: "10.0.0.2 10.0.0.3",
  },
  "private networks that are not shared do not count": {
    a: ["eth0 5.9.0.1/24", "eth1 10.1.0.2/24"],
    b: ["eth0 88.99.0.2/24", "eth1 10.2.0.2/24"],
    expected: "5.9.0.1 88.99.0.2",
  },
  "a private address on the public interface does not count": {
    a: ["eth0 5.9.0.1/20", "eth0 10.10.0.5/16", "eth1 10.116.0.2/20"],
    b: ["eth0 5.9.0.2/20", "eth0 10.10.0.6/16", "eth1 10.116.0.3/20"],
    expected: "10.116.0.2 10.116.0.3",
  },
  "bridges of containers do not count": {
    a: ["eth0 5.9.0.1/24", "docker0 172.17.0.1/16", "br-0123456789ab 172.18.0.1/16"],
    b: ["eth0 5.9.0.2/24", "docker0 172.17.0.2/16", "br-0123456789ab 172.18.0.2/16"],
    expected: "5.9.0.1 5.9.0.2",
  },
  "virtual machines that all have one address behind NAT": {
    a: ["eth0 10.0.2.15/24", "eth1 192.168.56.1/24"],
    b: ["eth0 10.0.2.15/24", "eth1 192.168.56.2/24"],
    expected: "192.168.56.1 192.168.56.2",
  },
  "the same without a second network": {
    a: ["eth0 10.0.2.15/24"],
    b: ["eth0 10.0.2.15/24"],
    expected: /^b: a has the same address 10.0.2.15; use --advertise-addr/,
  },
  "subnets of one cloud network": {
    a: ["ens5 172.31.1.9/20"],
    b: ["ens5 172.31.33.9/20"],
    expected: "172.31.1.9 172.31.33.9",
  },
  "a LAN comes before a VPN": {
    a: ["wg0 10.9.0.1/24", "eth0 192.168.1.1/24"],
    b: ["wg0 10.9.0.2/24", "eth0 192.168.1.2/24"],
    expected: "192.168.1.1 192.168.1.2",
  },
  "a VPN joins a rented server and one at home": {
    a: ["eth0 5.9.0.1/24", "tailscale0 100.64.0.1/32"],
    b: ["eth0 192.168.1.2/24", "tailscale0 100.64.0.2/32"],
    routes: ["100.64.0.1 tailscale0", "100.64.0.2 tailscale0"],
    expected: "100.64.0.1 100.64.0.2",
  },
  "without it, NAT is in the way": {
    a: ["eth0 5.9.0.1/24"],
    b: ["eth0 192.168.1.2/24"],
    expected: /^b: .* through NAT; .*VPN/,
  },
  "IPv6 where a host has no IPv4": {
    a: ["eth0 2a01:4f8::1/64", "eth0 5.9.0.1/24"],
    b: ["eth0 2a01:4f9::1/64"],
    expected: "2a01:4f8::1 2a01:4f9::1",
  },
  "IPv6 where the IPv4 addresses lead nowhere": {
    a: ["eth0 2a01:4f8::1/64", "eth0 100.65.0.1/32"],
    b: ["eth0 2a01:4f9::1/64", "eth0 100.66.0.1/32"],
    expected: "2a01:4f8::1 2a01:4f9::1",
  },
  "hosts that share no family": {
    a: ["eth0 5.9.0.1/24"],
    b: ["eth0 2a01:4f9::1/64"],
    expected: /^b: this host has no IPv4 address, and a has no IPv6 address; all hosts need IPv4, or all need IPv6/,
  },
  "the same the other way round": {
    a: ["eth0 2a01:4f9::1/64"],
    b: ["eth0 5.9.0.1/24"],
    expected: /^b: this host has no IPv6 address, and a has no IPv4 address/,
  },
  "a host without IPv4 for a cluster on IPv4": {
    a: ["eth0 5.9.0.1/24"],
    b: ["eth0 2a01:4f9::1/64"],
    manager: "88.99.0.9",
    expected: /^b: this host has no IPv4 address; the cluster's tunnels use IPv4/,
  },
  "a named interface gives the family that all have": {
    a: ["eth0 5.9.0.1/24", "eth0 2a01:4f8::1/64"],
    b: ["eth0 2a01:4f9::1/64"],
    wanted: ["eth0"],
    expected: "2a01:4f8::1 2a01:4f9::1",
  },
  "named subnets of different families": {
    a: ["eth0 5.9.0.1/24", "eth0 2a01:4f8::1/64"],
    b: ["eth0 2a01:4f9::1/64"],
    wanted: ["5.9.0.0/24", "2a01:4f9::/64"],
    expected: /^b: --advertise-addr matches no IPv4 address of this host, and another host has to use IPv4/,
  },
  "an interface is named": {
    a: ["eth0 5.9.0.1/24", "eth1 10.1.0.1/24"],
    b: ["eth0 5.9.0.2/24", "eth1 10.1.0.2/24"],
    wanted: ["eth0"],
    expected: "5.9.0.1 5.9.0.2",
  },
  "a subnet and an interface are named": {
    a: ["eth0 5.9.0.1/24", "eth1 10.1.0.1/24"],
    b: ["eth0 5.9.0.2/24", "wg0 10.2.0.2/24"],
    wanted: ["10.1.0.0/16", "wg0"],
    expected: "10.1.0.1 10.2.0.2",
  },
  "a host lacks what is named": {
    a: ["eth1 10.1.0.1/24"],
    b: ["eth0 10.1.0.2/24"],
    wanted: ["eth1"],
    expected: /^b: --advertise-addr matches none of this host's addresses; the host has 10.1.0.2 on eth0$/,
  },
  "new hosts use the network of the cluster": {
    a: ["eth0 5.9.0.1/24", "eth1 10.1.0.1/24"],
    b: ["eth0 5.9.0.2/24", "eth1 10.1.0.2/24"],
    manager: "88.99.0.9",
    expected: "5.9.0.1 5.9.0.2",
  },
  "a new host outside of the cluster's private network": {
    a: ["eth0 5.9.0.1/24", "eth1 10.1.0.1/24"],
    b: ["eth0 5.9.0.2/24"],
    manager: "10.1.0.9",
    expected: /^b: the packets between 5.9.0.2 and 10.1.0.9 /,
  },
};

for (const [title, { a, b, routes, wanted = [], manager, expected }] of Object.entries(CASES)) {
  test(`addresses: ${title}`, (t) => {
    const { chosen, problems } = choose([host("a", a, routes), host("b", b, routes)], manager, wanted);
    const refusals = problems.map(lineOf).join("\n");
    if (expected instanceof RegExp) t.regex(refusals, expected);
    else t.is(refusals || [...chosen.values()].map(({ address }) => address).join(" "), expected);
  });
}

test("a node is given the interface, unless that has several addresses", (t) => {
  const facts = host("a", ["eth0 5.9.0.1/24", "eth0 10.1.0.1/24", "eth1 10.2.0.1/24", "eth1 fd00::1/64"]);
  t.deepEqual(
    facts.addresses.map((own) => advertised(facts, own)),
    ["5.9.0.1", "10.1.0.1", "eth1", "fd00::1"],
  );
});

test("a single host does not get an address in 100.64.0.0/10 that has no route, unless it is a VPN's", (t) => {
  const chosen = (link: string, routes: readonly string[] = [], wanted: readonly string[] = []) =>
    choose([host("a", ["eth0 2001:db8::1/64", link], routes)], undefined, wanted).chosen.get("a")?.address;
  t.is(chosen("eth0 100.65.0.1/32", ["172.31.1.1 eth0", "169.254.0.0/16 eth0"]), "2001:db8::1");
  t.is(chosen("eth0 100.65.0.1/32", [], ["eth0"]), "2001:db8::1");
  t.is(chosen("eth0 100.65.0.1/32", ["default eth0"]), "100.65.0.1");
  t.is(chosen("eth1 100.65.0.1/24"), "100.65.0.1");
  t.is(chosen("tailscale0 100.64.0.1/32"), "100.64.0.1");
});
