/** What routes do to the containers of a service while no proxy runs, as when a move from another proxy is prepared. */
import { execFileSync, spawnSync } from "node:child_process";
import test from "ava";
import { sandboxNamespace } from "../../overlay/names.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { ask } from "../agent/mesh/ask.js";
import { running, withCluster } from "../cluster/with-cluster.js";

const server = (name: string) =>
  `trap exit TERM; mkdir -p /tmp/www; echo "${name} here" >/tmp/www/index.html; httpd -f -p 8000 -h /tmp/www & wait`;

test("routed containers are reached from the ingress sandboxes alone, also after a restart of their agent", async (t) => {
  await withCluster(t, "rc", { hosts: ["host1", "host2"], engines: {}, timeoutMs: 120_000 }, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: ["plain:1"] }));
    const socket = localSockets(cluster.socket).docker;
    const env = { PATH: process.env.PATH, DOCKER_CONFIG: cluster.directory, DOCKER_HOST: `unix://${socket}` };
    const docker = (...words: readonly string[]) =>
      spawnSync("docker", words, { env, encoding: "utf8", timeout: 120_000 });
    const create = (name: string, ...flags: readonly string[]) => {
      const common = ["--quiet", "--verify", "0s", "--no-resolve-image", "--constraint", "node.hostname==host2"];
      cluster.control([
        "service",
        "create",
        "--name",
        name,
        ...common,
        ...flags,
        "--image",
        "plain:1",
        "--",
        "sh",
        "-c",
        server(name),
      ]);
    };
    const inTask = (name: string, script: string) => cluster.outcome(["exec", `${name}.1`, "--", "sh", "-c", script]);
    const addressOf = (name: string) => /inet (10\.[\d.]+)/.exec(inTask(name, "ip address show eth0").stdout)![1]!;
    const fromProxy = async (host: string, name: string) =>
      (await ask(sandboxNamespace(cluster.nodeId(host), "ingress"), "tcp", addressOf(name), 8000, 1)).join();

    cluster.control(["network", "create", "--internal", "vault"]);
    create("shop", "--endpoint-mode", "dnsrr");
    create("blog", "--network", "vault", "--http-host", "blog.test", "--http-port", "8000");
    const [unrouted] = running(cluster, "shop");
    const route = (host: string) => ["--label-add", `tswarm.http.host=${host}`, "--label-add", "tswarm.http.port=8000"];
    t.regex(docker("service", "update", "-d", ...route("blog.test"), "shop").stderr, /already in use by service blog/);
    const routed = docker("service", "update", "-q", ...route("shop.test"), "shop");
    t.like(routed, { status: 0 }, routed.stderr);
    t.regex(routed.stderr, /HTTP routes are not served while the HTTPS proxy is off/);
    const [shop] = running(cluster, "shop");
    t.not(shop!.id, unrouted!.id, "docker has waited for the task to be replaced");

    const check = async () => {
      for (const host of ["host1", "host2"]) {
        for (const name of ["shop", "blog"]) t.is(await fromProxy(host, name), `${name} here`);
      }
      t.regex(inTask("shop", `nc -w 5 ${addressOf("blog")} 8000 2>&1`).stdout, /refused/);
      const findsBlog = (name: string) => /\b10\./.test(inTask(name, "nslookup -type=a tasks.blog").stdout);
      t.deepEqual(["shop", "blog"].map(findsBlog), [false, true]);
      t.deepEqual(
        ["shop", "blog"].map((name) => inTask(name, "ip route").stdout.includes("default")),
        [true, false],
      );
      const network = `tsw-${cluster.nodeId("host2").slice(0, 8)}-net-`;
      const guards = execFileSync("sh", [
        "-c",
        `for one in /run/netns/${network}*; do nsenter --net=$one nft list ruleset; done`,
      ]);
      t.is(String(guards).match(/hook ingress device/g)?.length, 2, "both ports of the bridge are guarded");
    };
    await check();
    await cluster.stopDaemon("host2");
    await cluster.startDaemon("host2");
    await cluster.until("the agent is back", () => inTask("shop", "true").status === 0);
    cluster.control(["service", "update", "--quiet", "--verify", "0s", "--http-host-add", "www.shop.test", "shop"]);
    await check();
    t.is(running(cluster, "shop")[0]!.id, shop!.id);
  });
});
