/** Tests what the proxies of three nodes serve under faults, and how `ingress ls` and `why` explain what they do not. Needs root. */
import { execFileSync } from "node:child_process";
import test, { type ExecutionContext } from "ava";
import { listenTcp, openNamespace } from "../../netns/index.js";
import { HEALTH_PATH } from "../../src/agent/ingress/haproxy/request-rules.js";
import { CertificateCause } from "../../src/api/generated/tswarm/v1/ingress.js";
import { AcmeRelay } from "./acme-relay.js";
import { CLIENT } from "./bed.js";
import { THREE_HOSTS, useHttpsBed } from "./use-bed.js";

const SHOP = "shop.example.test";
const bed = useHttpsBed(test, "hf", { hosts: THREE_HOSTS });
let relay: AcmeRelay;

test.serial.before(async () => {
  relay = await AcmeRelay.start(bed());
});
test.after.always(() => relay?.stop());

/** Returns all that tsctl prints, on one line. */
async function said(...args: readonly string[]): Promise<string> {
  const { stdout, stderr } = await bed().cluster.outcomeMeanwhile(args);
  return `${stdout} ${stderr}`.replace(/\s+/g, " ");
}

/** Routes a name that gets no certificate, and checks the explanation. */
async function explains(t: ExecutionContext, service: string, cause: CertificateCause, words: RegExp): Promise<void> {
  const name = `${service}.example.test`;
  await bed().createService(service, { host: name });
  t.teardown(async () => void (await bed().tsctl("service", "rm", service)));
  const problem = async () => (await bed().status()).certificates.find(({ host }) => host === name)?.problem;
  await bed().cluster.until(`${name} has a problem`, async () => (await problem()) !== undefined);
  t.is((await problem())?.cause, cause);
  for (const command of [["ingress", "ls"], ["why", service], ["why"]]) {
    const text = await said(...command);
    t.regex(text, words, command.join(" "));
  }
}

test.serial("a node without HAProxy says what to install, and serves once it is installed", async (t) => {
  const program = execFileSync("sh", ["-c", "command -v haproxy"], { encoding: "utf8" }).trim();
  bed().cluster.run("host3", ["mount", "--bind", "/dev/null", program]);
  const { status, stderr } = await bed().cluster.outcomeMeanwhile(bed().enableArguments(relay));
  t.is(status, 1);
  t.regex(stderr, /host3.*install haproxy/s);
  await bed().point(SHOP, ["host1", "host2"]);
  await bed().createService("shop", { host: SHOP }, ["--mode", "global"]);
  await bed().untilServed(SHOP, { nodes: ["host1", "host2"] });
  t.regex(await said("ingress", "ls"), /host3.*install haproxy/);
  t.regex(await said("why"), /host3.*install haproxy/);

  bed().cluster.run("host3", ["umount", program]);
  await bed().untilServed(SHOP);
});

test.serial("a name that points elsewhere is explained, and the CA is not asked", async (t) => {
  const { namespace: name, address } = bed().cluster.host(CLIENT);
  using namespace = openNamespace(name);
  const other = await listenTcp(namespace, { address, port: 80 }, (socket) => {
    socket.on("error", () => socket.destroy());
    socket.once("data", () => socket.end("HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n"));
  });
  t.teardown(() => void other.close());
  const orders = bed().pebble.orders();
  await bed().point("moved.example.test", [CLIENT]);
  await explains(
    t,
    "moved",
    CertificateCause.CERTIFICATE_POINTS_ELSEWHERE,
    new RegExp(`points to ${address}.*A record`),
  );
  t.is(bed().pebble.orders(), orders);
});

test.serial("a closed port 80 is explained, and the CA is not asked", async (t) => {
  t.teardown(bed().cluster.block("host2", { port: 80, direction: "in" }));
  const orders = bed().pebble.orders();
  await bed().point("closed.example.test", ["host2"]);
  await explains(t, "closed", CertificateCause.CERTIFICATE_PORT_CLOSED, /port 80 of closed.example.test is closed/);
  t.is(bed().pebble.orders(), orders);
});

test.serial("a rate limit is explained, and nothing is ordered before its end", async (t) => {
  let refusals = 0;
  relay.intercept = ({ step, response }) => {
    if (step !== "new order") return false;
    refusals++;
    const problem = { type: "urn:ietf:params:acme:error:rateLimited", detail: "too many certificates already issued" };
    response.writeHead(429, { "content-type": "application/problem+json", "retry-after": "7200" });
    response.end(JSON.stringify(problem));
    return true;
  };
  const begunMs = Date.now();
  await bed().point("limited.example.test");
  await explains(t, "limited", CertificateCause.CERTIFICATE_RATE_LIMITED, /too many certificates already issued/);
  const { nextAttempt } = (await bed().status()).certificates.find(({ host }) => host === "limited.example.test")!;
  t.true(nextAttempt!.seconds >= Math.floor(begunMs / 1000) + 7200);
  t.is(refusals, 1);
});

test.serial("without a manager the proxies serve on, and a node that loses power leaves their rotation", async (t) => {
  const { cluster } = bed();
  const sandboxOf = (node: string) => `/run/netns/tsw-${cluster.nodeId(node).slice(0, 8)}-sbx-ingress`;
  /** Returns the nodes whose tasks answer some rounds of requests, and the errors. */
  const rotation = async (node: string) => {
    const answers = Array.from({ length: 12 }, () => bed().echo(node, SHOP, { timeoutMs: 3000 }));
    const nodes = await Promise.all(answers.map((answer) => answer.then(({ node }) => node, String)));
    return [...new Set(nodes)].sort().join();
  };
  const untilRotation = async (nodes: readonly string[], wanted: readonly string[]) => {
    for (const node of nodes) {
      await cluster.until(`${node} uses ${wanted.join()}`, async () => (await rotation(node)) === wanted.join());
    }
  };
  await untilRotation(THREE_HOSTS, THREE_HOSTS);

  // Requests that are never answered. Those of host1 are in an old worker of host3's proxy, as after any change of rules.
  const ended: number[] = [];
  const slow = () =>
    bed()
      .request("host3", SHOP, { path: "/?wait=600000" })
      .then(({ status }) => ended.push(status), String);
  const sockets = ["nsenter", `--net=${sandboxOf("host3")}`, "ss", "-Htn", "state", "established", "dport", "8000"];
  const connections = async () => (await bed().run("host3", sockets)).stdout.split("\n").length - 1;
  await cluster.until("the proxy has no idle connection", async () => (await connections()) === 0);
  for (let count = 0; count < 6; count++) void slow();
  await cluster.until("each task has two requests", async () => (await connections()) === 6);
  await bed().setLabel("shop", "header.x-reloaded", "yes");
  const headers = () => bed().curl(...bed().via("host3"), "--head", `https://${SHOP}`);
  await cluster.until("the proxy has reloaded", async () => (await headers()).includes("x-reloaded"));
  await cluster.until("the proxy has no idle connection", async () => (await connections()) === 6);

  const cutMs = performance.now();
  await cluster.powerOff("host1");
  await cluster.until("the requests to host1 have ended", () => ended.length >= 2);
  t.log(`requests to the dead host ended after ${Math.round(performance.now() - cutMs)} ms`);
  t.true(performance.now() - cutMs < 15_000, "keep-alive probes alone take half a minute");
  t.deepEqual([ended, await connections()], [[502, 502], 4]);
  const others = ["host2", "host3"];
  await untilRotation(others, others);
  // HAProxy tries another task when it cannot connect, so answers alone do not show that the node has left.
  const triesOnlyOthers = async (node: string) => {
    const sandbox = sandboxOf(node);
    const failedAttempts = async () => {
      const { stdout } = await bed().run(node, ["nsenter", `--net=${sandbox}`, "nstat", "-asz", "TcpAttemptFails"]);
      return /TcpAttemptFails +(\d+)/.exec(stdout)![1];
    };
    const before = await failedAttempts();
    return (await rotation(node)) === others.join() && (await failedAttempts()) === before;
  };
  for (const node of others) await cluster.until(`${node} no longer tries host1`, () => triesOnlyOthers(node));

  await cluster.stopDaemon("host2", "SIGKILL");
  t.is((await bed().request("host2", SHOP)).status, 200, "without its agent");
  await cluster.startDaemon("host2");
  await untilRotation(others, others);

  cluster.heal("host1");
  await cluster.startDaemon("host1");
  await cluster.untilReady();
  await untilRotation(THREE_HOSTS, THREE_HOSTS);
});

test.serial("the health URL fails while the node is drained, and its proxy serves on", async (t) => {
  const urls = [`http://${bed().cluster.host("host3").address}`, `https://${SHOP}`].map((one) => one + HEALTH_PATH);
  const until = (wanted: string) =>
    bed().cluster.until(
      `the health is ${wanted}`,
      async () =>
        (await bed().curl(...bed().via("host3"), "--write-out", "%{http_code} ", ...urls)) === wanted.repeat(2),
    );
  await until("ok\n200 ");
  await bed().tsctl("node", "update", "--availability", "drain", "host3");
  await until("drained\n503 ");
  t.is((await bed().request("host3", SHOP)).status, 200);
  await bed().tsctl("node", "update", "--availability", "active", "host3");
  await until("ok\n200 ");
});
