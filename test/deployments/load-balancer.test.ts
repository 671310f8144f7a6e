/** The cluster's choice of a load balancer and the algorithms of services, on whole clusters. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { sandboxOfTask } from "../../scripts/demo/task-process.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { BUILD } from "../../src/host/installation.js";
import { answersAt, answersTo, running } from "../cluster/with-cluster.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { missingProbe } from "../kernel/probes.js";
import { inTaskOf, virtualIp } from "./request-load.js";

const BUSYBOX = join(BUILD, "busybox/bin/busybox");
const SETTING = { hosts: ["host1", "host2"], clients: ["client"], timeoutMs: 240_000 };
/** A daemon that restarts on a busy machine must not lose its tasks. */
const NEVER_DOWN = ["--dispatcher-heartbeat", "10m"];
const PATIENT = ["--timeout", "4m"];
/** Answers each request with the name of its task. A shell starts much sooner than Node.js on an emulated processor. */
const SERVER = `mkdir -p "$DIR" && echo "$NAME" >"$DIR/index.html" && exec ${BUSYBOX} httpd -f -p 80 -h "$DIR"`;

/** Provides hosts of which the first runs a daemon that is in no cluster yet. */
async function withHosts(t: ExecutionContext, tag: string, work: (cluster: Cluster) => Promise<void>): Promise<void> {
  t.timeout(2_400_000);
  const cluster = Cluster.prepare({ ...SETTING, tag: `${tag}${process.pid % 10000}` });
  t.teardown(() => cluster.remove());
  await cluster.startWaiting("host1");
  await work(cluster).catch((error: unknown) => {
    t.log(cluster.logs());
    throw error;
  });
}

async function begin(cluster: Cluster, driver: string): Promise<void> {
  cluster.control([...PATIENT, "init", "--load-balancer", driver, ...NEVER_DOWN]);
  await cluster.startDaemon("host2");
  await cluster.untilReady();
}

function deploy(cluster: Cluster, ...flags: readonly string[]): void {
  cluster.control(["network", "create", "shop"]);
  const create = ["service", "create", "--quiet", "--update-monitor", "100ms", "--network", "shop", "--name"];
  const environment = ["--env", "NAME={{.Task.Slot}}", "--env", `DIR=${cluster.directory}/www/{{.Task.ID}}`];
  const web = ["web", "--replicas", "2", "--publish", "8080:80", ...environment, ...flags];
  cluster.control([...create, ...web, "--", "sh", "-c", SERVER]);
  cluster.control([...create, "probe", "--", "sleep", "infinity"]);
}

function driversOf(cluster: Cluster, hosts: readonly string[] = SETTING.hosts): readonly string[] {
  const format = '{{index .Description.Engine.Labels "tswarm.load-balancer"}}';
  return cluster
    .control(["node", "inspect", "--format", format, ...hosts])
    .trim()
    .split("\n");
}

/** Waits until so many tasks answer one client, at the published port of each host and at the virtual IP. */
async function untilAnsweredBy(cluster: Cluster, count: number): Promise<void> {
  const { host, within } = inTaskOf(cluster, "probe");
  const url = `http://${virtualIp(cluster, "web")}/`;
  await cluster.until(`${count} tasks answer`, () =>
    [
      ...cluster.hosts.map(({ address }) => answersAt(cluster, address)),
      answersTo(cluster, url, { host, command: within }),
    ].every((answers) => answers.length === count && answers.every((answer) => /^[12]$/.test(answer))),
  );
}

function logOf(cluster: Cluster, host: string): string {
  return readFileSync(join(cluster.directory, `${host}.log`), "utf8");
}

function untilLogged(cluster: Cluster, host: string, line: RegExp): Promise<void> {
  return cluster.until(`${host} logs ${line}`, () => line.test(logOf(cluster, host)));
}

/** Changes the cluster's driver while a client holds a connection, which must go on or end with its next packet, but not hang. */
async function change(t: ExecutionContext, cluster: Cluster, driver: string): Promise<void> {
  const changed = join(cluster.directory, `changed-to-${driver}`);
  const script = `exec 2>&1 3<>/dev/tcp/${cluster.host("host1").address}/8080; echo open
    until [ -e ${changed} ]; do sleep 0.5; done; printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3; timeout 120 cat <&3; echo status $?`;
  let output = "";
  const client = cluster.spawn("client", ["bash", "-c", `trap '' PIPE; ${script}`]);
  client.stdout!.on("data", (data) => {
    output += data;
  });
  await cluster.until("the client is connected", () => output.includes("open"));
  cluster.control([...PATIENT, "update", "--load-balancer", driver]);
  writeFileSync(changed, "");
  await cluster.until("the connection has ended", () => /status \d+\n/.test(output));
  t.log(driver, output);
  t.notRegex(output, /status 124/);
}

function refusal(t: ExecutionContext, cluster: Cluster, args: readonly string[], text: RegExp): void {
  const { status, stderr } = cluster.outcome([...PATIENT, ...args]);
  t.is(status, 1, stderr);
  t.regex(stderr, text);
}

const algorithm = (name: string) => ["service", "update", "--detach", "--load-balancer-algorithm", name, "web"];

kernelTest.serial(
  "a service changes its algorithm without restarting a task, and a node keeps a driver that it cannot change",
  { needs: ["nftables", "vxlan"], long: true },
  async (t) => {
    await withHosts(t, "la", async (cluster) => {
      if (missingProbe(["ipvs"])) {
        refusal(
          t,
          cluster,
          ["init", "--load-balancer", "ipvs"],
          /cannot use the load balancer ipvs: the kernel has no IPVS/,
        );
        t.is(cluster.nodeId("host1"), "");
      }
      await begin(cluster, "nftables");
      deploy(cluster, "--load-balancer-algorithm", "source-hash");
      const tasks = running(cluster, "web");
      await untilAnsweredBy(cluster, 1);
      t.regex(cluster.control(["service", "inspect", "web"]), /Algorithm: +source-hash/);
      cluster.control(algorithm("round-robin"));
      await untilAnsweredBy(cluster, 2);
      refusal(t, cluster, algorithm("least-connections"), /not available on host1, host2 \(load balancer nftables\)/);

      await cluster.stopDaemon("host2");
      await cluster.startDaemon("host2", "--load-balancer", "nftables");
      await untilLogged(cluster, "host2", /stopping.*session \w+ with the dispatcher is established/s);
      const others = missingProbe(["ipvs"]) ? String.raw`host1 \(nftables: the kernel has no IPVS .*\), ` : "";
      const exceptions = new RegExp(String.raw`ipvs, but not on ${others}host2 \(nftables: tswarmd runs with --load-`);
      refusal(t, cluster, ["update", "--load-balancer", "ipvs"], exceptions);
      t.regex(cluster.control(["info"]), exceptions);
      await untilLogged(cluster, "host2", /this node uses the load balancer nftables, not the cluster's ipvs/);
      await untilAnsweredBy(cluster, 2);

      await change(t, cluster, "nftables");
      if (missingProbe(["ipvs"])) {
        refusal(t, cluster, ["init", "--force-new-cluster", "--load-balancer", "ipvs"], /the kernel has no IPVS/);
      }
      t.regex(cluster.control(["cluster", "inspect"]), /Load balancer: +nftables/);
      t.deepEqual(driversOf(cluster), ["nftables", "nftables"]);
      t.deepEqual(
        running(cluster, "web").map(({ id }) => id),
        tasks.map(({ id }) => id),
      );
    });
  },
);

kernelTest.serial(
  "a cluster begins with IPVS, and its nodes change their driver while tasks run",
  { needs: ["ipvs-nftables", "vxlan"], long: true },
  async (t) => {
    await withHosts(t, "ls", async (cluster) => {
      await begin(cluster, "ipvs");
      t.deepEqual(driversOf(cluster), ["ipvs", "ipvs"]);
      await untilLogged(cluster, "host2", /runs as a worker/);
      t.notRegex(
        logOf(cluster, "host2"),
        /load balancer (nftables|setting is now)/,
        "a node that joins begins with the driver",
      );
      deploy(cluster, "--load-balancer-algorithm", "least-connections");
      const taskIds = () => ["web", "probe"].flatMap((name) => running(cluster, name).map(({ id }) => id));
      const before = taskIds();
      const sandboxes = [
        ...SETTING.hosts.map((host) => `tsw-${cluster.nodeId(host).slice(0, 8)}-sbx-ingress`),
        ...before.map((id) => sandboxOfTask(id)),
      ];
      const everywhere = (command: string) =>
        sandboxes.map((name) => cluster.run("client", ["nsenter", `--net=/run/netns/${name}`, "sh", "-c", command]));
      for (const services of everywhere("ipvsadm -ln")) t.regex(services, /FWM +\d+ w?lc/);
      refusal(
        t,
        cluster,
        ["update", "--load-balancer", "auto"],
        /does not support the algorithm least-connections of service web/,
      );

      // A node whose own flag wins serves the service all the same.
      await cluster.stopDaemon("host2");
      await cluster.startDaemon("host2", "--load-balancer", "nftables");
      await cluster.until("host2 reports the algorithm", () =>
        /fix: service web is balanced by round robin/.test(cluster.outcome(["net", "inspect", "shop"]).stdout),
      );
      await untilLogged(
        cluster,
        "host2",
        /service web is balanced by round robin, because .* does not support least-connections/,
      );
      await cluster.until("host2 serves", () => answersAt(cluster, cluster.host("host2").address).join() === "1,2");
      cluster.control(algorithm("round-robin"));

      // Without a manager, a node starts with the choice that it has saved.
      await Promise.all(SETTING.hosts.map((host) => cluster.stopDaemon(host)));
      await cluster.startDaemon("host2");
      const starts = () => logOf(cluster, "host2").match(/load balancer \w+(?=, packet filter)/g) ?? [];
      await cluster.until("host2 has started", () => starts().length === 3);
      t.is(starts().at(-1), "load balancer ipvs");
      await cluster.startDaemon("host1");
      await cluster.until("both use IPVS", () => driversOf(cluster).join() === "ipvs,ipvs");
      await untilAnsweredBy(cluster, 2);
      const tablesWithIpvs = everywhere("nft list tables | sort");

      await change(t, cluster, "auto");
      t.deepEqual(driversOf(cluster), ["nftables", "nftables"]);
      await untilAnsweredBy(cluster, 2);
      for (const left of everywhere("ipvsadm -ln; iptables-save; nft list tables"))
        t.notRegex(left, /FWM|MARK|tswarm-mangle/);

      await change(t, cluster, "ipvs");
      t.deepEqual(driversOf(cluster), ["ipvs", "ipvs"]);
      await untilAnsweredBy(cluster, 2);
      t.deepEqual(everywhere("nft list tables | sort"), tablesWithIpvs);
      for (const tables of tablesWithIpvs) t.notRegex(tables, /tswarm-lb/);
      await cluster.until("nothing drifted", () =>
        /^no drift$/m.test(cluster.outcome(["net", "inspect", "shop"]).stdout),
      );
      t.deepEqual(taskIds(), before);
    });
  },
);
