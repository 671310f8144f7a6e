/** Tests with a real daemon and real clients that the relay for IPv6 follows the host's rules for IPv4. */
import { rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { BUILD } from "../../src/host/installation.js";
import { ask } from "../agent/mesh/ask.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { STEADY_LEADER, withCluster } from "./with-cluster.js";

const ECHO = [process.execPath, resolve(BUILD, "../test/agent/mesh/echo-server.mjs"), "echo", "80"];
const NEEDS = ["ipv6", "vxlan", "nftables", "iptables-nft", "native-speed"] as const;
const SIX = { host1: "2001:db8::1", client: "2001:db8::c" } as const;
const drop = (port: number, protocol = "tcp") =>
  `DOCKER-USER -p ${protocol} -m conntrack --ctorigdstport ${port} -j DROP`;

kernelTest.serial("the relay closes the ports that DOCKER-USER closes", { needs: NEEDS }, async (t) => {
  const setting = { hosts: ["host1"], clients: ["client"], isClientInLan: true, daemonArguments: STEADY_LEADER };
  await withCluster(t, "rf", setting, async (cluster) => {
    for (const [host, address] of Object.entries(SIX)) {
      cluster.run(host, ["ip", "address", "add", `${address}/64`, "dev", "eth0", "nodad"]);
    }
    const iptables = (...lines: readonly string[]) => {
      for (const line of lines) cluster.run("host1", ["iptables", ...line.split(" ")]);
    };
    const answer = async (port: number, protocol = "tcp", from = "client") =>
      (await ask(cluster.host(from).namespace, protocol, SIX.host1, port, 1, { patienceMs: 2000 }))[0]!;
    const answers = async (...asked: Parameters<typeof answer>) => (await answer(...asked)).startsWith("echo");
    const untilOpen = (...asked: Parameters<typeof answer>) =>
      cluster.until(`${asked} answers`, () => answers(...asked));
    const untilRefused = (port: number) =>
      cluster.until(`${port} is refused`, async () => /^(error (ECONNRESET|EPIPE))?$/.test(await answer(port)));
    const said = (line: string) => cluster.outcome(line.split(" ")).stdout.replaceAll(/\s+/g, " ");
    const untilWhy = (text: string) => cluster.until(`why says "${text}"`, () => said("why web").includes(text));

    iptables("-N DOCKER-USER", "-I FORWARD -j DOCKER-USER", `-I ${drop(8080)}`, `-I ${drop(8080, "udp")}`);
    const ports = ["8080:80", "8080:80/udp", "8081:80", "mode=host,published=8082,target=80"];
    cluster.control([
      "service",
      "create",
      "--detach",
      "--name",
      "web",
      ...ports.flatMap((one) => ["-p", one]),
      "--",
      ...ECHO,
    ]);
    await cluster.until("the open port answers", async () => {
      t.false(await answers(8080), "a new port is closed from the start");
      return answers(8081);
    });
    for (const protocol of ["tcp", "udp"]) {
      await untilOpen(8080, protocol, "host1");
      t.false(await answers(8080, protocol));
    }
    t.regex(said(`net check ${SIX.client} 8080`), /blocked by .*DOCKER-USER .* the relay applies to IPv6 too/);

    await untilOpen(8082);
    iptables(`-D ${drop(8080)}`, `-I ${drop(8082)}`);
    await untilOpen(8080);
    await untilRefused(8082);
    await untilWhy("closes port 8082/tcp");
    t.notRegex(said("why web"), /over IPv4/);

    cluster.control(["service", "update", "--detach", "--label-add", `tswarm.allow-from=[${SIX.client}]:8082`, "web"]);
    await untilOpen(8082);

    // Release 0.7.0 has left no such file.
    await cluster.stopDaemon("host1");
    rmSync(join(cluster.stateDir("host1"), "network", "relay-openings.json"));
    iptables(`-I ${drop(8081)}`);
    await cluster.startDaemon("host1");
    await untilWhy("closes port 8081/tcp to strangers only over IPv4");
    await untilOpen(8081);
    iptables(`-I ${drop(8080)}`);
    await untilRefused(8080);
  });
});
