/** Tests with a real daemon that every client, and doctor, says when a native port bypasses the host's input chain, and that they are right. */
import { writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { BUILD } from "../../src/host/installation.js";
import { ask } from "../agent/mesh/ask.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { lastStep } from "./net-check-path.js";
import { STEADY_LEADER, withCluster } from "./with-cluster.js";

const ECHO = [
  process.execPath,
  resolve(import.meta.dirname, "../../../test/agent/mesh/echo-server.mjs"),
  "echo",
  "80",
  "::",
];
const NEEDS = ["ipv6", "vxlan", "nftables-ipv6", "iptables-nft", "native-speed"] as const;
const SIX = { host1: "2001:db8::1", client: "2001:db8::c" } as const;
const NATIVE = "tswarm.ports.ipv6=native";
const STACK = `services:
  mail:
    image: mail:1
    ports: ["8090:80"]
    deploy: { replicas: 0, labels: [${NATIVE}] }
`;

interface Finding {
  readonly name: string;
  readonly state: string;
  readonly remedy: string;
}

kernelTest.serial(
  "a native port that a rule of the input chain closes is named by the write and by doctor",
  { needs: NEEDS },
  async (t) => {
    const setting = { hosts: ["host1"], clients: ["client"], isClientInLan: true, daemonArguments: STEADY_LEADER };
    await withCluster(t, "nf", setting, async (cluster) => {
      const shell = (script: string) => cluster.run("host1", ["sh", "-ec", script]);
      for (const [host, address] of Object.entries(SIX)) {
        cluster.run(host, ["ip", "address", "add", `${address}/64`, "dev", "eth0", "nodad"]);
      }
      shell("ip6tables -A INPUT -p tcp --dport 8080:8099 -j REJECT --reject-with tcp-reset");
      const warnings = (...args: readonly string[]) => {
        const { status, stdout, stderr } = cluster.outcome(args);
        t.is(status, 0, stderr);
        return `${stdout}${stderr}`.replaceAll(/\s+/g, " ");
      };
      const answer = async (patienceMs?: number) =>
        (await ask(cluster.host("client").namespace, "tcp", SIX.host1, 8080, 1, { patienceMs }))[0];
      // doctor asks the daemon for its ports before it reads the sockets, so it warns of one that opens in between.
      const untilRelayed = (port: number) =>
        cluster.until(`port ${port} is relayed`, () => shell(`ss -Hltn sport = :${port}`) !== "");
      const problems = () => {
        const tsctl = `${process.execPath} ${join(BUILD, "src/cli/main.js")} -s ${cluster.socket}`;
        const report = JSON.parse(shell(`${tsctl} doctor --format json || true`)) as Record<
          "firewall" | "security",
          Finding[]
        >;
        return [...report.firewall, ...report.security.filter(({ name }) => name === "listen addresses")].filter(
          ({ state }) => state !== "pass",
        );
      };

      t.notRegex(warnings("service", "create", "--name", "web", "-p", "8080:80", "--", ...ECHO), /IPv6/);
      t.is(await answer(), "error ECONNREFUSED");
      const verdict = () => lastStep(cluster, SIX.client, "8080");
      t.regex(await verdict(), /^1 firewall failed: .*-A INPUT .*--dport 8080:8099/);
      t.regex(
        warnings("service", "update", "--label-add", NATIVE, "web"),
        /service web: on host1, the label tswarm.ports.ipv6 opens port 8080\/tcp to IPv6 clients, .*--dport 8080:8099/,
      );
      await cluster.until("the port is open", async () => (await answer(2000)) === `echo ${SIX.client}`);
      t.is(await verdict(), "0 listener ok: web.1 listens on port 80");
      t.notRegex(warnings("service", "update", "--publish-add", "7000:80", "--detach", "web"), /IPv6/);
      await untilRelayed(7000);

      const found = problems();
      t.deepEqual(
        found.map(({ name }) => name),
        ["native ports"],
      );
      shell(found[0]!.remedy);
      t.is(await answer(1000), "error TIMEOUT");
      t.regex(await verdict(), /^1 firewall failed: .*-A FORWARD /);
      t.deepEqual(problems(), []);

      const file = join(cluster.directory, "stack.yml");
      writeFileSync(file, STACK);
      t.not(cluster.outcome(["stack", "deploy", "--strict", "--resolve-image", "never", "-c", file, "shop"]).status, 0);
      t.notRegex(cluster.control(["service", "ls"]), /shop_mail/);
      t.regex(
        warnings("stack", "deploy", "--resolve-image", "never", "-c", file, "shop"),
        /shop_mail: on host1, .* opens port 8090\/tcp/,
      );
      const docker = `docker -H unix://${join(dirname(cluster.nodeSocketOf("host1")), "docker.sock")}`;
      t.regex(
        shell(`${docker} service update --detach --no-resolve-image --publish-add 8091:80 shop_mail 2>&1`),
        /opens port 8091\/tcp/,
      );

      shell("ip6tables -P FORWARD DROP");
      t.regex(
        warnings("service", "update", "--publish-add", "7001:80", "--detach", "web"),
        /closes port 7001\/tcp .*policy of chain FORWARD/,
      );
      await untilRelayed(7001);
      t.deepEqual(
        problems().map(({ name }) => name),
        ["IPv6 to tasks", "IPv6 from tasks"],
      );

      cluster.control(["service", "rm", "web", "shop_mail"]);
      await cluster.until("a host that forwards no IPv6 has no such problem", () => problems().length === 0);
      cluster.control(["network", "create", "--ipv6", "six"]);
      cluster.control(["service", "create", "--name", "out", "--network", "six", "--", "sleep", "infinity"]);
      t.deepEqual(
        problems().map(({ name }) => name),
        ["IPv6 to tasks", "IPv6 from tasks"],
        "outbound IPv6",
      );
    });
  },
);
