/** A cluster of three hosts on a kernel with IPVS: its sandboxes look as Docker Swarm's do to ipvsadm. */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { IpsetSocket } from "../../native-bindings/ipset/socket.js";
import { inNamespace, openNamespace } from "../../netns/index.js";
import { readAnswers } from "../../scripts/demo/answers.js";
import { sandboxOfTask } from "../../scripts/demo/task-process.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { carelessServer, inTaskOf, RequestLoad, site, virtualIp } from "../deployments/request-load.js";
import { HttpsBed } from "../https/bed.js";
import { KeepAliveLoad } from "../https/keep-alive-load.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { probe as probeKernel } from "../kernel/probes.js";
import { running, tasks, withCluster } from "./with-cluster.js";

const DEMO = resolve(import.meta.dirname, "../../../scripts/demo");
const BUSYBOX = resolve(import.meta.dirname, "../../busybox/bin/busybox");

kernelTest.serial(
  "with IPVS a published port answers on every node, by fwmark services with masquerading",
  { needs: ["ipvs", "vxlan"], long: true },
  async (t) => {
    t.timeout(540_000);
    const cluster = await Cluster.start({
      tag: `i${process.pid % 10000}`,
      hosts: ["host1", "host2", "host3"],
      clients: ["client"],
      daemonArguments: ["--load-balancer", "ipvs"],
      timeoutMs: 120_000,
    });
    try {
      cluster.control(["network", "create", "shop"]);
      cluster.control([
        ...["service", "create", "--name", "web", "--replicas", "3", "--network", "shop", "--publish", "8080:80"],
        ...["--env", "TASK_NAME={{.Task.Name}}", "--", process.execPath, join(DEMO, "web-server.mjs")],
      ]);
      cluster.control(["service", "create", "--name", "probe", "--network", "shop", "--", "sleep", "infinity"]);
      for (const host of cluster.hosts) {
        const url = `http://${host.address}:8080/`;
        const results = readAnswers(cluster.run("client", [process.execPath, join(DEMO, "requests.mjs"), url, "12"]));
        t.deepEqual(
          results.filter((result) => result.error !== undefined),
          [],
          host.name,
        );
        const counts = groups(results.map((one) => one.answer)).map((one) => one.length);
        t.deepEqual(counts, [4, 4, 4], `${host.name}: round robin gives each replica the same`);
        t.true(
          results.every((result) => result.answer?.endsWith(` ${cluster.host("client").address}`)),
          "the client's own address",
        );
      }
      const inside = (namespace: string, ...command: string[]) =>
        execFileSync("nsenter", [`--net=/run/netns/${namespace}`, "--", ...command], { encoding: "utf8" });

      const nodeId = cluster.nodeId("host2").slice(0, 8);
      const ingress = `tsw-${nodeId}-sbx-ingress`;
      const services = inside(ingress, "ipvsadm", "-ln");
      t.log(services);
      t.regex(services, /FWM\s+\d+ rr\n(\s+-> 10\.64\.0\.\d+:0\s+Masq\s+1\s+\d+\s+\d+\s*\n){3}/);
      const mangleOf = (namespace: string) =>
        probeKernel("nftables") === undefined
          ? inside(namespace, "nft", "list", "table", "ip", "tswarm-mangle")
          : inside(namespace, "iptables", "-t", "mangle", "-S");
      const marks = mangleOf(ingress);
      t.log(marks);
      t.regex(marks, /tcp \. 8080 : 0x[0-9a-f]+|--map-set tswarm-published-marks dst,dst --map-mark/);

      const [probe] = JSON.parse(cluster.control(["service", "ps", "probe", "--format", "json"])) as { id: string }[];
      const [web] = JSON.parse(cluster.control(["service", "inspect", "web", "--format", "json"])) as {
        endpoint: { virtualIps: { addr: string }[] };
      }[];
      const sandbox = sandboxOfTask(probe!.id);
      const mangle = mangleOf(sandbox) + JSON.stringify(ipsetMarks(sandbox));
      t.log(inside(sandbox, "ipvsadm", "-ln"));
      t.log(mangle);
      const addresses = web!.endpoint.virtualIps.map(({ addr }) => addr.split("/")[0]!);
      t.true(
        addresses.some((address) => new RegExp(`${address.replaceAll(".", "\\.")}( : 0x|","mark":)\\d+`).test(mangle)),
        "the mark is set on the virtual address",
      );
      t.regex(cluster.control(["node", "inspect", "host1"]), /ipvs/);
      await cluster.until("nothing drifted", () => /no drift/i.test(cluster.control(["net", "inspect", "shop"])));
    } catch (error) {
      t.log(cluster.logs());
      throw error;
    } finally {
      await cluster.remove();
    }
  },
);

kernelTest.serial(
  "with IPVS an update breaks no request of five seconds, by published port or by virtual IP",
  { needs: ["ipvs", "vxlan"], long: true },
  async (t) => {
    const setting = { hosts: ["host1", "host2"], clients: ["client"], daemonArguments: ["--load-balancer", "ipvs"] };
    await withCluster(t, "iu", { ...setting, timeoutMs: 240_000 }, async (cluster) => {
      const folder = join(cluster.directory, "www");
      mkdirSync(join(folder, "cgi-bin"), { recursive: true });
      for (const [path, text] of Object.entries(site("v1"))) writeFileSync(join(folder, path), text, { mode: 0o755 });
      cluster.control(["network", "create", "shop"]);
      const create = ["service", "create", "--quiet", "--network", "shop", "--name"];
      const server = ["sh", "-c", carelessServer(folder, 1, `${BUSYBOX} httpd`)];
      cluster.control([...create, "web", "--replicas", "2", "--publish", "8080:80", "--", ...server]);
      cluster.control([...create, "probe", "--", "sleep", "infinity"]);
      const loads = [
        new RequestLoad(cluster, { host: "client", within: [] }, 2, [`http://${cluster.host("host1").address}:8080/`]),
        new RequestLoad(cluster, inTaskOf(cluster, "probe"), 2, [`http://${virtualIp(cluster, "web")}/`]),
      ];
      await cluster.until("slow requests are answered", () => loads.every(({ counts }) => counts.slow > 0));
      const old = running(cluster, "web").map(({ id }) => id);
      await cluster.controlMeanwhile(["service", "update", "--quiet", "--force", "web"]);
      await Promise.all(loads.map((load) => load.stop()));
      const states = tasks(cluster, "web").flatMap(({ id, currentState }) => (old.includes(id) ? [currentState] : []));
      t.deepEqual(states, ["shutdown", "shutdown"]);
      t.deepEqual(
        loads.flatMap(({ failures }) => failures),
        [],
      );
    });
  },
);

kernelTest.serial(
  "with IPVS the proxies serve HTTPS, and an update fails no request on a keep-alive connection",
  { needs: ["ipvs", "vxlan"], long: true },
  async (t) => {
    t.timeout(1_200_000);
    const bed = await HttpsBed.start({
      tag: `ih${process.pid % 10000}`,
      hosts: ["host1", "host2"],
      daemonArguments: ["--load-balancer", "ipvs"],
    });
    t.teardown(() => bed.remove());
    const host = "shop.example.test";
    await bed.enable("--detach");
    await bed.point(host);
    // The published port puts a virtual service into the sandbox that the proxy runs in.
    await bed.createService("shop", { host }, ["--replicas", "2", "--publish", "8080:8000"]);
    await bed.untilServed(host);
    const load = new KeepAliveLoad(bed, host, 4);
    await load.untilMore(20);
    await bed.tsctl("service", "update", "--env-add", "VERSION=2", "shop");
    await load.untilMore(20);
    t.like(await load.stop(), { failures: [], versions: ["1", "2"] });
    t.regex(await bed.curl(`http://${host}:8080/`), /"version":"2"/);
  },
);

function groups(values: readonly (string | undefined)[]): readonly (readonly (string | undefined)[])[] {
  const byValue = new Map<string | undefined, (string | undefined)[]>();
  for (const value of values) byValue.set(value, [...(byValue.get(value) ?? []), value]);
  return [...byValue.values()];
}

/** The marks of virtual addresses, where the kernel has no nf_tables. */
function ipsetMarks(name: string): readonly unknown[] {
  using namespace = openNamespace(name);
  using socket = inNamespace(namespace, () => IpsetSocket.open());
  return [...socket.entries(["tswarm-virtual-marks"]).values()];
}
