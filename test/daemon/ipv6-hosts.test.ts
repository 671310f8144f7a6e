/** Tests hosts without any IPv4 address: their cluster's tunnels use IPv6, and every node answers IPv6 clients. */
import { execFileSync } from "node:child_process";
import test from "ava";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { until } from "../../scripts/fabric/poll.js";
import { type DaemonHost, DaemonHosts } from "./daemon-host.js";

function run({ host }: DaemonHost, ...command: readonly string[]): string {
  const [program, ...args] = inNamespaceCommand(host.namespace, command);
  return execFileSync(program!, args, { encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] });
}

const SERVER = (protocol: string) =>
  protocol === "tcp"
    ? 'require("http").createServer((q, r) => r.end(process.env.TASK)).listen(80)'
    : 'const s = require("dgram").createSocket("udp4"); s.on("message", (m, f) => s.send(process.env.TASK, f.port, f.address)); s.bind(80)';

const ASK_UDP = `const s = require("dgram").createSocket("udp6");
s.on("message", (m) => { console.log(String(m)); s.close(); }); s.send("?", 8081, process.argv[1]);
setTimeout(() => process.exit(1), 2000).unref();`;

test("a cluster of hosts with IPv6 alone answers clients of IPv6, by TCP and UDP", async (t) => {
  t.timeout(300_000);
  const [one, two, client] = new DaemonHosts(t, "six", 3).hosts as readonly [DaemonHost, DaemonHost, DaemonHost];
  const address = (host: DaemonHost) => `fd00:98::${host.host.address.split(".").at(-1)}`;
  for (const host of [one, two, client]) {
    run(host, "ip", "address", "flush", "dev", "eth0");
    run(host, "ip", "address", "add", `${address(host)}/64`, "dev", "eth0", "nodad");
  }
  await Promise.all([one.start(), two.start()]);
  const { workerJoinToken, managerAddr } = await one.node.init({});
  t.is(managerAddr, `[${address(one)}]:2377`);
  await two.node.join({ joinToken: workerJoinToken, remoteAddrs: [managerAddr] });
  for (const protocol of ["tcp", "udp"]) {
    const port = protocol === "tcp" ? "8080:80" : "8081:80/udp";
    const create = [
      "service",
      "create",
      "--name",
      protocol,
      "--mode",
      "global",
      "--env",
      "TASK={{.Task.Name}}",
      "-p",
      port,
    ];
    run(
      one,
      process.execPath,
      "build/src/cli/main.js",
      "-s",
      one.control,
      ...create,
      "--",
      "node",
      "-e",
      SERVER(protocol),
    );
  }
  const ask = (host: DaemonHost, protocol: string) => {
    const url = `http://[${address(host)}]:8080`;
    const command =
      protocol === "tcp"
        ? ["curl", "--silent", "--fail", "--max-time", "2", url]
        : [process.execPath, "-e", ASK_UDP, address(host)];
    try {
      return run(client, ...command).trim();
    } catch {
      return "";
    }
  };
  for (const protocol of ["tcp", "udp"]) {
    for (const host of [one, two]) {
      const seen = new Set<string>();
      await until(`both tasks answer ${protocol} at ${host.host.name}`, () => {
        const answer = ask(host, protocol);
        if (answer !== "") seen.add(answer);
        return seen.size === 2;
      });
    }
  }
  t.true(run(one, process.execPath, "build/src/cli/main.js", "-s", one.control, "net", "check").startsWith("all "));
});
