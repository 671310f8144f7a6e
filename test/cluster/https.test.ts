/** Takes two nodes from `ingress enable` to `ingress disable`, with real daemons, HAProxy, pebble and curl. test/https has the longer tests. */

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import type { ExecutionContext } from "ava";
import { connectTcp, openNamespace } from "../../netns/index.js";
import { sandboxOfTask, taskProcess } from "../../scripts/demo/task-process.js";
import { BACKEND, CLIENT, HttpsBed } from "../https/bed.js";
import { KeepAliveLoad } from "../https/keep-alive-load.js";
import type { Echo } from "../https/programs/backend.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { runSuggested, untilProblems } from "../monitoring/faults/fault.js";
import { followOuterAdvice } from "./outer-addresses.js";
import { running } from "./with-cluster.js";

const HOSTS = ["host1", "host2"];
const SHOP = "shop.example.test";
const BLOG = "blog.example.test";
const WIKI = "wiki.example.test";
const SIX = { host2: "fd00:99::12", [CLIENT]: "fd00:99::13" };
const NEEDS = ["ipv6", "vxlan", "load-balancer", "packet-filter", "native-speed"] as const;

kernelTest.serial("two labels give a service HTTPS on every node", { needs: NEEDS }, async (t) => {
  t.timeout(1_200_000);
  const bed = await HttpsBed.start({ tag: `hs${process.pid % 10_000}`, hosts: HOSTS, subnet: "10.88.0" });
  const { cluster } = bed;
  t.teardown(async () => {
    if (!t.passed) t.log(cluster.logs());
    await bed.remove();
  });
  const echo = async (...args: readonly string[]) => {
    const answer = await bed.curl(...args);
    if (!answer.startsWith("{")) throw new Error(`curl ${args.join(" ")}: ${answer}`);
    return JSON.parse(answer) as Echo;
  };
  const written = (format: string, ...args: readonly string[]) =>
    bed.curl("--output", "/dev/null", "--write-out", format, ...args);

  // On a busy machine the restart below could otherwise take so long that the node counts as down.
  await bed.tsctl("update", "--dispatcher-heartbeat", "60s");
  await bed.enable();
  await Promise.all([bed.point(SHOP), bed.point(BLOG)]);
  await bed.createService("shop", { host: SHOP }, ["--replicas", "2"]);
  await bed.createService("blog", { host: BLOG });
  await Promise.all([bed.untilServed(SHOP), bed.untilServed(BLOG)]);
  t.is(bed.pebble.issued(), 2, "one certificate for each name, not for each node");

  const forged = ["X-Forwarded-For: 198.51.100.7", "X-Forwarded-Proto: gopher"].flatMap((one) => ["--header", one]);
  for (const node of HOSTS) {
    const via = bed.via(node);
    t.is(await written("%{http_code} %{http_version}", ...via, `https://${SHOP}/`), "200 2");
    t.is(await written("%{redirect_url}", ...via, `http://${SHOP}/cart?item=1`), `https://${SHOP}/cart?item=1`);
    t.like(await echo(...via, "--http1.1", ...forged, `https://${BLOG}/`), {
      service: "blog",
      headers: { host: BLOG, "x-forwarded-for": cluster.host(CLIENT).address, "x-forwarded-proto": "https" },
    });
  }
  t.regex(await bed.tsctl("ingress", "ls"), /shop\.example\.test/);

  for (const [host, address] of Object.entries(SIX)) {
    cluster.run(host, ["ip", "address", "add", `${address}/64`, "dev", "eth0", "nodad"]);
  }
  const overSix = await echo("--connect-to", `::[${SIX.host2}]:`, ...forged, `https://${SHOP}/`);
  t.is(overSix.headers["x-forwarded-for"], SIX[CLIENT]);

  const blog = `http://${(await bed.echo("host1", BLOG)).address}:8000/`;
  const statusFrom = async (sandbox: string, seconds: string) => {
    const curl = ["curl", "--noproxy", "*", "-so", "/dev/null", "-w", "%{http_code}", "--max-time", seconds, blog];
    return (await bed.run("host1", ["nsenter", `--net=/run/netns/${sandbox}`, ...curl])).stdout;
  };
  t.is(await statusFrom(`tsw-${cluster.nodeId("host1").slice(0, 8)}-sbx-ingress`, "60"), "200");
  const fromShop = running(cluster, "shop").map(({ id }) => statusFrom(sandboxOfTask(id), "1"));
  t.deepEqual(await Promise.all(fromShop), ["000", "000"], "a routed service does not reach another");

  const load = new KeepAliveLoad(bed, SHOP, 100);
  await load.untilMore(20);
  await cluster.stopDaemon("host2");
  await load.untilMore(20);
  await cluster.startDaemon("host2");
  await cluster.untilReady();
  // Only the new agent can have passed this route on, so from here on it takes part in drains.
  await bed.setLabel("blog", "path", "/blog");
  await bed.untilServed(BLOG, { holds: ({ status }) => status === 404 });
  await bed.tsctl("service", "update", "--env-add", "VERSION=2", "shop");
  await load.untilMore(20);
  t.like(await load.stop(), { failures: [], versions: ["1", "2"], connections: load.connections });

  // The client plays a load balancer that begins to send the PROXY protocol, and then stops. The advice repairs both.
  for (const flags of [["--haproxy-protocol"], []]) {
    const status = () => written("%{http_code}", ...flags, ...bed.via("host2"), `http://${SHOP}/`);
    const isNamed = ({ kind }: { readonly kind: string }) => kind === "proxy-protocol";
    t.not(await status(), "308");
    const problems = await untilProblems(cluster, "why names the sender", (all) => all.some(isNamed));
    const { summary, command } = problems.find(isNamed)!;
    t.true(summary.endsWith(cluster.host(CLIENT).address), summary);
    t.log(await bed.tsctl("why", SHOP));
    t.is(runSuggested(cluster, command.replace("ADDRESS", cluster.host(CLIENT).address)).status, 0);
    t.is(await status(), "308");
    await untilProblems(cluster, "the problem ends", (all) => !all.some(isNamed));
  }

  const file = join(cluster.directory, "wiki.yaml");
  const labels = { "tswarm.http.host": `${WIKI},lost.example.test`, "tswarm.http.port": "8000" };
  const web = { "x-tswarm-process": true, command: BACKEND, ports: ["8081:8000", "8082:9"], deploy: { labels } };
  writeFileSync(file, JSON.stringify({ services: { web } }));
  await bed.point(WIKI);
  const lastLines = [
    /^wiki_web answers at https:\/\/wiki.example.test\/, [\d.]+:8081$/m,
    /^wiki_web has no certificate yet at https:\/\/lost.example.test\/: .*\n {2}Add an A or AAAA record/m,
    /^ {2}No public address is known for host1, host2\.$/m,
    /^no public address is known for host\d\n.*\n\n.* tsctl node update --label-add tswarm.public-address=ADDRESS host\d$/m,
    /^wiki_web refuses connections at [\d.]+:8082$/m,
  ];
  const deploys = async (...flags: readonly string[]): Promise<boolean> => {
    const { status, stderr } = await cluster.outcomeMeanwhile(["stack", "deploy", ...flags, "-c", file, "wiki"]);
    t.log(stderr);
    t.is(status, 0);
    t.notRegex(stderr, /answers at .*lost/);
    return lastLines.every((line) => line.test(stderr));
  };
  // On a busy machine, the program or the CA may take longer than a deployment waits.
  await cluster.until("a deployment ends with what it saw", () => deploys());
  await deploys("--strict");
  await followOuterAdvice(t, bed);
  await removeWhileConnected(t, bed);

  await bed.tsctl("ingress", "disable", "--force");
  for (const node of HOSTS) {
    await cluster.until(`${node} has closed its ports`, async () => {
      return (await bed.run(node, ["ss", "-Hltn", "sport = 80 or sport = 443"])).stdout === "";
    });
    await t.throwsAsync(bed.request(node, SHOP), { code: "ECONNREFUSED" });
  }
});

/** Removes a service whose task ignores its stop signal, while each proxy has a WebSocket to it. */
async function removeWhileConnected(t: ExecutionContext, bed: HttpsBed): Promise<void> {
  const { cluster } = bed;
  await bed.createService("chat", { host: SHOP, path: "/chat" }, [
    "--stop-signal",
    "SIGWINCH",
    "--stop-grace-period",
    "20m",
  ]);
  const untilServedBy = (service: string) =>
    bed.untilServed(SHOP, { path: "/chat", holds: ({ body }) => body.startsWith(`{"service":"${service}"`) });
  await untilServedBy("chat");
  const task = taskProcess(running(cluster, "chat")[0]!.id);
  const sockets = await Promise.all(
    HOSTS.map(async (node) => {
      using namespace = openNamespace(cluster.host(CLIENT).namespace);
      const plain = connectTcp(namespace, { address: cluster.host(node).address, port: 443 });
      const socket = connectTls({ socket: plain, servername: SHOP, ca: bed.root }).on("error", () => {});
      t.teardown(() => void socket.destroy());
      const upgrade = { connection: "Upgrade", upgrade: "websocket", "sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ==" };
      const headers = { host: SHOP, "sec-websocket-version": "13", ...upgrade };
      await once(request({ createConnection: () => socket, path: "/chat", headers }).end(), "upgrade");
      return socket.resume();
    }),
  );
  await bed.tsctl("service", "rm", "chat");
  await untilServedBy("shop");
  for (const socket of sockets) {
    // This is a text frame with a mask of zeros.
    socket.write(Buffer.from("\x81\x82\0\0\0\0hi", "latin1"));
    const [frame] = (await once(socket, "data", { signal: AbortSignal.timeout(60_000) })) as [Buffer];
    t.is(frame.subarray(2).toString(), "hi");
  }
  process.kill(task, "SIGKILL");
  await cluster.until("the WebSockets end with their task", () => sockets.every(({ readable }) => !readable));
}
