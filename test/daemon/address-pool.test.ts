/** Tests a cluster that is created on a LAN with the subnet that its networks would use by default. */
import { execFileSync, spawnSync } from "node:child_process";
import test from "ava";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { until } from "../../scripts/fabric/poll.js";
import { type DaemonHost, DaemonHosts } from "./daemon-host.js";

const SERVER = 'require("http").createServer((q, r) => r.end("hello\\n")).listen(80)';

/** Gives a host an address in another LAN. */
function joinLan(namespace: string, prefix: string): void {
  const ip = inNamespaceCommand(namespace, ["ip", "address", "add", prefix, "dev", "eth0"]);
  execFileSync(ip[0]!, ip.slice(1));
}

test("a machine of a LAN that is 10.0.0.0/24 reaches a published port", async (t) => {
  t.timeout(300_000);
  const [node, neighbour] = new DaemonHosts(t, "pool", 2).hosts;
  for (const [index, { host }] of [node!, neighbour!].entries()) {
    joinLan(host.namespace, `10.0.0.${index + 1}/24`);
  }
  await node!.start();
  const { notes } = await node!.node.init({ advertiseAddr: "10.0.0.1" });
  t.deepEqual(notes, ["using the address pool 10.128.0.0/9, because this host's routes overlap 10.0.0.0/8"]);
  const service = ["--detach", "--name", "web", "-p", "8080:80", "--", "node", "-e", SERVER];
  tsctl(node!, "service", "create", ...service);
  const curl = ["curl", "--silent", "--fail", "--max-time", "2", "http://10.0.0.1:8080"];
  const ask = inNamespaceCommand(neighbour!.host.namespace, curl);
  await until("the neighbour is answered by the service", () => {
    try {
      return execFileSync(ask[0]!, ask.slice(1), { encoding: "utf8" }) === "hello\n";
    } catch {
      return false;
    }
  });
});

/** Runs tsctl on the manager's host. @returns its standard output and standard error */
function tsctl({ host, control }: DaemonHost, ...args: readonly string[]): string {
  const command = [process.execPath, "build/src/cli/main.js", "-s", control, ...args];
  const [program, ...rest] = inNamespaceCommand(host.namespace, command);
  const { stdout, stderr } = spawnSync(program!, rest, { encoding: "utf8" });
  return stdout + stderr;
}

test("a node whose LAN overlaps the ingress subnet is warned on joining, with the command that changes the subnet", async (t) => {
  t.timeout(300_000);
  const [first, second] = new DaemonHosts(t, "clash", 2).hosts as readonly [DaemonHost, DaemonHost];
  joinLan(second.host.namespace, "10.64.0.200/23");
  await Promise.all([first.start(), second.start()]);
  const { workerJoinToken, managerAddr, notes } = await first.node.init({});
  t.deepEqual(notes, []);
  const { networkProblems } = await second.node.join({
    joinToken: workerJoinToken,
    remoteAddrs: [managerAddr],
    dataPathAddr: second.host.address,
  });
  const cure = "tsctl network rm ingress && tsctl network create --ingress ingress";
  const text = `network ingress (10.64.0.0/20) overlaps this host's route to 10.64.0.0/23: its tasks cannot reach machines there; to get another subnet, run "${cure}" while no port is published`;
  t.deepEqual(networkProblems, [text]);
  t.true(tsctl(first, "node", "ls").includes(`h2: ${text}\n`));
  t.true(tsctl(second, "doctor").replaceAll(/\s+/g, " ").includes("tsctl network rm ingress"));

  for (const command of cure.split(" && ")) tsctl(first, ...command.split(" ").slice(1));
  await until("ingress has a subnet that leaves the LAN alone", () =>
    tsctl(first, "network", "ls").includes("10.64.16.0/20"),
  );
  t.false(tsctl(first, "node", "ls").includes("ingress"));
  await until("the node is on it", async () => (await second.node.info()).networkProblems.length === 0);
});

test("a new cluster has room and leaves 10.0.0.0/16 to Compose files, unless it is given a pool", async (t) => {
  t.timeout(300_000);
  const [host] = new DaemonHosts(t, "room", 1).hosts as readonly [DaemonHost];
  await host.start();
  const subnets = async (...more: readonly string[]): Promise<readonly string[]> => {
    for (const line of ["shop", ...more]) tsctl(host, "network", "create", ...line.split(" "));
    const listed = () => tsctl(host, "network", "ls").match(/[\d.]+\/\d+/g) ?? [];
    await until("all networks have subnets", () => listed().length === 2 + more.length);
    return listed();
  };
  await host.node.init({});
  t.deepEqual(await subnets("--subnet 10.0.0.0/16 web"), ["10.64.0.0/20", "10.64.16.0/22", "10.0.0.0/16"]);
  tsctl(host, "leave", "--force");
  await host.node.init({ defaultAddrPool: ["10.0.0.0/8"] });
  t.deepEqual(await subnets(), ["10.0.0.0/24", "10.0.1.0/24"]);
});
