/** A resolver and a Docker Engine as services, and stacks that share a network, on real hosts. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { sandboxOfTask, taskProcess } from "../../scripts/demo/task-process.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { running, withCluster } from "./with-cluster.js";

const HOST = "host1";

/** It answers every name with one address. */
const dnsmasq = (answer: string, ...flags: readonly string[]) => [
  ...["dnsmasq", "--keep-in-foreground", "--pid-file", "--conf-file=", "--no-resolv", "--user=root"],
  ...[`--address=/#/${answer}`, ...flags],
];

test.serial("a published port 53 leaves the host its resolver, and a program on 127.0.0.1 its port", async (t) => {
  await withCluster(t, "nd", { hosts: [HOST], isFresh: true }, async (cluster) => {
    const listenAt = (address: string, ...flags: readonly string[]) =>
      cluster.spawn(HOST, dnsmasq("192.0.2.1", `--listen-address=${address}`, "--bind-interfaces", ...flags));
    const answerAt = (address: string, ...flags: readonly string[]) =>
      cluster
        .run(HOST, ["sh", "-c", 'dig +short +time=1 +tries=1 "$@" || :', "dig", `@${address}`, "a.test", ...flags])
        .trim();
    const until = (address: string, answer: string, ...flags: readonly string[]) =>
      cluster.until(`${address} answers ${answer}`, () => answerAt(address, ...flags) === answer);
    listenAt("127.0.0.53");
    listenAt("127.0.0.1", "--port=5300");
    await until("127.0.0.1", "192.0.2.1", "-p", "5300");
    await until("127.0.0.53", "192.0.2.1");
    cluster.control(["init"]);

    const create = ["service", "create", "--name", "dns", "--publish", "53:53/udp", "--publish", "53:53/tcp"];
    const refused = cluster.outcome([...create, "--publish", "5300:53/udp", "--", ...dnsmasq("192.0.2.2")]);
    t.regex(refused.stderr, /port 5300\/udp would take the connections/);
    cluster.control([...create, "--", ...dnsmasq("192.0.2.2")]);
    for (const address of [cluster.host(HOST).address, "127.0.0.1", "127.0.1.1"]) await until(address, "192.0.2.2");
    t.deepEqual([answerAt("127.0.0.53"), answerAt("127.0.0.53", "+tcp")], ["192.0.2.1", "192.0.2.1"]);
    listenAt("127.0.0.54");
    await until("127.0.0.54", "192.0.2.1");

    cluster.control(["service", "scale", "dns=0"]);
    t.is(answerAt("127.0.0.53"), "192.0.2.1");
    cluster.control([
      "service",
      "create",
      "--name",
      "own",
      "--publish",
      "127.0.0.55:5301:53/udp",
      "--",
      ...dnsmasq("192.0.2.3"),
    ]);
    listenAt("127.0.0.55", "--port=5301");
    listenAt("127.0.0.56");
    await until("127.0.0.56", "192.0.2.1");
    t.is(answerAt("127.0.0.55", "-p", "5301"), "192.0.2.3");
  });
});

const COMPOSE = `services:
  db:
    image: box:1
    command: [sleep, infinity]
    init: true
    networks: [default, shared]
networks:
  shared: { external: true }
`;
const REPORTS = `services:
  app:
    image: box:1
    command: [sh, -c, "nslookup $$DATABASE; exec sleep infinity"]
    init: true
    environment: { DATABASE: db }
    networks: [shared]
networks:
  shared: { external: true }
`;

test.serial("a stack finds its own db, others are warned, and a name keeps its virtual IP", async (t) => {
  await withCluster(t, "nn", { hosts: [HOST], engines: {} }, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: ["box:1"] }));
    cluster.control(["network", "create", "shared"]);
    const deploy = (stack: string, text: string) => {
      const file = join(cluster.directory, `${stack}.yaml`);
      writeFileSync(file, text);
      const { status, stderr } = cluster.outcome(["stack", "deploy", "--resolve-image", "never", "-c", file, stack]);
      t.is(status, 0, stderr);
      return stderr.replaceAll(/\s+/g, " ");
    };
    const lookUp = (service: string, name: string) => {
      const sandbox = `--net=/run/netns/${sandboxOfTask(running(cluster, service)[0]!.id)}`;
      return cluster.run(HOST, ["nsenter", sandbox, "dig", "+short", "@127.0.0.11", name]);
    };
    for (const stack of ["shop", "blog"]) t.notRegex(deploy(stack, COMPOSE), /may lead to/);
    for (const service of ["shop_db", "blog_db"]) t.is(lookUp(service, "db"), lookUp(service, service));
    t.notRegex(cluster.outcome(["why"]).stdout, /wrong service/);

    t.regex(
      deploy("reports", REPORTS),
      /service reports_app mentions the name db, which may lead to blog_db or shop_db/,
    );
    await cluster.until("why names the service", () =>
      /reports_app.*looks up the name db, which may lead to blog_db or shop_db/.test(
        cluster.outcome(["why"]).stdout.replaceAll(/\s+/g, " "),
      ),
    );

    const address = lookUp("reports_app", "blog_db");
    cluster.control(["stack", "rm", "blog"]);
    deploy("blog", COMPOSE);
    t.is(lookUp("reports_app", "blog_db"), address);
  });
});

/** Starts an engine, which makes its bridge and its firewall, and then a server. */
const INNER_ENGINE = `dockerd --storage-driver vfs --data-root /tmp/docker --ip-forward=false >/dev/null 2>&1 &
until docker info >/dev/null 2>&1; do sleep 0.2; done
exec httpd -f -h /www`;

test.serial("names, virtual IPs and published ports work beside a Docker Engine inside of a task", async (t) => {
  await withCluster(t, "ne", { hosts: [HOST], engines: {} }, async (cluster) => {
    const config = { Cmd: ["httpd", "-f", "-h", "/www"], StopSignal: "SIGKILL" };
    await cluster.engines.load(makeImage({ tags: ["web:1"], files: { "/www/index.html": "web\n" }, config }));
    cluster.control(["network", "create", "shop"]);
    const create = (name: string, ...flags: readonly string[]) =>
      cluster.control(["service", "create", "--name", name, "--network", "shop", "--no-resolve-image", ...flags]);
    create("web", "--image", "web:1");
    // The engine's programs are those of this machine.
    const mounts = ["/usr", "/lib", "/lib64", "/etc/alternatives"].flatMap((path) => [
      "--mount",
      `type=bind,source=${path},target=${path},readonly`,
    ]);
    const flags = [
      "--cap-add",
      "NET_ADMIN",
      "--cap-add",
      "SYS_ADMIN",
      "--publish",
      "8080:80",
      "--env",
      "PATH=/usr/sbin:/usr/bin:/bin",
      ...mounts,
    ];
    create("engine", ...flags, "--image", "web:1", "--", "sh", "-ec", INNER_ENGINE);

    const { id } = running(cluster, "engine")[0]!;
    const inTask = (command: string) =>
      cluster.run(HOST, ["nsenter", `--target=${taskProcess(id)}`, "--net", "--mount", "/bin/sh", "-c", command]);
    const published = `curl -s --max-time 2 ${cluster.host(HOST).address}:8080 || :`;
    const untilPublished = () =>
      cluster.until("the task answers", () => cluster.run(HOST, ["sh", "-c", published]) === "web\n");
    await untilPublished();
    inTask("ip address del 127.0.0.1/8 dev lo");
    await cluster.until("the agent has repaired the sandbox", () => inTask("ip address").includes("127.0.0.1/8"));
    await untilPublished();
    t.is(inTask("curl -s --max-time 5 http://web/"), "web\n");
    t.regex(inTask("ip address show docker0"), /inet 172\./);
    t.regex(inTask("/usr/sbin/nft list tables"), /table ip nat/);
  });
});
