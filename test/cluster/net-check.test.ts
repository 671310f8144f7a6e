/** Tests `tsctl net check` on real hosts: it finds nothing on a working network, and otherwise the hop where packets are blocked. */
import { join } from "node:path";
import test from "ava";
import * as ct from "../../native-bindings/conntrack/constants.js";
import { openNamespace } from "../../netns/index.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import type { FindingJson } from "../../src/cli/doctor/json.js";
import { BUILD } from "../../src/host/installation.js";
import { track } from "../agent/probe/probing.js";
import { checkDownNode, checkEvidence } from "./net-check-evidence.js";
import { checkConnections } from "./net-check-path.js";
import { running, tasks, webServer, withCluster } from "./with-cluster.js";

const SETTING = { hosts: ["host1", "host2", "host3"] };

interface Attached {
  readonly networks: readonly { readonly addresses: readonly string[] }[];
}

interface Findings {
  readonly findings: readonly {
    readonly from: string;
    readonly to: string;
    readonly what: string;
    readonly found: string;
    readonly remedy: string;
  }[];
}

/** Runs `tsctl net check` asynchronously, so that the other test continues while it waits for lost packets. */
async function check(cluster: Cluster, ...flags: readonly string[]) {
  const { status, stdout, stderr } = await cluster.outcomeMeanwhile(["net", "check", ...flags]);
  return { status, text: stdout + stderr };
}

/** Returns the findings about one subject as "FROM to TO: FOUND", in order. */
async function found(cluster: Cluster, what: string): Promise<readonly string[]> {
  const { findings } = JSON.parse((await check(cluster, "--format", "json")).text) as Findings;
  return findings
    .filter((one) => one.what === what)
    .map(({ from, to, found: text }) => `${from} to ${to}: ${text}`)
    .sort();
}

const PORT = "port 8080/tcp of web";

test("net check passes on a healthy cluster, then detects a firewall that blocks tasks, tunnels and large packets", async (t) => {
  await withCluster(t, "nc", { ...SETTING, clients: ["client"], isClientInLan: true }, async (cluster) => {
    cluster.control(["network", "create", "shop"]);
    cluster.control([
      ...["service", "create", "--name", "web", "--mode", "global", "--network", "shop", "--publish", "8080:80"],
      ...webServer(),
    ]);
    t.deepEqual(await check(cluster), { status: 0, text: "all 49 probes succeeded\n" });

    await checkConnections(t, cluster);
    await checkEvidence(t, cluster);

    // Reset the conntrack settings of the ingress sandbox to the kernel's defaults.
    const ingress = `tsw-${cluster.nodeId("host2").slice(0, 8)}-sbx-ingress`;
    const settings = ["tcp_be_liberal=0", "tcp_timeout_close_wait=60"].map(
      (one) => `net.netfilter.nf_conntrack_${one}`,
    );
    const again = `while :; do ip netns exec ${ingress} sysctl -qw ${settings.join(" ")}; sleep 0.1; done`;
    const defaults = cluster.spawn("host2", ["sh", "-c", again]);
    // The agent keeps restoring the settings, so a single check may find them correct.
    let reset: readonly string[] = [];
    await cluster.until("a late segment ends connections", async () => {
      reset = await found(cluster, PORT);
      return reset.length > 0;
    });
    t.deepEqual(
      reset.map((text) => text.replace(/: sysctl .*/, "")),
      ["beside host2 to host2: a late TCP segment resets connections"],
    );
    let halfClosed = "";
    await cluster.until("half-closed connections are forgotten early", async () => {
      halfClosed = (await found(cluster, "half-closed connections on network ingress")).join("\n");
      return halfClosed !== "";
    });
    // The kernel tells what is left of the minute, and a probe may take ten seconds.
    t.regex(halfClosed, /^host2 to : expire after (5\d seconds|about a minute), so slower responses are lost/);
    defaults.kill();

    // Adds a firewall rule on the second host, as an administrator would.
    const shut = (chain: string, rule: string) => {
      const table = "add table ip user; delete table ip user; add table ip user";
      const base = `add chain ip user ${chain} { type filter hook ${chain} priority 0; }`;
      cluster.run("host2", ["nft", `${table}; ${base}; add rule ip user ${chain} ${rule}`]);
    };
    shut("forward", "oifname tswarm0 drop");
    t.deepEqual(await found(cluster, PORT), [
      "beside host2 to host2: blocked by nft ip user: rule 1 of chain forward",
      "host1 to host2: blocked by nft ip user: rule 1 of chain forward",
      "host3 to host2: blocked by nft ip user: rule 1 of chain forward",
    ]);

    const restriction = "ip saddr != 198.51.100.0/24 drop";
    shut("forward", `iifname eth0 ${restriction}`);
    t.deepEqual(
      await found(cluster, PORT),
      ["host1", "host3"].map((from) => `${from} to host2: blocked by nft ip user: iifname "eth0" ${restriction}`),
    );

    shut("input", "udp dport 4789 drop");
    const reached = ["host1 to host2", "host2 to host1", "host2 to host3", "host3 to host2"];
    for (const network of ["network ingress", "network shop"]) {
      t.deepEqual(
        await found(cluster, network),
        reached.map((way) => `${way}: blocked by nft ip user: rule 1 of chain input`),
      );
    }
    const others = `"{ ${cluster.host("host1").address}, ${cluster.host("host3").address} }"`;
    const { text } = await check(cluster);
    t.log(text);
    t.regex(
      text,
      /^FROM .*\nhost1, host3 +host2 +network \w+ +blocked by nft ip user: rule 1 of chain input\n\nThe same cause affects \d+ more/,
    );
    t.notRegex(text, /ethtool/);
    t.true(
      text.includes(
        `\nWhat to do:\n  on host2: nft insert rule ip user input ip saddr ${others} udp dport 4789 accept\n\n`,
      ),
      text,
    );

    shut("input", "udp dport 4789 udp length > 1200 drop");
    t.deepEqual(
      await found(cluster, "network ingress"),
      reached.map((way) => `${way}: packets of 1450 bytes are lost, but small ones pass`),
    );

    cluster.run("host2", ["nft", "delete table ip user"]);
    await checkDownNode(t, cluster);
  });
});

/** Creates a conntrack entry in a host's ingress sandbox that keeps sending a client's datagrams to `backend`. */
function leadDatagrams(cluster: Cluster, host: string, port: number, backend: string): void {
  using sandbox = openNamespace(`tsw-${cluster.nodeId(host).slice(0, 8)}-sbx-ingress`);
  const client = "192.0.2.1";
  const asked = "192.0.2.2";
  const sourcePort = 4000;
  const protocol = ct.IPPROTO_UDP;
  const destinationPort = port;
  track(
    sandbox,
    { source: client, destination: asked, protocol, sourcePort, destinationPort },
    { source: backend, destination: client, protocol, sourcePort: port, destinationPort: sourcePort },
  );
}

test("net check detects colliding connections from one source port, and UDP flows to a stopping task", async (t) => {
  const setting = { ...SETTING, daemonArguments: ["--packet-filter", "iptables-nft"] };
  await withCluster(t, "np", setting, async (cluster) => {
    cluster.control(["service", "create", "--name", "web", "--publish", "8080:80", ...webServer()]);
    await cluster.until("it runs", () => running(cluster, "web").length === 1);
    // Which path is affected depends on where the task runs.
    t.regex(
      (await found(cluster, `${PORT}, from two nodes with the same source port`)).join("\n"),
      /^host\d to host\d: no answer on one of two connections$/,
    );

    // A client keeps sending to a task that is slow to stop.
    const slow = ["sh", "-c", "trap : TERM; while :; do sleep 1; done"];
    const flags = ["--replicas", "2", "--stop-grace-period", "1m", "--publish", "9000:9000/udp"];
    cluster.control(["service", "create", "--name", "statistics", ...flags, "--", ...slow]);
    cluster.control(["service", "scale", "--detach", "statistics=1"]);
    const stopping = () => tasks(cluster, "statistics").find(({ desiredState }) => desiredState !== "running");
    await cluster.until("one is to stop", () => stopping()?.currentState === "running");
    const [task] = JSON.parse(cluster.control(["task", "inspect", stopping()!.id, "--format", "json"])) as Attached[];
    const address = task!.networks[0]!.addresses[0]!.split("/")[0]!;
    const subject = "datagrams for port 9000/udp of statistics";
    t.deepEqual(await found(cluster, subject), []);
    leadDatagrams(cluster, "host3", 9000, address);
    t.deepEqual(await found(cluster, subject), [`host3 to : still forwarded to ${address}, which is stopping`]);
  });
});

interface Warnings {
  readonly warnings: readonly { readonly node: string; readonly what: string; readonly remedy: string }[];
}

test("a closed gossip port is a warning of net check and doctor, and their command opens it", async (t) => {
  await withCluster(t, "ng", SETTING, async (cluster) => {
    const warnings = async () => {
      const { status, text } = await check(cluster, "--format", "json");
      t.is(status, 0, text);
      return (JSON.parse(text) as Warnings).warnings;
    };
    const doctor = () => {
      const tsctl = [process.execPath, join(BUILD, "src/cli/main.js"), "-s", cluster.socketOf("host2")];
      const report = cluster.run("host2", [...tsctl, "doctor", "--format", "json"]);
      const { gossip, security } = JSON.parse(report) as Record<"gossip" | "security", readonly FindingJson[]>;
      const findings = [...gossip, ...security.filter(({ name }) => name === "listen addresses")];
      return findings.filter(({ state }) => state === "warn").map(({ name }) => name);
    };
    await cluster.until("all nodes know each other", () => {
      return cluster.control(["net", "members"]).match(/2\/2 alive +2\/2 reachable/g)?.length === 3;
    });
    t.deepEqual([await warnings(), doctor()], [[], []]);
    t.notRegex(cluster.control(["node", "inspect", "host2", "--format", "json"]), /(tcp|udp)\/7946/);

    // Like most firewalls, this one lets in the answers to its host's own gossip.
    const rules = ["ct state established accept", "tcp dport 7946 drop", "udp dport 7946 drop"];
    const chain = `chain input { type filter hook input priority 0; ${rules.join("; ")}; }`;
    cluster.run("host2", ["nft", `table ip user { ${chain}; }`]);
    t.deepEqual(doctor(), ["gossip 7946/tcp", "gossip 7946/udp"]);
    const ports = ["7946/tcp", "7946/udp"];
    for (let open = 0; open < ports.length; open++) {
      const closed = await warnings();
      t.deepEqual(
        closed.map(({ node, what }) => `${node} ${what}`),
        ports.slice(open).map((port) => `host2 ${port}`),
      );
      t.true(closed[0]!.remedy.includes(cluster.host("host1").address), closed[0]!.remedy);
      cluster.run("host2", ["sh", "-c", closed[0]!.remedy]);
    }
    t.deepEqual(await warnings(), []);
  });
});
