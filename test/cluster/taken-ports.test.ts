/** Tests with a real daemon that a new port takes no connections from the host's programs. */
import { once } from "node:events";
import { resolve } from "node:path";
import { BUILD } from "../../src/host/installation.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { ask } from "../agent/mesh/ask.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { STEADY_LEADER, withCluster } from "./with-cluster.js";

const ECHO = [process.execPath, resolve(BUILD, "../test/agent/mesh/echo-server.mjs")];
const NEEDS = ["ipv6", "vxlan", "nftables", "native-speed"] as const;
const SIX = "2001:db8::1";

kernelTest.serial("a program keeps its port, and the refusal's address avoids it", { needs: NEEDS }, async (t) => {
  await withCluster(t, "tp", { hosts: ["host1"], daemonArguments: STEADY_LEADER }, async (cluster) => {
    const { namespace, address: own } = cluster.host("host1");
    cluster.run("host1", ["ip", "address", "add", `${SIX}/64`, "dev", "eth0", "nodad"]);
    const listen = (port: number, ...where: readonly string[]) =>
      once(cluster.spawn("host1", [...ECHO, "program", String(port), ...where]).stdout!, "data");
    const untilAnswers = (name: string, protocol: string, address: string, port: number) =>
      cluster.until(`${name} answers at ${address}:${port}/${protocol}`, async () =>
        (await ask(namespace, protocol, address, port, 1, { patienceMs: 2000 }))[0]!.startsWith(name),
      );
    const create = (ports: readonly string[]) => {
      const flags = ports.flatMap((port) => ["--publish", port]);
      return ["service", "create", "--detach", "--name", "web", ...flags, "--", ...ECHO, "service", "80"];
    };
    // A node that answers too late is judged by its last report.
    const refusalOf = async (port: string) => {
      let refusal = "";
      await cluster.until(`${port} is refused`, () => {
        const { status, stderr } = cluster.outcome(create([port]));
        if (status === 0) cluster.control(["service", "rm", "web"]);
        refusal = oneLine(stderr);
        return status === 1 && refusal.includes("which listens on");
      });
      return refusal;
    };
    await Promise.all([listen(5432, "127.0.0.1"), listen(5433, own), listen(5434, "::"), listen(5435, "::", "only")]);

    t.regex(await refusalOf("mode=host,published=5434,target=80"), /listens on 0.0.0.0:5434; publish another port/);
    t.regex(
      await refusalOf("5420-5440:5420-5440"),
      /port 5432\/tcp would take the connections of a program on node host1/,
    );
    const proposed: string[] = [];
    for (const port of ["5432:80", "5433:80/udp"]) proposed.push(/as in (\S+),/.exec(await refusalOf(port))![1]!);
    t.deepEqual(proposed, [`${own}:5432:80`, "127.0.0.1:5433:80/udp"]);

    const ports = [...proposed, "5435:80", "8080:80"];
    cluster.control(create(ports));
    await untilAnswers("service", "tcp", own, 5432);
    await untilAnswers("service", "udp", "127.0.0.1", 5433);
    await untilAnswers("service", "tcp", SIX, 8080);
    await untilAnswers("program", "tcp", "127.0.0.1", 5432);
    await untilAnswers("program", "udp", own, 5433);
    await untilAnswers("program", "tcp", SIX, 5435);
    cluster.control(["service", "rm", "web"]);
    cluster.control(create(ports));

    await listen(8080);
    const why = () => cluster.outcome(["why", "web"]).stdout.replaceAll(/\s+/g, " ");
    await cluster.until("why names the later program", () => why().includes("8080/tcp takes the connections"));
    t.notRegex(why(), /543\d\/\w+ takes/);
    t.regex(cluster.control(["net", "inspect", "--no-trunc", "web"]), /own listener on this port gets no traffic/);
    t.is(cluster.outcome(["service", "update", "--detach", "--env-add", "FIX=1", "web"]).status, 0);
  });
});
