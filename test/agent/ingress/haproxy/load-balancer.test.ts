/** Real proxies behind a real HAProxy, on loopback. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { Agent } from "node:http";
import { Agent as TlsAgent } from "node:https";
import { connect } from "node:net";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { LineMaker } from "../../../../src/agent/ingress/access-log/line-maker.js";
import { observeLastHeader, type Sighting } from "../../../../src/agent/ingress/haproxy/failed-connections.js";
import { HEALTH_PATH } from "../../../../src/agent/ingress/haproxy/request-rules.js";
import { RefusedSender_Fault as Fault } from "../../../../src/api/generated/tswarm/v1/access_log.js";
import { pause } from "../../../../src/async/timeout.js";
import { LoadBalancer, RECIPE } from "../../../https/load-balancer.js";
import { ownLoopbackAddress } from "../../../loopback-address.js";
import { answerer, type Options, seenIn, send, servedCertificate } from "./clients.js";
import { IPV6_LOOPBACK, RunningHaproxy } from "./running-haproxy.js";
import { certificate, Task } from "./tasks.js";
import { type ProxySetup, plain, route, wantedOf, withRules } from "./wanted.js";

const BALANCER = "127.0.9.2";
const CDN = "127.0.9.1";
const FORGED = { "x-forwarded-for": "10.0.0.1", "x-real-ip": "10.0.0.1" };
const FIRST_PORT = 18_000;
const REQUEST_INTERVAL_MS = 20;

async function site(t: ExecutionContext, more: ProxySetup = {}) {
  return {
    servers: { web: [await Task.start(t, "web")] },
    certificates: { "tls.test": certificate("tls", ["tls.test"]) },
    ...more,
    routes: [plain("shop.test", "web"), route("tls.test", "web"), ...(more.routes ?? [])],
  };
}

/** Starts a proxy whose access log and refusals are collected. */
async function logging(t: ExecutionContext, setup: ProxySetup) {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  t.teardown(() => void socket.close());
  await once(socket, "listening");
  const seen = { log: "", refusals: [] as string[], sightings: [] as Sighting[] };
  const onRefusal = (cause: string, _: string, host: string, sighting?: Sighting) => {
    seen.refusals.push(`${cause} ${host}`.trim());
    if (sighting) seen.sightings.push(sighting);
  };
  const maker = new LineMaker("host1", {}, onRefusal, () => {});
  socket.on("message", (datagram) => {
    maker.add(datagram, datagram.length - 1);
    seen.log += maker.take().text.toString();
  });
  return { proxy: await RunningHaproxy.start(t, setup, { logPort: socket.address().port }), seen };
}

/** Starts a load balancer with a port for each way, at which it takes every client for the given one. */
async function inFront(t: ExecutionContext, ways: readonly (readonly [client: string, server: string])[]) {
  const host = ownLoopbackAddress();
  const sections = ways.map(
    ([client, server], at) => `listen way${at}
  bind ${host}:${FIRST_PORT + at}
  tcp-request connection set-src ${client.includes(":") ? "ipv6" : "ipv4"}(${client})
  server node ${server}`,
  );
  const timeouts = ["connect", "client", "server"].map((one) => `  timeout ${one} 5m`);
  await LoadBalancer.start(t, ["defaults", ...timeouts, ...sections].join("\n"));
  return ways.map((_, at) => ({ host, port: FIRST_PORT + at }));
}

function sending(port: number, version = "send-proxy-v2"): string {
  return `127.0.0.1:${port} source ${BALANCER} ${version}`;
}

async function clientOf(proxy: RunningHaproxy, url: string, options: Options): Promise<string | undefined> {
  const { headers } = seenIn(await send(proxy, url, { headers: FORGED, ...options }));
  return headers.find((line) => line.startsWith("x-real-ip: "))?.slice("x-real-ip: ".length);
}

test("the header names the client, in both versions and families, also when the sender is trusted", async (t) => {
  const senders = [BALANCER, IPV6_LOOPBACK];
  const { proxy, seen } = await logging(t, {
    ...(await site(t)),
    senders,
    trustedProxies: senders,
    accessLog: { hasQueries: false, serviceNames: {} },
  });
  const { http, https, ipv6, mapped } = proxy.ports;
  const cases = ["send-proxy", "send-proxy-v2"].flatMap((version) =>
    ["203.0.113.7", "2001:db8::7", "::ffff:203.0.113.8"].flatMap((client) => [
      { client, url: "http://shop.test", server: sending(http, version) },
      { client, url: "http://shop.test", server: sending(mapped, version) },
      { client, url: "http://shop.test", server: `${IPV6_LOOPBACK}:${ipv6} ${version}` },
      { client, url: "https://tls.test", server: sending(https, version) },
    ]),
  );
  const ways = await inFront(
    t,
    cases.map(({ client, server }) => [client, server] as const),
  );
  for (const [at, { client, url, server }] of cases.entries()) {
    const expected = client.replace("::ffff:", "");
    t.is(await clientOf(proxy, `${url}/${at}`, ways[at]!), expected, server);
    const line = () => seen.log.split("\n").find((one) => one.includes(`"path":"/${at}"`));
    await until("the request is logged", () => line() !== undefined);
    t.like(JSON.parse(line()!), { client: expected });
  }
});

test("rules go by the client in the header, but listen by the node's address, also through an old worker", async (t) => {
  const rules = {
    allow: { allowed: ["203.0.113.7", BALANCER] },
    limit: { rateLimit: { requests: 1, periodSeconds: 3600 } },
    cdn: { needsTrustedProxy: true },
    node: { listenAddresses: ["127.0.0.1"] },
  };
  const setup = await site(t, {
    routes: Object.entries(rules).map(([name, one]) => withRules(plain(`${name}.test`, "web"), one)),
    senders: [BALANCER],
    trustedProxies: ["192.0.2.1"],
  });
  const proxy = await RunningHaproxy.start(t, setup);
  const clients = ["203.0.113.7", "2001:db8::7", "192.0.2.1"];
  const ways = await inFront(
    t,
    clients.map((client) => [client, sending(proxy.ports.http)] as const),
  );
  const answers = (name: string) => Promise.all(ways.map((way) => answerer(proxy, `http://${name}.test`, way)));
  t.deepEqual(await answers("allow"), ["web", 403, 403]);
  t.deepEqual(
    [await answers("limit"), await answers("limit")],
    [
      ["web", "web", "web"],
      [429, 429, 429],
    ],
  );
  t.deepEqual(await answers("cdn"), [403, 403, "web"]);
  t.deepEqual(await answers("node"), ["web", "web", "web"]);

  const kept = ways.map((way) => ({ ...way, agent: new Agent({ keepAlive: true }) }));
  for (const { agent } of kept) t.teardown(() => agent.destroy());
  const named = () => Promise.all(kept.map((way) => clientOf(proxy, "http://node.test", way)));
  const expected = ["203.0.113.7", "2001:db8::7", "10.0.0.1"];
  t.deepEqual(await named(), expected);
  await proxy.control.reload();
  t.deepEqual(await named(), expected);
});

test("only a listed sender can send the header, and it has to", async (t) => {
  const setup = await site(t, { trustedProxies: [CDN] });
  const { proxy, seen } = await logging(t, setup);
  const statusFrom = async (localAddress: string, header = "PROXY TCP4 10.0.0.1 127.0.0.1 5000 80\r\n") => {
    const socket = connect({ host: "127.0.0.1", port: proxy.ports.http, localAddress });
    socket.write(`${header}GET / HTTP/1.1\r\nhost: shop.test\r\nconnection: close\r\n\r\n`);
    let answer = "";
    socket
      .on("error", () => {})
      .on("data", (chunk) => {
        answer += chunk;
      });
    await new Promise((resolve) => socket.on("close", resolve));
    return answer.split(" ")[1] ?? "closed";
  };
  t.is(await statusFrom(BALANCER), "400", "nobody can by default");
  await proxy.apply({ ...setup, senders: [BALANCER] });
  t.is(await statusFrom(BALANCER), "200");
  t.is(await statusFrom(BALANCER, "PROXY UNKNOWN\r\n"), "200", "a health check may name no client");
  t.deepEqual([await statusFrom("127.0.0.1"), await statusFrom(CDN)], ["400", "400"]);
  t.is(await clientOf(proxy, "http://shop.test", {}), "127.0.0.1");
  t.is(await statusFrom(BALANCER, ""), "closed");
  await until("the missing header is counted", () => seen.refusals.includes("proxy-header"));

  const [way] = await inFront(t, [["203.0.113.7", sending(proxy.ports.http)]]);
  const client = connect(way!.port, way!.host);
  client.write("PROXY TCP4 10.0.0.1 127.0.0.1 5000 80\r\nGET / HTTP/1.1\r\nhost: shop.test\r\n\r\n");
  t.regex(String((await once(client, "data"))[0]), /^HTTP\/1.1 400/, "a second header is not read");
  client.destroy();
  await proxy.apply(setup);
  t.is(await statusFrom(BALANCER), "400");
});

test("a sender that disagrees about the header is named, on both ports and in both versions", async (t) => {
  const setup = await site(t, { trustedProxies: [CDN] });
  const { proxy, seen } = await logging(t, setup);
  const { http, https, mapped } = proxy.ports;
  const fail = async (url: string, options: Options, cause: string): Promise<readonly Sighting[]> => {
    t.not(await answerer(proxy, url, options).catch(String), "web");
    await until(`${cause} is counted`, () => seen.refusals.length > 0);
    t.deepEqual(seen.refusals.splice(0), [cause]);
    return seen.sightings.splice(0);
  };
  for (const version of ["send-proxy", "send-proxy-v2"]) {
    const [tls, ...others] = await inFront(
      t,
      [https, http, mapped].map((port) => ["203.0.113.7", sending(port, version)]),
    );
    t.deepEqual(await fail("https://tls.test", tls!, "tls-handshake"), [{ address: BALANCER, fault: Fault.NOT_TLS }]);
    for (const way of others) {
      await fail("http://shop.test", way, "unreadable-request");
      t.like(await observeLastHeader(proxy.options.folder), { address: BALANCER, fault: Fault.UNEXPECTED_HEADER });
    }
  }
  t.deepEqual(await fail("http://shop.test", { port: https }, "tls-handshake"), [], "HTTP on the port of TLS");
  await fail("https://tls.test", { port: http }, "unreadable-request");
  t.is(await observeLastHeader(proxy.options.folder), undefined, "TLS on the port of HTTP");
  // This connection is closed after its handshake, and is no malformed request.
  await t.throwsAsync(send(proxy, "https://tls.test", { servername: "" }), { message: /hang up|ECONNRESET|EPIPE/ });

  await proxy.apply({ ...setup, senders: [BALANCER] });
  for (const url of ["http://shop.test", "https://tls.test"]) {
    t.deepEqual(await fail(url, { localAddress: BALANCER }, "proxy-header"), [
      { address: BALANCER, fault: Fault.MISSING_HEADER },
    ]);
  }
});

test("TLS without SNI is accepted from proxies in front, and from nobody else", async (t) => {
  const setup = await site(t);
  const proxy = await RunningHaproxy.start(t, setup);
  const status = (options: Options, url = "https://tls.test") =>
    send(proxy, url, { servername: "", ...options }).then(
      (reply) => reply.status,
      () => "closed",
    );
  t.is(await status({ localAddress: CDN }), "closed");
  await proxy.apply({ ...setup, trustedProxies: [CDN], senders: [BALANCER] });
  const [way] = await inFront(t, [["203.0.113.7", sending(proxy.ports.https)]]);
  for (const options of [{ localAddress: CDN }, way!]) {
    t.deepEqual([await status(options), await status(options, `https://192.0.2.1${HEALTH_PATH}`)], [200, 200]);
  }
  for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
    const statuses = ["", "other.test", "tls.test"].map((servername) => status({ servername, maxVersion }));
    t.deepEqual(await Promise.all(statuses), ["closed", "closed", 200]);
    const agent = new TlsAgent({ maxVersion });
    const resuming = { servername: "tls.test", agent };
    t.deepEqual([await status(resuming), await status(resuming)], [200, 200], "a resumed session");
  }
  t.is(await servedCertificate(proxy, ""), "no-such-host", "no site's certificate is given away");
});

test("a redirect is counted as a loop when a proxy that is not trusted says that its client uses HTTPS", async (t) => {
  const { proxy, seen } = await logging(t, await site(t, { trustedProxies: [CDN] }));
  const headers = { "x-forwarded-proto": "https" };
  t.is(await answerer(proxy, "http://tls.test"), 308);
  t.is(await answerer(proxy, "http://shop.test", { headers }), "web");
  t.is(await answerer(proxy, "https://tls.test", { headers }), "web");
  t.is(await answerer(proxy, "http://tls.test", { headers, localAddress: CDN }), "web");
  t.is(await answerer(proxy, "http://tls.test", { headers }), 308);
  t.is(await answerer(proxy, "http://other.test"), 404);
  await until("both are counted", () => seen.refusals.length >= 2);
  t.deepEqual(seen.refusals.sort(), ["no-route other.test", "redirect-loop tls.test"]);
});

test("with the guide's recipe the CA is answered, and no request fails while each node stops in turn", async (t) => {
  const setup = await site(t, { senders: [BALANCER], challenges: [{ token: "t", answer: "t.a" }] });
  // An address of its own keeps a node's ports free while it is stopped.
  const addresses = [ownLoopbackAddress(), ownLoopbackAddress()];
  const nodes = await Promise.all(addresses.map((address) => RunningHaproxy.start(t, setup, {}, address)));
  const host = ownLoopbackAddress();
  const config = RECIPE.replace(/inter 5s(.*)/, `inter 300ms$1 source ${BALANCER}\n  timeout check 1m`)
    .replace(/bind :::(\d+).*/g, (_, port) => `bind ${host}:${FIRST_PORT + Number(port)}`)
    .replace(/server host(\d) \S+:(\d+)/g, (_, number, port) => {
      const { http, https } = nodes[number - 1]!.ports;
      return `server host${number} ${addresses[number - 1]}:${port === "80" ? http : https} port ${http}`;
    });
  const balancer = await LoadBalancer.start(t, config);
  const challenge = await send(nodes[0]!, "http://tls.test/.well-known/acme-challenge/t", {
    host,
    port: FIRST_PORT + 80,
  });
  t.is(challenge.body, "t.a");

  const clients = [true, true, true, false].map((keepAlive) => ({ keepAlive, answers: [] as (string | number)[] }));
  let isOver = false;
  const load = clients.map(async ({ keepAlive, answers }) => {
    const agent = new TlsAgent({ keepAlive });
    const options = { host, port: FIRST_PORT + 443, agent, method: "POST", body: "order" };
    while (!isOver) {
      answers.push(await answerer(nodes[0]!, "https://tls.test", options).catch(String));
      await pause(REQUEST_INTERVAL_MS);
    }
    agent.destroy();
  });
  try {
    for (const [at, node] of nodes.entries()) {
      await node.apply({ ...setup, isDrained: at === 0, isStopping: true });
      await balancer.untilIs(`host${at + 1}`, "DOWN");
      const counts = clients.map(({ answers }) => answers.length);
      await until("no new connection is on its way there", () =>
        clients.every(({ answers }, one) => answers.length > counts[one]!),
      );
      await node.stop("SIGUSR1");
      await node.control.writeFiles(wantedOf(setup));
      await node.launch({ ...node.ports, ipv6: 0, mapped: 0 });
      await balancer.untilIs(`host${at + 1}`, "UP");
    }
  } finally {
    isOver = true;
    await Promise.all(load);
  }
  t.deepEqual([...new Set(clients.flatMap(({ answers }) => answers))], ["web"]);
});
