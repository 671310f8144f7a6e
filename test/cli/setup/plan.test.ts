import test from "ava";
import { problemsText, problemWords } from "../../../src/cli/hosts/problems.js";
import { readSystem } from "../../../src/cli/hosts/scripts/system.js";
import { chooseContext } from "../../../src/cli/setup/context.js";
import { systemProblem } from "../../../src/cli/setup/host-checks.js";
import { addressFlags } from "../../../src/cli/setup/host-steps.js";
import type { HostFacts } from "../../../src/cli/setup/observe.js";
import { type ClusterFacts, managerToAsk, planSetup, type SetupOptions } from "../../../src/cli/setup/plan.js";
import { planText } from "../../../src/cli/setup/plan-text.js";
import { twinned } from "../../wording/twinned.js";
import { host, lineOf } from "./hosts.js";

const planOf = await twinned(planSetup, "src/cli/setup/plan.ts");
const VERSION = "0.8.0+20260101000000.aaaaaaaaaaaa";
const OPTIONS: SetupOptions = {
  version: VERSION,
  email: "me@example.test",
  managers: undefined,
  advertise: [],
  mayEncrypt: true,
};
const ALL = ["dockerd", "haproxy", "rsync", "restic"];

const addressOf = (name: string) => `10.1.0.${name.charCodeAt(0)}`;
const fresh = (name: string, more: Partial<HostFacts> = {}): HostFacts => ({
  ...host(name, [`eth0 ${addressOf(name)}/24`]),
  ...more,
});

/** A node of the cluster whose only known manager is `leader`. */
function member(name: string, leader: string, more: Partial<HostFacts> = {}): HostFacts {
  const managers = [{ nodeId: leader, addr: `${addressOf(leader)}:2377` }];
  const node = { state: "active", error: "", nodeId: name, controlAvailable: name === leader, managers };
  const listeners = { "80/tcp": "haproxy", "2377/tcp": "node", "4789/udp": "the kernel" };
  return fresh(name, {
    node,
    hasState: true,
    version: VERSION,
    programs: ALL,
    isEngineActive: true,
    listeners,
    ...more,
  });
}

/** @param names a letter for each node; capitals are managers */
function cluster(names: string, more: Partial<ClusterFacts> = {}, release = "0.8.0"): ClusterFacts {
  const nodes = [...names].map((letter) => {
    const id = letter.toLowerCase();
    return { id, hostname: id, address: addressOf(id), isManager: letter !== id, isReady: true, release };
  });
  return {
    nodes,
    address: addressOf("a"),
    dataPathPort: 4789,
    encryption: "none",
    proxy: "all",
    loadBalancer: "auto",
    ...more,
  };
}

type Case = readonly [
  hosts: readonly HostFacts[],
  cluster: ClusterFacts | undefined,
  expected: string | RegExp,
  options?: Partial<SetupOptions>,
];

const [a, b, c, d] = ["a", "b", "c", "d"].map((name) => fresh(name)) as [HostFacts, HostFacts, HostFacts, HostFacts];
const IPVS = { loadBalancer: "ipvs" } as const;
const NGINX = { listeners: { "80/tcp": "nginx" } };
const withoutIpvs = fresh("b", { loadBalancers: ["nftables"] });
const leader = member("a", "a");
const system = (more: Partial<HostFacts["system"]>) => ({ system: { ...a.system, ...more } });

const onIpv6 = (facts: HostFacts, hasWireguard = true): HostFacts => {
  const { addresses, routes } = host(facts.label, [`eth0 2001:db8::${facts.label}/64`]);
  return { ...facts, addresses, routes, hasWireguard };
};
/** A cluster of the one node `a`, whose tunnels use IPv6. */
function clusterOnIpv6(encryption: ClusterFacts["encryption"], hasWireguard = true): ClusterFacts {
  const address = "2001:db8::a";
  return cluster("A", { encryption, address, nodes: [{ ...cluster("A").nodes[0]!, address, hasWireguard }] });
}

/** A cluster whose node `z` is down with a release. @param names as for {@link cluster} */
function withDown(names: string, release: string, more: object = {}): ClusterFacts {
  const nodes = cluster(names).nodes.map((one) =>
    one.id === "z" ? { ...one, isReady: false, release, ...more } : one,
  );
  return cluster(names, { nodes });
}

/** A plan is written as its hosts: capitals end as managers, "+" joins or creates, "^" is promoted, "!" gets tswarm. */
const CASES: Readonly<Record<string, Case>> = {
  "one host": [[a], undefined, "A+!"],
  "two hosts have one manager": [[a, b], undefined, "A+! b+!"],
  "four hosts have three": [[a, b, c, d], undefined, "A+! B+^! C+^! d+!"],
  "fewer managers are asked for": [[a, b, c], undefined, "A+! b+! c+!", { managers: 1 }],
  "more managers than hosts": [
    [a, b],
    undefined,
    /^--managers: the named hosts are enough for only 2/,
    { managers: 3 },
  ],
  "no manager is demoted": [[leader], cluster("ABC"), /does not demote managers/, { managers: 1 }],
  "all is done": [[leader, member("b", "a"), member("c", "a")], cluster("ABC"), "A B C"],
  "killed after the installation": [[fresh("a", { version: VERSION }), b], undefined, "A+ b+!"],
  "killed before the promotions": [[leader, member("b", "a"), member("c", "a")], cluster("ABc"), "A B C^"],
  "a third host makes the worker a manager": [[leader, member("b", "a"), c], cluster("Ab"), "A B^ C+^!"],
  "unless the worker is not named, since two managers are worse than one": [[leader, c], cluster("Ab"), "A c+!"],
  "a worker is named first": [[member("b", "a"), leader, d], cluster("AbCE"), "b A d+!"],
  "an older tswarm is replaced": [[fresh("a", { version: "0.2.0" })], undefined, "A+!"],
  "but never on a node": [[member("a", "a", { version: "0.7.0" })], cluster("A", {}, "0.7.0"), "A"],
  "a newer tswarm": [[fresh("a", { version: "0.10.0" })], undefined, /^a: the host has tswarm 0.10.0, which is newer/],
  "hosts for an older cluster": [
    [leader, b],
    cluster("A", {}, "0.7.0"),
    /^a: this node runs tswarm 0.7.0.*"tsctl upgrade"/,
  ],
  "hosts for a newer cluster": [[leader, b], cluster("A", {}, "0.9.0"), /update tsctl/],
  "a package of the previous release for a newer cluster": [
    [leader, b],
    cluster("A"),
    /^a: .* would get 0.7.0/,
    { version: "0.7.0" },
  ],
  "nor while no node is ready": [
    [leader, b],
    cluster("A", { nodes: [{ ...cluster("A").nodes[0]!, isReady: false }] }),
    /^a: .* would get 0.7.0/,
    { version: "0.7.0" },
  ],
  "the previous release for its own cluster": [[leader, b], cluster("A", {}, "0.7.0"), "A b+!", { version: "0.7.0" }],
  "a package before the previous release": [
    [a],
    undefined,
    /^--package: .* needs 0.7.0 or later/,
    { version: "0.6.0" },
  ],
  "a node before the previous release": [
    [leader],
    cluster("A", {}, "0.6.0"),
    /^a: .* needs 0.7.0 or later.*"tsctl upgrade"/,
  ],
  "an old worker that is down keeps no host out": [[leader, b], withDown("Az", "0.5.0"), "A b+!"],
  "nor does a manager of the previous release": [[leader, b], withDown("AYZ", "0.7.0"), "A b+!"],
  "nor one of Docker": [[leader, b], withDown("AYZ", "28.5.2", { isDocker: true }), "A b+!"],
  "but an older manager does": [
    [leader, b],
    withDown("AYZ", "0.6.0"),
    /^z: this node runs tswarm 0.6.0.*"tsctl upgrade"/,
  ],
  "a manager that is not named first is not taken": [
    [b, leader],
    undefined,
    /^a: this host belongs to a cluster already; .* name one of its managers first/,
  ],
  "a host of another cluster": [
    [leader, member("b", "b")],
    cluster("A"),
    /^b: this host belongs to another cluster than a/,
  ],
  "only a worker": [[member("b", "a"), c], undefined, /^b: .* no running manager of that cluster was named/],
  "a node whose daemon is stopped": [[fresh("a", { hasState: true })], undefined, /systemctl start tswarmd/],
  "a locked manager": [[{ ...leader, node: { ...leader.node!, state: "locked" } }], undefined, /tsctl unlock/],
  "a copy of a node": [[leader, { ...b, node: leader.node }], cluster("A"), /^b: this host has the same node ID as a/],
  "one machine under two names": [
    [a, { ...a, label: "alias" }],
    undefined,
    /^alias: this is the same machine as a; name each host once$/,
  ],
  "equal host names": [[a, fresh("b", { hostname: "a" })], undefined, /^b: a is also called a; .*hostnamectl/],
  "the name of a node that was not named": [
    [leader, fresh("c", { hostname: "b" })],
    cluster("Ab"),
    /the node b is also called b/,
  ],
  "a reinstalled host with the name of a dead manager": [
    [leader, fresh("b")],
    { ...cluster("AB"), nodes: cluster("AB").nodes.map((node) => ({ ...node, isReady: node.id === "a" })) },
    /^b: .* node b that is down; if this host replaces that node, first run "tsctl node demote b" and "tsctl node rm --force b"$/,
  ],
  "a Docker swarm": [
    [fresh("a", { isInDockerSwarm: true, listeners: leader.listeners })],
    undefined,
    /^a: .*"tsctl migrate"[^\n]*$/,
  ],
  "the snap": [[fresh("a", { otherEngine: "snap" })], undefined, /from the snap/],
  "port 80 is taken": [[fresh("a", NGINX)], undefined, /^a: port 80\/tcp is used by nginx/],
  "which does not matter without the proxy": [[fresh("a", NGINX)], undefined, "A+!", { email: undefined }],
  "or beside a proxy for some nodes": [[leader, fresh("b", NGINX)], cluster("A", { proxy: "some" }), "A b+!"],
  Alpine: [[fresh("a", system({ name: "Alpine", glibc: "" }))], undefined, /^a: Alpine does not have glibc 2.34/],
  "Debian 11": [[fresh("a", system({ glibc: "2.31" }))], undefined, /does not have glibc/],
  "32 bits": [[fresh("a", system({ architecture: "armv7l" }))], undefined, /not for armv7l/],
  "no repository has Docker": [
    [fresh("a", system({ format: "rpm", id: "rocky" }))],
    undefined,
    /^a: setup cannot install Docker[^\n]*$/,
  ],
  "a full disk": [[fresh("a", { freeBytes: 1000 })], undefined, /needs 1 GiB/],
  "a wrong clock": [[a, fresh("b", { clockAheadMs: -7_200_000 })], undefined, /^b: .* by 120 minutes/],
  "encryption is not switched off": [
    [leader],
    cluster("A", { encryption: "ipsec" }),
    /^--no-encryption/,
    { mayEncrypt: false },
  ],
  "hosts without IPv4": [[onIpv6(a), onIpv6(b)], undefined, "A+! b+!"],
  "one of them without WireGuard": [[onIpv6(a), onIpv6(b, false)], undefined, /^b: .* no WireGuard.*--no-encryption$/],
  "which is not needed without encryption": [[onIpv6(a, false)], undefined, "A+!", { mayEncrypt: false }],
  "nor where IPsec may work": [[{ ...host("a", ["eth0 5.9.0.1/24"]), hasWireguard: false }], undefined, "A+!"],
  "but in a cluster that uses it": [
    [leader, { ...b, hasWireguard: false }],
    cluster("A", { encryption: "wireguard" }),
    /^b: the host's kernel has no WireGuard, with which the cluster encrypts/,
  ],
  "a further host without IPv4": [[onIpv6(leader), onIpv6(b)], clusterOnIpv6("wireguard"), "A b+!"],
  "IPsec over IPv6": [[onIpv6(leader), onIpv6(b)], clusterOnIpv6("ipsec"), /^a: .* IPsec, which needs IPv4/],
  "a cluster on IPv6 with a node that has no WireGuard": [
    [onIpv6(leader)],
    clusterOnIpv6("pending", false),
    /^a: this node cannot encrypt over IPv6/,
  ],
  "tunnels on IPv6, and a manager on IPv4": [
    [onIpv6(leader), onIpv6(b)],
    { ...clusterOnIpv6("none"), managerAddresses: ["[2001:db8::a]:2377", "10.1.0.9:2377"] },
    /^b: this host has no IPv4 address to connect to the manager at 10.1.0.9:2377/,
  ],
  "a kernel without IPVS": [[a, withoutIpvs], undefined, /^b: .* module ip_vs; .* omit --load-balancer$/, IPVS],
  "which the default does not need": [[a, withoutIpvs], undefined, "A+! b+!"],
  "a kernel without nf_tables": [
    [fresh("a", { loadBalancers: ["ipvs"] })],
    undefined,
    /^a: .* module nf_tables/,
    { loadBalancer: "nftables" },
  ],
  "IPVS where iptables cannot be installed": [
    [fresh("a", { ...system({ format: "tar" }), programs: ALL })],
    undefined,
    /^a: .* needs iptables/,
    IPVS,
  ],
  "the same load balancer again": [[leader, b], cluster("A", IPVS), "A b+!", IPVS],
  "another load balancer": [[leader], cluster("A"), /^--load-balancer: .*"tsctl update --load-balancer ipvs"/, IPVS],
  "back to the default load balancer": [[leader], cluster("A", IPVS), /is set to ipvs/, { loadBalancer: "auto" }],
  "the same command again": [[leader], cluster("A"), "A", { advertise: ["eth0"] }],
  "another address for a node": [[leader], cluster("A"), /cannot change/, { advertise: ["eth1"] }],
};

for (const [title, [hosts, known, expected, options]] of Object.entries(CASES)) {
  test(`setup's plan: ${title}`, (t) => {
    t.is(managerToAsk(hosts)?.label, known && "a");
    const plan = planOf(hosts, known, { ...OPTIONS, ...options });
    const refusals = plan.problems.map(lineOf).join("\n");
    const outline = plan.hosts.map(({ facts, isManager, advertise, isPromoted, installsTswarm }) =>
      [isManager ? facts.label.toUpperCase() : facts.label, advertise && "+", isPromoted && "^", installsTswarm && "!"]
        .filter(Boolean)
        .join(""),
    );
    if (expected instanceof RegExp) t.regex(refusals, expected);
    else t.is(refusals || outline.join(" "), expected);
    t.notRegex(refusals ? problemsText(plan.problems) : planText(plan, OPTIONS, "a"), /.{81}/);
  });
}

test("a host with both families is told to use IPv6 for its tunnels, beside one without IPv4", (t) => {
  const both = host("a", ["eth0 5.9.0.1/24", "eth0 2001:db8::a/64"]);
  const flags = (other: HostFacts) => addressFlags(planOf([both, other], undefined, OPTIONS).hosts[0]!).join(" ");
  t.is(flags(onIpv6(b)), "--advertise-addr 2001:db8::a --data-path-addr 2001:db8::a");
  t.is(flags(host("b", ["eth0 5.9.0.2/24"])), "--advertise-addr eth0");
});

test("setup installs only the programs that are missing", (t) => {
  const plan = planOf([fresh("a", { programs: ["dockerd", "rsync"] })], undefined, OPTIONS);
  t.deepEqual(plan.hosts[0]!.programs, ["haproxy", "restic"]);
});

test("hosts get what IPVS needs, also when they are added without the flag", (t) => {
  const added = planOf([leader, withoutIpvs, c], cluster("A", IPVS), OPTIONS);
  for (const plan of [planOf([a], undefined, { ...OPTIONS, ...IPVS }), added]) {
    t.deepEqual(plan.problems, []);
    t.deepEqual(plan.hosts.at(-1)!.programs, [...ALL, "iptables"]);
    t.regex(planText(plan, OPTIONS, "a"), /^- Use the load balancer ipvs\.$/m);
  }
  t.regex(added.warnings.map(lineOf).join("\n"), /^b: .* ip_vs.* uses the other load balancer$/);
});

test("setup warns of a new host with little memory, or without a memory cgroup", (t) => {
  const warnings = (...hosts: readonly HostFacts[]) =>
    planOf([member("a", "a", { memoryBytes: 1 }), ...hosts], cluster("A"), OPTIONS)
      .warnings.map(lineOf)
      .join("\n");
  t.is(warnings(b, fresh("c", { memoryBytes: 850 << 20 })), "");
  t.regex(
    warnings(fresh("b", { memoryBytes: 460 << 20 })),
    /^b: this host has only 460 ?MiB of memory; .* 1 GB or more$/,
  );
  t.regex(warnings(fresh("b", { hasMemoryCgroup: false })), /^b: .*cgroup_enable=memory .*cmdline\.txt/);
});

test("a system with 32-bit programs is refused, whatever its kernel is", (t) => {
  for (const [machine, bits, architecture] of [
    ["armhf", 32, "armhf"],
    ["aarch64", 32, "armhf"],
    ["x86_64", 32, "i386"],
    ["arm64", 64, undefined],
    ["aarch64", 64, undefined],
  ] as const) {
    const system = readSystem(`system Pi OS\nmachine ${machine}\nbits ${bits}\nglibc 2.36\nsystemd\nformat deb`);
    const problem = systemProblem(fresh("a", { system }));
    t.is(
      problem && problemWords(problem).text,
      architecture &&
        `tswarm has packages for amd64 and arm64, not for ${architecture}; install the 64-bit edition of Pi OS`,
    );
  }
});

test("setup encrypts only a new cluster on public addresses", (t) => {
  const rented = [host("a", ["eth0 5.9.0.1/24"]), host("b", ["eth0 5.9.0.2/24"])];
  t.true(planOf(rented, undefined, OPTIONS).encrypts);
  t.false(planOf(rented, undefined, { ...OPTIONS, mayEncrypt: false }).encrypts);
  t.false(planOf([leader, rented[1]!], cluster("A", { address: "5.9.0.1" }), OPTIONS).encrypts);
  t.false(planOf([a, b], undefined, OPTIONS).encrypts);
});

test("setup extends the context of its cluster, and replaces no other", (t) => {
  const contexts = { current: "", contexts: { web: { socket: "ssh://a", fallbacks: ["ssh://b"] } } };
  const choose = (names: string, asked?: string, isNew = false) =>
    chooseContext(
      contexts,
      [...names].map((name) => ({ host: name })),
      "web.example.com",
      asked,
      isNew,
    );
  t.deepEqual(choose("ad"), { name: "web", kept: [{ host: "b" }] });
  t.deepEqual(choose("abc", undefined, true), { name: "web", kept: [] });
  t.deepEqual(choose("a", undefined, true), { name: "web-2", kept: [] });
  t.deepEqual(choose("x"), { name: "web-2", kept: [] });
  t.deepEqual(choose("a", "shop"), { name: "shop", kept: [] });
  t.throws(() => choose("x", "web"), { message: /points to other hosts/ });
});

test("the plan names the context that stops being the current one", (t) => {
  const text = planText(planOf([a], undefined, OPTIONS), OPTIONS, "shop", "staging");
  t.regex(text, /Save the context shop, and make it the current one in place of staging\./);
});

test("hosts behind 1:1 NAT get their routers' addresses, by name or by that of the login", (t) => {
  const hosts = [fresh("a"), fresh("b", { label: "root@203.0.113.2:22" }), host("c", ["eth0 198.51.100.3/24"])];
  const options = { ...OPTIONS, advertise: ["a=203.0.113.1", "203.0.113.2"] };
  const plan = planOf(hosts, undefined, options);
  t.deepEqual(plan.problems, []);
  t.true(plan.encrypts);
  t.deepEqual(
    plan.hosts.map((one) => addressFlags(one).join(" ")),
    [
      "--advertise-addr 203.0.113.1 --data-path-addr 203.0.113.1",
      "--advertise-addr 203.0.113.2 --data-path-addr 203.0.113.2",
      "--advertise-addr eth0",
    ],
  );
  t.regex(planText(plan, options, "a"), /^a +203.0.113.1 \(NAT\)/m);
});

test("setup refuses what cannot work behind NAT", (t) => {
  const refusals = (hosts: HostFacts[], advertise: string[], known?: ClusterFacts) =>
    planOf(hosts, known, { ...OPTIONS, advertise })
      .problems.map((one) => problemWords(one).text)
      .join("\n");
  const [a, b] = ["a=203.0.113.1", "b=203.0.113.2"] as const;
  const pair = [fresh("a"), fresh("b")];
  t.regex(refusals(pair, ["z=203.0.113.1"]), /z is not among the hosts on the command line; before the =/);
  t.regex(refusals(pair, [a, "a=203.0.113.9"]), /another address already$/);
  t.regex(refusals(pair, [a, "b=203.0.113.1"]), /^a has the same address 203.0.113.1/);
  for (const one of [a, b]) t.regex(refusals(pair, [one]), /HOST=ADDRESS/);
  t.regex(refusals([fresh("a", { hasWireguard: false })], [a]), /the only encryption through NAT/);
  const grown = [member("a", "a"), fresh("b")];
  t.regex(refusals(grown, [b], cluster("A")), /tunnels use the private address 10.1.0.97/);
  const outside = cluster("A", {
    address: "203.0.113.1",
    nodes: [{ ...cluster("A").nodes[0]!, address: "203.0.113.1" }],
  });
  t.regex(refusals(grown, [b], { ...outside, encryption: "ipsec" }), /IPsec, which does not pass/);
  t.is(refusals(grown, [a, b], outside), "");
});

test("--gateway-subnet is for new hosts, and the plan says that nodes keep theirs", (t) => {
  const options = { ...OPTIONS, gatewaySubnet: "10.9.0.0/20" };
  const plan = planOf([member("a", "a"), fresh("b")], cluster("A"), options);
  t.deepEqual(
    plan.hosts.map(({ gatewaySubnet }) => gatewaySubnet),
    [undefined, "10.9.0.0/20"],
  );
  t.regex(
    planText(plan, options, "a"),
    /Give tswarm0 on \S*b the subnet 10.9.0.0\/20.*a: this host is a node already, so setup does not change its gateway subnet/s,
  );
});

test("an example address is refused, unless the cluster has it already or uses another CA", (t) => {
  const options = { ...OPTIONS, email: "me@example.com" };
  t.regex(problemsText(planOf([fresh("a")], undefined, options).problems), /--email.*Let's Encrypt refuses/s);
  for (const contact of [
    { email: options.email, acmeDirectory: "" },
    { email: "", acmeDirectory: "https://ca.test/" },
  ])
    t.deepEqual(planOf([member("a", "a")], cluster("A", { proxy: "all", contact }), options).problems, []);
});

test("where ufw restricts forwarding, the plan opens no published port and names the rule", (t) => {
  const textFor = (forwardRestriction?: string) => {
    const plan = planOf([fresh("a", { firewall: "ufw", forwardRestriction })], undefined, OPTIONS);
    return planText(plan, OPTIONS, "c").replaceAll(/\s+/g, " ");
  };
  t.regex(textFor(), /everybody to published ports/);
  t.notRegex(textFor("-A DOCKER-USER -j DROP"), /everybody to published ports/);
  t.regex(
    textFor("-A DOCKER-USER -j DROP"),
    /a: the host's firewall restricts forwarding \(-A DOCKER-USER -j DROP\) .*from CLIENT/,
  );
});
