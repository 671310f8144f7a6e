/** The rules of a host's firewall through a move. Docker's routing mesh needs IPVS, so this runs on Debian's own kernel. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import test from "ava";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { MovingHosts } from "../interop/moving-hosts.js";
import { withHosts } from "../interop/with-hosts.js";

const SERVE = "#!/bin/sh\ntrap 'exit 0' TERM\nhttpd -f -h /www & wait\n";
const IPV6 = { m: "2001:db8::1", friend: "2001:db8::2", stranger: "2001:db8::3" };
const PORTS = [8081, 8082, 8083];
/** Stands for a database on the host. */
const DATABASE = 5432;
/** An answer takes milliseconds; a request that a rule drops takes this long. */
const LIMIT_SECONDS = 5;

/** @param friend the only client of port 8081 */
const rules = (friend: string) => `
iptables -I DOCKER-USER -o docker_gwbridge -p tcp --dport 8081 ! -s ${friend} -j DROP
iptables -I DOCKER-USER -i eth0 -p tcp -m conntrack --ctorigdstport 8082 -j DROP
iptables -I DOCKER-USER -d 172.16.0.0/12 -p tcp --dport 8083 --syn -j DROP
iptables -I DOCKER-USER -d 172.18.0.2 -p tcp --dport 8083 -j ACCEPT
iptables -A INPUT -i docker_gwbridge -p tcp --dport ${DATABASE} -j ACCEPT
iptables -A INPUT -p tcp --dport ${DATABASE} -j DROP`;

test("a move waits for the rules that the check prints, and then the same clients reach the same ports", (t) =>
  withHosts(t, "kf", { hosts: ["m"], clients: ["friend", "stranger"] }, async (cluster, swarm) => {
    const hosts = new MovingHosts(cluster, swarm);
    const shell = (host: string, script: string) => cluster.run(host, ["sh", "-ec", script]);
    for (const [host, address] of Object.entries(IPV6)) shell(host, `ip addr add ${address}/64 dev eth0 nodad`);
    const files = { "/bin/serve": SERVE, "/www/index.html": "web" };
    await cluster.engines.load(makeImage({ tags: ["web:1"], files, config: { Cmd: ["serve"] } }));
    await swarm.init("m");
    const published = PORTS.flatMap((port) => ["--publish", `${port}:80`]);
    await swarm.docker("m", [
      "service",
      "create",
      "--detach",
      "--no-resolve-image",
      "--name",
      "web",
      ...published,
      "web:1",
    ]);
    await cluster.startWaiting("m");
    cluster.spawn("m", ["busybox", "httpd", "-f", "-p", `${DATABASE}`, "-h", cluster.directory]);

    const { address } = cluster.host("m");
    const get = (url: string) => ["timeout", `${LIMIT_SECONDS}`, "busybox", "wget", "-qO-", url];
    const answers = async (client: string, at: string) => {
      const [program, ...args] = inNamespaceCommand(cluster.host(client).namespace, get(`http://${at}/`));
      return (await promisify(execFile)(program!, args).catch(() => undefined))?.stdout === "web";
    };
    const reachesDatabase = async () => {
      const said = await hosts.exec(
        "m",
        "web",
        `timeout ${LIMIT_SECONDS} wget -qO- http://${address}:${DATABASE}/ 2>&1; true`,
      );
      return said.includes("404");
    };
    const open = async () => {
      const ways = ["friend", "stranger"].flatMap((client) =>
        [address, `[${IPV6.m}]`].flatMap((host) => PORTS.map((port) => [client, `${host}:${port}`] as const)),
      );
      const reached = await Promise.all(ways.map(([client, at]) => answers(client, at)));
      return [
        ...ways.filter((_, at) => reached[at]).map((way) => way.join(" ")),
        ...((await reachesDatabase()) ? ["database"] : []),
      ];
    };
    for (const port of PORTS)
      await cluster.until(`Docker serves port ${port}`, () => answers("stranger", `${address}:${port}`));
    shell("m", rules(cluster.host("friend").address));
    const before = await open();
    t.deepEqual(before, [`friend ${address}:8081`, `friend ${address}:8083`, `stranger ${address}:8083`, "database"]);

    const refused = await hosts.migrate("m", ["host", "--yes"]);
    t.log(refused.output);
    t.is(refused.status, 1);
    t.regex(refused.output, /the move would open port 8081\/tcp/);
    shell("m", refused.output.match(/^ {8}ip6?tables.*$/gm)!.join("\n"));

    const moved = await hosts.migrate("m", ["host", "--yes"]);
    t.is(moved.status, 0, moved.output);
    await cluster.until("tswarm serves the open port", () => answers("stranger", `${address}:8083`));
    t.deepEqual(await open(), before);

    // Without the printed rules, the move would have changed what the check has said.
    shell(
      "m",
      "ip6tables -F INPUT; iptables -S | grep -e '^-A \\(INPUT\\|DOCKER-USER\\) .*tswarm0' | sed s/-A/-D/ | xargs -L1 iptables",
    );
    // The relay follows the rules that still close the other two ports.
    const unguarded = ["friend", "stranger"].flatMap((client) =>
      [address, `[${IPV6.m}]`].map((host) => `${client} ${host}:8081`),
    );
    await cluster.until("only port 8081 is open", async () => (await open()).join() === unguarded.join());
  }));
