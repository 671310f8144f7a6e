/** Deploys the VPN and keepalived of docs/networking.md. The image has the programs of this machine's Debian, because a build has no internet here. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { examplesOf } from "../guides/examples.js";
import { toolsImage } from "./vpn/tools-image.js";
import { withCluster } from "./with-cluster.js";

const HOSTS = ["host1", "host2"];
const LAPTOP = "laptop";
const EXAMPLES = examplesOf("networking#VPNs and floating addresses");

const NGINX = {
  tags: ["nginx:latest"],
  files: { "/www/index.html": "admin\n" },
  config: { Cmd: ["httpd", "-f", "-h", "/www"], StopSignal: "SIGKILL" },
};

/** Saves the guide's files as its reader does, with the keys and the addresses of this cluster. */
async function prepare(cluster: Cluster): Promise<void> {
  await cluster.engines.load(toolsImage());
  await cluster.engines.load(makeImage(NGINX));
  const commands = EXAMPLES.filter(({ kind, text }) => kind === "command" && !text.startsWith("tsctl"));
  execFileSync("sh", ["-ec", commands.map(({ text }) => text).join("\n")], { cwd: cluster.directory });
  for (const { text } of EXAMPLES.filter(({ kind }) => kind === "file")) {
    const own = text
      .replace(/<(\w+\.\w+)>/g, (_, name) => readFileSync(join(cluster.directory, name), "utf8").trim())
      .replace("192.0.2.1:", `${cluster.host("host1").address}:`)
      .replace("192.0.2.100", floatingAddress(cluster))
      .replace("build: .", "image: tools:1");
    writeFileSync(join(cluster.directory, /^# (.*)/.exec(text)![1]!), own, { mode: 0o600 });
  }
}

const floatingAddress = (cluster: Cluster) => cluster.host("host1").address.replace(/\d+$/, "100");

function deploy(t: ExecutionContext, cluster: Cluster, file: string): void {
  const flags = ["--resolve-image", "never", "-f", join(cluster.directory, file)];
  const { status, stderr } = cluster.outcome(["up", ...flags]);
  t.is(status, 0, stderr);
}

const onLaptop = (cluster: Cluster, command: string) => cluster.run(LAPTOP, ["sh", "-c", `${command} || :`]).trim();
const get = (cluster: Cluster, address: string) => onLaptop(cluster, `curl -s --max-time 2 ${address}`);

test.serial("a laptop reaches a stack by its names through the WireGuard gateway, and nothing else", async (t) => {
  const daemonArguments = ["--allow", "devices"];
  await withCluster(t, "wg", { hosts: HOSTS, clients: [LAPTOP], engines: {}, daemonArguments }, async (cluster) => {
    await prepare(cluster);
    deploy(t, cluster, "compose.yaml");
    // resolvconf would change this machine's resolver, so the test asks the file's name server itself.
    const up = `mount -t tmpfs tmpfs /run; resolvconf() { cat >/dev/null; }; export -f resolvconf
      wg-quick up ${join(cluster.directory, "office.conf")} &>/dev/null; exec sleep infinity`;
    cluster.spawn(LAPTOP, ["unshare", "--mount", "--pid", "--kill-child", "bash", "-ec", up]);
    const lookUp = () => onLaptop(cluster, "dig +short +time=1 +tries=1 @192.168.77.1 admin");
    await cluster.until("the laptop gets the service's address", () => lookUp().startsWith("10.200.0."));
    t.is(get(cluster, lookUp()), "admin");

    // A client can send any destination into its tunnel.
    cluster.control(["service", "update", "--publish-add", "8080:80", "office_admin"]);
    const other = `${cluster.host("host2").address}:8080`;
    await cluster.until("the port answers", () => get(cluster, other) === "admin");
    cluster.run(LAPTOP, ["ip", "route", "add", cluster.host("host2").address, "dev", "office"]);
    t.is(get(cluster, other), "");
  });
});

test.serial("keepalived moves the floating address away from a host that loses power", async (t) => {
  await withCluster(t, "ka", { hosts: HOSTS, clients: [LAPTOP], engines: {} }, async (cluster) => {
    await prepare(cluster);
    const flags = ["--no-resolve-image", "--publish", "8080:80", "--mode", "global"];
    cluster.control(["service", "create", "--name", "web", ...flags, "--image", "nginx"]);
    deploy(t, cluster, "floating.yaml");
    const address = floatingAddress(cluster);
    const holders = (hosts: readonly string[]) =>
      hosts.filter((host) => cluster.run(host, ["ip", "address"]).includes(` ${address}/`));
    const untilAnswered = () =>
      cluster.until("the floating address answers", () => get(cluster, `${address}:8080`) === "admin");
    await untilAnswered();
    await cluster.until("one host has the address", () => holders(HOSTS).length === 1);
    const [holder] = holders(HOSTS);
    await cluster.powerOff(holder!);
    await untilAnswered();
    t.is(holders(HOSTS.filter((host) => host !== holder)).length, 1);
  });
});
