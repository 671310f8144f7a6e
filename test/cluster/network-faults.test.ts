/** Tests four faults of real networks, each of which a script reproduces on every node of a cluster. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { PROJECT } from "../sources.js";
import { withCluster } from "./with-cluster.js";

const FAULTS = join(PROJECT, "test/cluster/network-faults");
const SETTING = { hosts: ["host1", "host2", "host3"], clients: ["client"] };
const SERVER = 'require("http").createServer((q, r) => r.end("hello")).listen(80)';
/** The delay of the response, which exceeds the kernel's default of one minute for tracking a half-closed connection. */
const ANSWER_SECONDS = 75;
const UDP_SECONDS = 20;

/** Runs a script on a machine outside the cluster. @returns its output, or its last line if it fails */
async function play(cluster: Cluster, script: string, ...args: readonly string[]): Promise<string> {
  const command = ["python3", join(FAULTS, script), ...args];
  const [program, ...rest] = inNamespaceCommand(cluster.host("client").namespace, command);
  try {
    await promisify(execFile)(program!, rest);
    return "";
  } catch (error) {
    const { stdout, stderr } = error as { readonly stdout: string; readonly stderr: string };
    return `${stdout}${stderr}`.trim().split("\n").at(-1)!;
  }
}

test("what load balancers, late segments, slow answers and stopping tasks do to connections, through every node", async (t) => {
  await withCluster(t, "nf", SETTING, async (cluster) => {
    const create = (name: string, port: string, ...more: readonly string[]) =>
      cluster.control(["service", "create", "--name", name, "--publish", port, ...more]);
    const serve = (script: string, port: string) => ["--", "python3", join(FAULTS, script), "serve", port];
    create("web", "8080:80", "--", process.execPath, "-e", SERVER);
    create("slow", "8081:81", ...serve("half-close.py", "81"));
    create("udp", "8082:82/udp", "--replicas", "2", "--stop-grace-period", "20s", ...serve("slow-stop-udp.py", "82"));
    const hosts = SETTING.hosts.map((name) => cluster.host(name).address);

    const slow = hosts.map((host) => play(cluster, "half-close.py", "ask", host, "8081", String(ANSWER_SECONDS)));
    t.is(await play(cluster, "same-source-port.py", "8080", ...hosts), "");
    for (const host of hosts) t.is(await play(cluster, "late-segment.py", host, "8080"), "", host);
    for (const host of hosts) {
      const asking = play(cluster, "slow-stop-udp.py", "ask", host, "8082", String(UDP_SECONDS));
      // One task after the other stops while the client goes on.
      await cluster.controlMeanwhile(["service", "update", "--force", "--detach", "udp"]);
      t.is(await asking, "", host);
    }
    t.deepEqual(await Promise.all(slow), ["", "", ""]);
  });
});
