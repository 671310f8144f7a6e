import test from "ava";
import { NodeRole } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { NodeInfoResponse } from "../../src/api/generated/tswarm/v1/node.js";
import { checkConntrack, checkHost } from "../../src/cli/doctor/doctor.js";
import { renderReport } from "../../src/cli/doctor/report.js";
import { assessHost, type Check, obstacles } from "../../src/host/assessment.js";
import { about, wordsOf } from "../../src/model/findings/finding.js";
import { Peer } from "./peer.js";
import { start, tsctl } from "./run.js";

const check = (name: string, need: Check["need"], state: Check["state"] = "yes"): Check => ({
  name,
  need,
  state,
  describe: "",
  minimumKernel: "",
  reason: `${name} refused`,
  remedy: `get ${name}`,
});
const whole = [
  check("netns", "all nodes"),
  check("vxlan", "all nodes"),
  check("nf_tables", "load balancer"),
  check("ipvs", "load balancer", "no"),
  check("filter nftables", "packet filter"),
  check("nsenter", "process tasks"),
  check("esp", "optional", "no"),
];
const without = (name: string, state: Check["state"] = "no") =>
  whole.map((one) => (one.name === name ? { ...one, state } : one));

const rows: readonly (readonly [string, readonly Check[], boolean, RegExp])[] = [
  ["all", whole, true, /^this host can be a node: load balancer nf_tables, packet filter nftables$/],
  ["no VXLAN", without("vxlan"), false, /^this host cannot be a node: vxlan: vxlan refused$/],
  ["no namespace", without("netns"), false, /cannot be a node: netns: netns refused$/],
  ["no load balancer", without("nf_tables"), false, /neither IPVS nor nf_tables/],
  ["no packet filter", without("filter nftables"), false, /it has no usable packet filter/],
  [
    "no cgroup memory",
    [...whole, check("cgroup memory", "limits", "no")],
    true,
    /; without cgroup memory, containers run without that limit, and process tasks that have it are rejected$/,
  ],
  [
    "no cgroup cpu",
    [...whole, check("cgroup cpu", "limits", "no")],
    true,
    /; without cgroup cpu, it rejects tasks that have that limit$/,
  ],
  [
    "settings that cannot be written",
    [...whole, check("settings", "all nodes", "no")],
    false,
    /cannot be a node: settings: settings refused$/,
  ],
  ["no nsenter", without("nsenter"), true, /cannot run process tasks without nsenter$/],
];

for (const [title, checks, usable, text] of rows) {
  test(`verdict: ${title}`, (t) => {
    const verdict = assessHost(checks);
    t.is(verdict.usable, usable);
    t.regex(verdict.text, text);
  });
}

test("a missing feature blocks a host only when it has no alternative", (t) => {
  const names = (checks: readonly Check[]) => obstacles(checks).map(({ name }) => name);
  t.deepEqual(names(whole), []);
  t.deepEqual(names(without("nf_tables")), ["nf_tables", "ipvs"]);
  t.deepEqual(names(without("nsenter")), ["nsenter"]);
});

test("the report begins with the worst problem, and a wrapped command can be pasted", (t) => {
  const command = "firewall-cmd --permanent --zone=trusted --add-interface=tswarm0 && firewall-cmd --reload";
  const findings = [
    about("tunnels").ok("open", "open"),
    about("to tasks").warning("blocked", "blocked\x1b", { command }),
  ];
  t.is(
    renderReport({ checks: without("vxlan"), groups: [{ title: "FIREWALL", findings }] }, 80, false),
    String.raw`FAIL  vxlan: vxlan refused
      This is needed for all nodes.
      Fix: get vxlan
WARN  to tasks: blocked\x1b
      Fix: firewall-cmd --permanent --zone=trusted --add-interface=tswarm0 && \
           firewall-cmd --reload

this host cannot be a node: vxlan: vxlan refused
1 failure, 1 warning (--verbose lists all checks)
`,
  );
});

const asRoot = process.getuid?.() === 0 ? test : test.skip;

asRoot("doctor probes the kernel, and tells that no daemon answers", async (t) => {
  const { status, stdout, stderr } = await tsctl(undefined, "doctor", "-s", "/nonexistent/sock", "--format", "json");
  t.is(stderr, "");
  const { checks, firewall, daemon, usable } = JSON.parse(stdout) as {
    checks: Check[];
    firewall: { name: string; state: string }[];
    daemon: { error: string };
    usable: boolean;
  };
  t.is(status, usable ? 0 : 1);
  t.deepEqual(
    firewall.map(({ name }) => name),
    ["to tasks", "from tasks", "tunnels", "forwarding"],
  );
  t.regex(daemon.error, /^Cannot connect to the tswarm daemon at \/nonexistent\/sock\./);
  const names = checks.map(({ name }) => name);
  for (const name of ["netns", "vxlan", "bridge", "veth", "ipvs", "esp", "filter nftables", "nsenter"]) {
    t.true(names.includes(name), name);
  }
  t.is(checks.find(({ name }) => name === "netns")?.state, "yes");
  for (const { name, state, reason } of checks) {
    t.not(state, "unknown", name);
    t.true(reason !== "", name);
  }
});

asRoot("without root nothing can be probed, and doctor says so", async (t) => {
  const nobody = 65_534;
  const { status, stdout } = await start(["doctor", "--format", "json"], {}, { uid: nobody }).outcome;
  t.is(status, 1);
  const { checks, firewall, verdict } = JSON.parse(stdout) as {
    checks: Check[];
    firewall: { state: string }[];
    verdict: string;
  };
  t.deepEqual(
    firewall.map(({ state }) => state),
    ["unknown"],
  );
  t.regex(verdict, /cannot be a node: netns: .*EPERM/);
  t.is(checks.find(({ name }) => name === "vxlan")?.state, "unknown");
});

asRoot("doctor finds the daemon, and lists all checks only with --verbose", async (t) => {
  const peer = await Peer.start();
  try {
    const brief = await tsctl(peer, "doctor");
    t.regex(brief.stdout, /\(--verbose lists all checks\)\n$/);
    const { stdout, status } = await tsctl(peer, "doctor", "--verbose");
    t.is(status, brief.status);
    t.true(stdout.includes(`${peer.socket}\n`));
    t.regex(stdout, /^netns +yes +/m);
    t.notRegex(brief.stdout, /^netns/m);
    t.notRegex(stdout + brief.stdout, /^.{81}/m);
  } finally {
    peer.stop();
  }
});

test("a nearly full conntrack table is reported, with the command that enlarges it", (t) => {
  t.like([{ used: 100, limit: 1000 }, undefined].map(checkConntrack), [{ level: "ok" }, { level: "ok" }]);
  const full = checkConntrack({ used: 950, limit: 1000 });
  t.deepEqual([full.level, wordsOf(full).advice], ["warning", "sysctl -w net.netfilter.nf_conntrack_max=2000"]);
});

test("a manager that cannot be asked is a warning, and not taken for a worker", (t) => {
  const host = { kernel: "6.1", node: "v24", user: 0, connections: undefined };
  const warned = (role: NodeRole, controlAvailable: boolean) =>
    checkHost(host, undefined, NodeInfoResponse.fromPartial({ role, controlAvailable }))
      .filter(({ level }) => level === "warning")
      .map(({ subject }) => subject);
  t.deepEqual(warned(NodeRole.MANAGER, false), ["manager"]);
  t.deepEqual(warned(NodeRole.MANAGER, true), []);
  t.deepEqual(warned(NodeRole.WORKER, false), []);
});
