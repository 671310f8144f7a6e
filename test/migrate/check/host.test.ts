/** Tests what is said about a host, and about the return to Docker. */
import test from "ava";
import { runtimePath } from "../../../src/agent/engine/oci-runtime.js";
import { Network, Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeInfoResponse } from "../../../src/api/generated/tswarm/v1/node.js";
import { ProcessSpec } from "../../../src/api/generated/tswarm/v1/process.js";
import type { Check } from "../../../src/host/assessment.js";
import { newerEngines } from "../../../src/migrate/check/assess.js";
import { returnFindings } from "../../../src/migrate/check/back.js";
import { type HostFacts, hostFindings } from "../../../src/migrate/check/host.js";
import type { Side, Survey } from "../../../src/migrate/survey.js";
import { DRAIN_TIMEOUT_LABEL } from "../../../src/model/network/service-traffic.js";
import { processRuntime } from "../../../src/model/workload.js";
import { DOCKER_HOSTS, lines, survey, TSWARM_HOSTS, volume, type Workload } from "../surveys.js";

const DAEMON = NodeInfoResponse.fromPartial({ hostname: "a", stateDir: "/var/lib/swarmd" });
const RUNTIMES = { tswarm: { path: runtimePath(DAEMON.stateDir) } };
const daemon = (more: Partial<NodeInfoResponse>) => ({ daemon: { ...DAEMON, ...more } });
const engine = (more: object) => ({
  engineInfo: { Name: "a", Runtimes: RUNTIMES, ...more } as unknown as HostFacts["engineInfo"],
});
const lacking = (name: string, need: Check["need"]) => ({
  checks: [{ name, need, state: "no", reason: "missing", remedy: `modprobe ${name}` } as Check],
});
const networks = (options: Record<string, string>) => ({
  networks: [Network.fromPartial({ id: "safe", spec: { annotations: { name: "safe" }, driverConfig: { options } } })],
});
const ENCRYPTED = survey([], DOCKER_HOSTS, networks({ encrypted: "" }));
const behindNat = (dataPathAddr = "") => ({
  foreignTunnel: { address: dataPathAddr || "203.0.113.1", advertiseAddr: "203.0.113.1:2377", dataPathAddr },
});
const withNftables = (ServerVersion: string) => engine({ ServerVersion, FirewallBackend: { Driver: "nftables" } });
const NFTABLES = withNftables("29.9.3");

const HOSTS: readonly (readonly [string, Side, Partial<HostFacts>, RegExp, Survey?])[] = [
  ["nothing wrong", "tswarm", {}, /^$/],
  ["no tswarmd", "tswarm", { daemon: undefined }, /^refusal host a: tswarmd is not running/],
  ["tswarmd in another cluster", "tswarm", daemon({ nodeId: "x" }), /^refusal .*"tsctl leave"/],
  ["no runtime", "tswarm", engine({ Runtimes: {} }), /^refusal .*is not registered.*engine-setup/],
  ["the runtime of another tswarmd", "tswarm", daemon({ stateDir: "/srv" }), /^refusal .*--state-dir \/srv/],
  ["the snap", "tswarm", engine({ OperatingSystem: "Ubuntu Core 24", Runtimes: {} }), /^refusal .*the snap.*deletes$/],
  [
    "rootless Docker and no tswarmd",
    "tswarm",
    { ...engine({ SecurityOptions: ["name=rootless"] }), daemon: undefined },
    /^refusal .*rootless Docker.*$/,
  ],
  ["a shim as the default runtime", "tswarm", engine({ DefaultRuntime: "io.containerd.kata.v2" }), /^refusal .*shim/],
  ["no VXLAN", "tswarm", lacking("vxlan", "all nodes"), /^refusal .*: modprobe vxlan$/],
  ["no program for processes", "tswarm", lacking("setpriv", "process tasks"), /^$/],
  ["no ESP, and no use for it", "tswarm", lacking("esp", "encrypted networks"), /^$/],
  ["no ESP, and an encrypted network", "tswarm", lacking("esp", "encrypted networks"), /^refusal .*safe/, ENCRYPTED],
  ["NAT", "tswarm", behindNat(), /^$/],
  [
    "NAT, and an encrypted network",
    "tswarm",
    behindNat(),
    /^refusal .*IPsec do not work through NAT; create safe/,
    ENCRYPTED,
  ],
  ["a data path that tswarmd would refuse", "tswarm", behindNat("10.9.9.9"), /^refusal .*--data-path-addr$/],
  ["another name", "tswarm", daemon({ hostname: "z" }), /^warning .*from a to z$/],
  [
    "another name, and a constraint on the old one",
    "tswarm",
    daemon({ hostname: "z" }),
    /^refusal .*db would no longer match.*--hostname a$/,
    survey([{ constraints: ["node.hostname == a"] }]),
  ],
  ["live-restore", "docker", engine({ LiveRestoreEnabled: true }), /^refusal .*live-restore/],
  ["the nftables backend", "docker", NFTABLES, /^refusal .*nftables/],
  ["the nftables backend, allowed for swarms", "docker", { ...NFTABLES, hasSwarmNftables: true }, /^$/],
  ["the nftables backend of 29.10", "docker", withNftables("29.10.0"), /^$/],
  ["the nftables backend of 30", "docker", withNftables("30.0.1"), /^$/],
  ["no gossip", "tswarm", daemon({ noGossip: true }), /^refusal .*--no-gossip/],
  ["no host access", "docker", daemon({ noHostAccess: true }), /^refusal .*--no-host-access/],
];

for (const [title, goal, more, expected, cluster = survey([])] of HOSTS) {
  test(`a host that goes to ${goal} with ${title}`, (t) => {
    const facts = { ...engine({}), daemon: DAEMON, checks: [], hasSwarmNftables: false, ...more };
    t.regex(lines(hostFindings(facts, goal, { survey: cluster, node: cluster.nodes[0]! })), expected);
  });
}

for (const [engineVersion, isNewer] of [
  ["20.10.24+dfsg1", false],
  ["29.8.2", false],
  ["29.10.2", false],
  ["29.11.0-rc.1", true],
  ["30.0.0", true],
] as const) {
  test(`the engine ${engineVersion} ${isNewer ? "gets a" : "gets no"} warning`, (t) => {
    const nodes = [Node.fromPartial({ id: "a", description: { hostname: "a", engine: { engineVersion } } })];
    t.regex(lines(newerEngines({ ...survey([]), nodes })), isNewer ? /^warning host a: .*than Docker 29\.10,/ : /^$/);
  });
}

const PROCESS = { task: { runtime: processRuntime(ProcessSpec.fromPartial({ command: ["true"] })) } };

/** The title, the cluster, and the levels of the findings when the manager b and when the worker c returns. */
const RETURNS: readonly (readonly [string, Workload, string, string, Partial<Survey>?])[] = [
  ["a pinned volume", { on: ["c"], mounts: [volume("data")] }, "", ""],
  ["a process on the worker", { ...PROCESS, on: ["c"] }, "refusal", "refusal"],
  ["a process elsewhere", { ...PROCESS, on: ["a"] }, "refusal", ""],
  ["at most one task", { on: ["c"], labels: { "tswarm.at-most-one": "true" } }, "refusal", ""],
  ["a drain timeout", { on: ["c"], labels: { [DRAIN_TIMEOUT_LABEL]: "1m" } }, "warning", "warning"],
  ["an unused WireGuard network", {}, "refusal", "", networks({ encryption: "wireguard" })],
];

for (const [title, workload, ofManager, ofWorker, more] of RETURNS) {
  test(`a return to Docker with ${title}`, (t) => {
    const cluster = survey([workload], TSWARM_HOSTS, more);
    const levels = cluster.nodes.slice(1).map((node) =>
      returnFindings(cluster, node)
        .map(({ level }) => level)
        .join(),
    );
    t.deepEqual(levels, [ofManager, ofWorker]);
  });
}

for (const [published, expected] of [
  [[0, 8080], /^warning service .*reorder the ports/],
  [[8080, 0], /^$/],
  [[0, 0], /^$/],
  [[8080, 8081], /^$/],
] as const) {
  test(`a manager's return to Docker with the published ports ${published.join(", ")}`, (t) => {
    const ports = published.map((publishedPort, at) => ({ publishedPort, targetPort: 80 + at }));
    const cluster = survey([{ spec: { endpoint: { ports } } }], TSWARM_HOSTS);
    t.regex(lines(returnFindings(cluster, cluster.nodes[0])), expected);
  });
}
