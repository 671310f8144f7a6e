/** Ports on one address in a whole cluster, through tsctl, a Compose file and docker. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { ask } from "../agent/mesh/ask.js";
import { SOURCE } from "../agent/mesh/web-mesh.js";
import { running } from "../cluster/with-cluster.js";
import { release, useRegistryCluster } from "./registry-bed.js";

const bed = useRegistryCluster(test, "pa", { hosts: ["host1", "host2"], clients: ["client"], isClientInLan: true });
const SERVER = ["--", process.execPath, join(SOURCE, "echo-server.mjs"), "db", "80"];
const QUICK = ["--quiet", "--update-monitor", "100ms"];

function tsctl(...args: readonly string[]): string {
  return bed().cluster.control(args);
}

/** The host that calls, and the address: its own name stands for a host's IPv4 address. */
type Way = readonly [from: string, to: string];

async function answers([from, to]: Way, port: number, protocol: string): Promise<boolean> {
  const { cluster } = bed();
  const address = to.startsWith("host") ? cluster.host(to).address : to;
  const [answer] = await ask(cluster.host(from).namespace, protocol, address, port, 1, { patienceMs: 2000 });
  return !answer!.startsWith("error") && answer !== "";
}

/** Waits until the port answers on the open ways. @returns the closed ways on which it answers too */
async function leaks(port: number, open: readonly Way[], closed: readonly Way[], protocols = ["tcp"]) {
  const found: string[] = [];
  for (const protocol of protocols) {
    for (const way of open) await bed().cluster.until(`${way} ${port}/${protocol}`, () => answers(way, port, protocol));
    for (const way of closed) if (await answers(way, port, protocol)) found.push(`${way} ${protocol}`);
  }
  return found;
}

const FROM_OUTSIDE: readonly Way[] = [
  ["client", "host1"],
  ["client", "host2"],
];

test.serial(
  "tsctl publishes on the loopback addresses of every node, also after a restart without a manager",
  async (t) => {
    const { cluster } = bed();
    const ports = ["127.0.0.1:5432:80", "[::1]:5432:80"].flatMap((port) => ["-p", port, "-p", `${port}/udp`]);
    tsctl("service", "create", ...QUICK, "--name", "db", ...ports, ...SERVER);
    const local = ["host1", "host2"].flatMap((host): Way[] => [
      [host, "127.0.0.1"],
      [host, "::1"],
    ]);
    t.deepEqual(await leaks(5432, local, [...FROM_OUTSIDE, ["host1", "host1"]], ["tcp", "udp"]), []);
    t.regex(tsctl("service", "ls"), /127\.0\.0\.1:5432->80\/tcp, \[::1\]:5432->80\/tcp/);
    t.regex(tsctl("net", "inspect", "db"), /127\.0\.0\.1,\[::1\]:5432\/tcp/);
    t.regex(tsctl("net", "check"), /probes succeeded/);

    await cluster.stopDaemon("host2", "SIGKILL");
    cluster.pauseManager("host1");
    await cluster.startDaemon("host2");
    t.deepEqual(await leaks(5432, [["host2", "::1"]], FROM_OUTSIDE), []);
    cluster.continueManager("host1");
    await cluster.untilReady();
    tsctl("service", "rm", "db");
  },
);

test.serial("a port in host mode opens on an interface that appears later, and is widened and narrowed", async (t) => {
  const { cluster } = bed();
  const port = "published=6000,target=80,mode=host";
  const ports = ["-p", `${port},host_ip=vpn0`, "-p", `${port},host_ip=vpn0,protocol=udp`];
  const flags = ["--name", "admin", "--constraint", "node.hostname==host1", ...ports];
  const created = cluster.outcome(["service", "create", ...QUICK, ...flags, ...SERVER]);
  t.regex(created.stderr, /no node has the interface vpn0/);
  t.regex(tsctl("service", "ps", "admin"), /vpn0:6000->80\/tcp/);
  t.regex(cluster.outcome(["net", "check"]).stderr, /admin is not published on node host1: no address matches vpn0/);

  const shell = (host: string, ...lines: readonly string[]) => cluster.run(host, ["sh", "-ec", lines.join("\n")]);
  shell("host1", `ip link add vpn0 type veth peer name vpn0 netns ${cluster.host("client").namespace}`);
  for (const [host, end] of [
    ["host1", 1],
    ["client", 2],
  ] as const) {
    shell(
      host,
      `ip address add 10.77.0.${end}/24 dev vpn0`,
      `ip address add fd77::${end}/64 dev vpn0 nodad`,
      `ip address add fd99::${end}/64 dev eth0 nodad`,
      "ip link set vpn0 up",
    );
  }
  const vpn: readonly Way[] = [
    ["client", "10.77.0.1"],
    ["client", "fd77::1"],
  ];
  const others: readonly Way[] = [
    ["client", "host1"],
    ["client", "fd99::1"],
    ["host1", "127.0.0.1"],
    ["host1", "::1"],
  ];
  t.deepEqual(await leaks(6000, vpn, others, ["tcp", "udp"]), []);
  shell("client", "ip route add fd77::1 via fd99::1", `ip route add 10.77.0.1 via ${cluster.host("host1").address}`);
  t.deepEqual(await leaks(6000, [], vpn), [], "the interface's addresses by way of another");
  await cluster.until("the node reports it", () => !cluster.outcome(["service", "ls"]).stderr.includes("no node has"));

  tsctl("service", "update", "--quiet", "--publish-add", `${port},host_ip=0.0.0.0`, "admin");
  t.deepEqual(await leaks(6000, others, []), []);
  const [wide] = running(cluster, "admin");
  tsctl("service", "update", "--quiet", "--publish-add", `${port},host_ip=fd99::/64`, "admin");
  t.not(running(cluster, "admin")[0]?.id, wide?.id);
  t.deepEqual(
    await leaks(
      6000,
      [["client", "fd99::1"]],
      [
        ["client", "host1"],
        ["host1", "127.0.0.1"],
      ],
    ),
    [],
  );
  t.regex(tsctl("service", "history", "admin"), /tswarm\.publish-on/);
  tsctl("service", "rm", "admin");
});

test.serial("a Compose file names the address for tsctl, and the label for docker", async (t) => {
  const { cluster, registry } = bed();
  await registry.push("web:v1", release("v1"));
  const file = join(cluster.directory, "compose.yaml");
  const write = (service: object) => {
    const web = { image: registry.image("web:v1"), ...service };
    writeFileSync(file, JSON.stringify({ version: "3.8", services: { web } }));
  };
  const docker = (...words: readonly string[]) =>
    spawnSync("docker", words, { env: bed().dockerEnvironment(), encoding: "utf8", timeout: 120_000 });

  write({ ports: [`${cluster.host("host2").address}:8080:80`] });
  tsctl("stack", "deploy", "--compose-file", file, "shop");
  t.deepEqual(
    await leaks(
      8080,
      [["client", "host2"]],
      [
        ["client", "host1"],
        ["host2", "127.0.0.1"],
      ],
    ),
    [],
  );

  write({ ports: ["8080:80"], deploy: { labels: { "tswarm.publish-on": "127.0.0.1:8080" } } });
  const { stdout } = cluster.outcome(["stack", "diff", "--compose-file", file, "shop"]);
  t.regex(stdout, /its tasks are replaced[\s\S]*tswarm\.publish-on/);
  const deployed = docker("stack", "deploy", "--compose-file", file, "shop");
  t.is(deployed.status, 0, deployed.stderr);
  t.deepEqual(
    await leaks(
      8080,
      [
        ["host1", "127.0.0.1"],
        ["host2", "127.0.0.1"],
      ],
      FROM_OUTSIDE,
    ),
    [],
  );

  const move = ["service", "update", "--detach", "--publish-rm", "80", "--publish-add", "8081:80", "shop_web"];
  t.regex(docker(...move).stderr, /"127\.0\.0\.1:8080" names a port that the service does not publish/);
});
