/** Allow lists and rate limits in a real HAProxy. */
import test from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { answerer, type Options, send } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { Task } from "./tasks.js";
import { plain, withRules } from "./wanted.js";

const CDN = "127.0.0.9";

function through(forwardedFor: string | string[]): Options {
  return { localAddress: CDN, headers: { "x-forwarded-for": forwardedFor } };
}

test("an allow list admits its addresses, and believes only trusted proxies about a client's", async (t) => {
  const many = Array.from({ length: 100 }, (_, index) => `198.18.${index}.0/24`);
  const allowed = ["127.0.0.2", CDN, "10.0.0.0/8", "2001:db8::/32", ...many];
  const proxy = await RunningHaproxy.start(t, {
    routes: [
      withRules(plain("web.test", "web"), { allowed }),
      withRules(plain("six.test", "web"), { allowed: ["::/0"] }),
    ],
    servers: { web: [await Task.start(t, "web")] },
    trustedProxies: [CDN, "192.0.2.0/24"],
  });
  const cases: readonly (readonly [string, Options, boolean])[] = [
    ["a listed address", { localAddress: "127.0.0.2" }, true],
    ["the same on an IPv6 socket", { localAddress: "127.0.0.2", port: proxy.ports.mapped }, true],
    ["another address", {}, false],
    ["its own claims", { headers: { "x-forwarded-for": "10.0.0.1", "x-real-ip": "10.0.0.1" } }, false],
    ["the trusted proxy itself", { localAddress: CDN }, true],
    ["a forwarded address", through("10.0.0.1"), true],
    ["the end of a long list", through("198.18.99.1"), true],
    ["a forwarded IPv6 address", through("2001:db8::1"), true],
    ["a forwarded address with a port", through("10.0.0.1:5000"), true],
    ["a forwarded address in the form of IPv6", through("::ffff:10.0.0.1"), true],
    ["two trusted proxies", through("10.0.0.1, 192.0.2.1"), true],
    ["a forwarded stranger", through("203.0.113.1"), false],
    ["a stranger's claim", through("10.0.0.1, 203.0.113.1"), false],
    ["a claim in a line of its own", through(["10.0.0.1", "203.0.113.1"]), false],
    ["a client that the trusted proxy cannot name", through("10.0.0.1, unknown"), false],
    ["an IPv6 address that holds a listed one", through("2002:a00:1::1"), false],
  ];
  for (const [name, options, isAdmitted] of cases) {
    t.is(await answerer(proxy, "http://web.test", options), isAdmitted ? "web" : 403, name);
  }
  t.is(await answerer(proxy, "http://six.test"), 403);
  t.is(await answerer(proxy, "http://six.test", through("2001:db8::1")), "web");
});

test("a rate limit counts the admitted requests of each client, an IPv6 client by its /64", async (t) => {
  const web = await Task.start(t, "web");
  const target = { port: web.port, isH2c: false };
  const limited = (host: string, requests: number, periodSeconds: number) =>
    withRules(plain(`${host}.test`, "web"), { rateLimit: { requests, periodSeconds } }, { route: host, target });
  const proxy = await RunningHaproxy.start(t, {
    routes: [limited("a", 2, 3600), limited("b", 2, 3600), limited("second", 1, 1)],
    servers: { web: [web] },
    trustedProxies: [CDN],
  });
  const answers = async (host: string, ...clients: readonly Options[]) => {
    const found = [];
    for (const options of clients) found.push(await answerer(proxy, `http://${host}.test`, options));
    return found;
  };
  const claim = { headers: { "x-forwarded-for": "10.0.0.1" } };
  t.deepEqual(await answers("a", {}, {}, claim, { localAddress: "127.0.0.2" }), ["web", "web", 429, "web"]);
  t.like(await send(proxy, "http://a.test"), { status: 429, headers: { "retry-after": "3600" } });
  t.deepEqual(await answers("b", {}), ["web"], "each route has its own counts");
  const ipv6 = ["2001:db8::1", "2001:db8::2", "2001:db8::ffff:3", "2001:db8:0:1::1"].map(through);
  t.deepEqual(await answers("a", ...ipv6), ["web", "web", 429, "web"]);
  const mapped = ["::ffff:10.0.0.1", "10.0.0.1", "::ffff:10.0.0.1", "::ffff:10.0.0.2"].map(through);
  t.deepEqual(await answers("a", ...mapped), ["web", "web", 429, "web"]);

  // These would go on failing if refused requests counted.
  await until("a request is refused", async () => (await answerer(proxy, "http://second.test")) === 429);
  await until("the next is admitted", async () => (await answerer(proxy, "http://second.test")) === "web");
});
