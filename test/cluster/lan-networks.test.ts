/** Tests services on a macvlan network of real engines. The parent is each host's link to the fabric, where the client is the rest of the LAN. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { serve, succeeds } from "../agent/mesh/differential/exchange.js";
import { nextSource } from "../kernel/source-port.js";
import { running, tasks, withCluster } from "./with-cluster.js";

const HOSTS = ["host1", "host2"];
const SERVER = {
  tags: ["server:1"],
  files: { "/www/index.html": "served\n" },
  config: { Cmd: ["httpd", "-f", "-h", "/www"], StopSignal: "SIGKILL" },
};
const STACK = `
services:
  hub: { image: "server:1", networks: [default, lan], ports: ["8080:80", "5353:53/udp"] }
  db: { image: "server:1" }
networks:
  lan: { external: true }
`;
const ownStack = (subnet: string, gateway: string, address: string) => `
services:
  dns:
    image: server:1
    networks: [lan, side]
    cap_add: [NET_ADMIN]
    deploy: { placement: { constraints: [node.hostname==host1] } }
networks:
  lan:
    driver: macvlan
    driver_opts: { parent: eth0 }
    ipam: { config: [{ subnet: ${subnet}, gateway: ${gateway}, ip_range: ${address}/32 }] }
  side: { driver: macvlan, driver_opts: { parent: side0 }, ipam: { config: [{ subnet: 192.168.231.0/24 }] } }
`;

test.serial("a task has an address in the LAN beside its overlay, on a node with the configuration", async (t) => {
  const setting = { hosts: HOSTS, clients: ["client"], isClientInLan: true, engines: {} };
  await withCluster(t, "mv", setting, async (cluster) => {
    const inLan = (last: number) => cluster.host("host1").address.replace(/\d+$/, String(last));
    const subnet = `${inLan(0)}/24`;
    const docker = (host: string, line: string) =>
      cluster.run(host, ["docker", "-H", `unix://${localSockets(cluster.socketOf(host)).docker}`, ...line.split(" ")]);
    const tsctl = (line: string, host?: string) => cluster.control(line.split(" "), host);
    const inside = (service: string, script: string) => cluster.control(["exec", service, "--", "sh", "-c", script]);
    const get = (address: string) => cluster.run("client", ["sh", "-c", `curl -s --max-time 2 ${address} || :`]).trim();
    const answers = (address: string) => cluster.until(`${address} answers`, () => get(address) === "served");
    const deploy = (name: string, text: string) => {
      const file = join(cluster.directory, `${name}.yaml`);
      writeFileSync(file, text);
      const { status, stderr } = cluster.outcome([
        "stack",
        "deploy",
        "-d",
        "--resolve-image",
        "never",
        "-c",
        file,
        name,
      ]);
      t.is(status, 0, stderr);
      return stderr;
    };
    const macvlans = (host: string) => docker(host, "network ls --filter driver=macvlan --format {{.Name}}");
    await cluster.engines.load(makeImage(SERVER));
    for (const host of HOSTS) cluster.run(host, "ip link add name side0 up type veth peer name side1".split(" "));
    docker("host2", "network create -d macvlan -o parent=side0 --subnet 192.168.230.0/24 users");

    docker("host1", "network create -d macvlan --scope swarm --config-from lan-config lan");
    deploy("home", STACK);
    const isExplained = () =>
      /no node has the network configuration named lan-config/.test(tasks(cluster, "home_hub")[0]?.error ?? "");
    await cluster.until("the task says what it waits for", isExplained);
    t.regex(cluster.outcome(["why", "home_hub"]).stdout.replace(/\s+/g, " "), /network configuration named lan-config/);

    docker(
      "host2",
      `network create --config-only --subnet ${subnet} --gateway ${inLan(1)} --ip-range ${inLan(200)}/32 -o parent=eth0 lan-config`,
    );
    await answers(inLan(200));
    await answers(`${cluster.host("host1").address}:8080`);
    await cluster.until("db runs", () => running(cluster, "home_db").length === 1);
    const [first] = running(cluster, "home_hub");
    t.is(first?.node, "host2");
    const subnetsOn = (host: string) =>
      docker(host, "network inspect lan --format {{range.IPAM.Config}}{{.Subnet}}{{end}}");
    t.deepEqual(
      HOSTS.map((host) => subnetsOn(host).trim()),
      ["", subnet],
    );
    t.is(inside("home_hub", "wget -qO- db").trim(), "served");
    t.is(inside("home_db", "wget -qO- hub").trim(), "served");
    t.regex(inside("home_hub", "ip route"), /^default via \S+ dev eth0/m);

    const sandbox = `tsw-${cluster.nodeId("host2").slice(0, 8)}-sbx-${first!.id}`;
    const stop = await serve(sandbox, { address: "0.0.0.0", port: 53 });
    const to = { address: cluster.host("host1").address, port: 5353 };
    for (const name of ["client", "host1"]) {
      const query = { protocol: "udp", from: nextSource(to.address), to, requestBytes: 8, answerBytes: 8 } as const;
      t.true(await succeeds(cluster.host(name).namespace, query, 20_000), `UDP from ${name}`);
    }
    stop();

    t.notRegex(cluster.logs(), /restored network settings/);

    tsctl("service update --force --quiet home_hub");
    t.not(running(cluster, "home_hub")[0]?.id, first!.id);
    await answers(inLan(200));

    tsctl(
      `network create --config-only --subnet ${subnet} --gateway ${inLan(1)} --ip-range ${inLan(201)}/32 -o parent=eth0 lan-config`,
    );
    tsctl("service update --quiet --constraint-add node.hostname==host1 home_hub");
    await answers(inLan(201));
    await cluster.until("only the user's network is left", () => macvlans("host2").trim() === "users");

    // The repair of one of our links shows that a new agent has compared the sandbox.
    const [moved] = running(cluster, "home_hub");
    await cluster.stopDaemon("host1");
    const namespace = `tsw-${cluster.nodeId("host1").slice(0, 8)}-sbx-${moved!.id}`;
    const ip = (line: string) => cluster.run("host1", ["ip", "-n", namespace, ...line.split(" ")]);
    const before = [ip("-4 address show eth0"), ip("route show dev eth0")];
    ip("address flush ov1");
    await cluster.startDaemon("host1");
    await cluster.until("the overlay's address is back", () => ip("-4 address show ov1").includes("inet"));
    t.deepEqual([ip("-4 address show eth0"), ip("route show dev eth0")], before);
    t.is(get(inLan(201)), "served");

    tsctl("stack rm home");
    t.regex(deploy("own", ownStack(subnet, inLan(1), inLan(202))), /every node hands out the same addresses/);
    await answers(inLan(202));
    await cluster.until("dns runs", () => running(cluster, "own_dns").length === 1);
    t.regex(inside("own_dns", "ip -4 address"), /inet 192\.168\.231\./);
    t.regex(inside("own_dns", "nslookup -type=a $(hostname)"), new RegExp(`Address: ${inLan(202)}$`, "m"));
  });
});
