/** Tests with a real HAProxy what a client can claim through a CDN, and the routes that admit only the CDN. */
import test from "ava";
import { answerer, seenIn, send } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { Task } from "./tasks.js";
import { plain, withRules } from "./wanted.js";

const CDN = "127.0.9.1";
const CLIENT = "203.0.113.7";

test("a client forges no header through a trusted proxy that passes them on", async (t) => {
  const routes = [
    ...["shop.test", "www.shop.test", "*.shops.test"].map((host) => plain(host, "web")),
    plain("blog.test", "blog"),
  ];
  const servers = { web: [await Task.start(t, "web")] };
  const proxy = await RunningHaproxy.start(t, { routes, servers, trustedProxies: [CDN, "192.0.2.0/24"] });
  const cases: readonly (readonly [name: string, sent: string | string[], seen?: string])[] = [
    ["x-real-ip", "10.0.0.1", CLIENT],
    ["x-real-ip", ["10.0.0.1", "10.0.0.2"], CLIENT],
    ["forwarded", "for=10.0.0.1;host=evil.test"],
    ...["prefix", "uri", "user", "ssl", "hosts"].map((name) => [`x-forwarded-${name}`, "forged"] as const),
    ["x-forwarded-port", "8443", "8443"],
    ["x-forwarded-port", "1@evil.test", "80"],
    ["x-forwarded-port", ["evil.test", "8443"], "80"],
    ["x-forwarded-host", "WWW.shop.test:8443", "WWW.shop.test:8443"],
    ["x-forwarded-host", "a.shops.test", "a.shops.test"],
    ...[
      "evil.test",
      "blog.test",
      "shop.test:1@evil.test",
      "shop.test/evil",
      "shop.test, evil.test",
      ["evil.test", "shop.test"],
    ].map((sent) => ["x-forwarded-host", sent, "shop.test"] as const),
  ];
  for (const [name, sent, seen] of cases) {
    const headers = { "x-forwarded-for": `10.0.0.1, ${CLIENT}, 192.0.2.1`, [name]: sent };
    const lines = seenIn(await send(proxy, "http://shop.test", { localAddress: CDN, headers })).headers;
    t.deepEqual(
      lines.filter((line) => line.startsWith(`${name}:`)),
      seen === undefined ? [] : [`${name}: ${seen}`],
      `${name}: ${sent}`,
    );
  }
});

test("a route can admit only connections from trusted proxies, and its allow list still sees the client", async (t) => {
  const routes = [
    plain("shop.test", "web"),
    withRules(plain("shop.test/cdn", "web"), { needsTrustedProxy: true }),
    withRules(plain("staff.test", "web"), { needsTrustedProxy: true, allowed: [CLIENT, "127.0.0.1"] }),
  ];
  const setup = { routes, servers: { web: [await Task.start(t, "web")] } };
  const proxy = await RunningHaproxy.start(t, { ...setup, trustedProxies: [CDN] });
  const through = (client: string) => ({ localAddress: CDN, headers: { "x-forwarded-for": client } });
  t.is(await answerer(proxy, "http://shop.test/cdn", through(CLIENT)), "web");
  t.is(await answerer(proxy, "http://shop.test/cdn", { ...through(CLIENT), port: proxy.ports.mapped }), "web");
  t.is(await answerer(proxy, "http://shop.test/cdn"), 403);
  t.is(await answerer(proxy, "http://shop.test/CDN"), 400);
  t.is(await answerer(proxy, "http://shop.test/cdn", { headers: { "x-forwarded-for": CDN, "x-real-ip": CDN } }), 403);
  t.is(await answerer(proxy, "http://staff.test", through(CLIENT)), "web");
  t.is(await answerer(proxy, "http://staff.test", through("203.0.113.8")), 403);
  t.is(await answerer(proxy, "http://staff.test"), 403, "a listed client that connects by itself");
  await proxy.apply(setup);
  t.is(await answerer(proxy, "http://shop.test/cdn", through(CLIENT)), 403, "no proxy is trusted");
});
