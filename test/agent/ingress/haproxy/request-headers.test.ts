/** Request headers that a route sets and removes, in a real HAProxy. */
import test from "ava";
import { basicAuth, HASHES, LoginService, PASSWORD, SIGNED_IN } from "./access.js";
import { answerer, http2Session, seenIn, send, sendHttp2, WebSocketClient } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { certificate, Task } from "./tasks.js";
import { plain, route, withRules } from "./wanted.js";

function headersOf(values: Readonly<Record<string, string>>) {
  return { requestHeaders: Object.entries(values).map(([name, value]) => ({ name, value })) };
}

test("a header replaces the client's in all spellings, and its value stays text", async (t) => {
  const text = `a "b" 'c' #d \\e $HOME \${f} %[src] %ci if { g }`;
  const rules = headersOf({ "x-user": text, x_gone: "", "x-forwarded-proto": "https", host: "inside.test:81" });
  const proxy = await RunningHaproxy.start(t, {
    routes: [withRules(route("web.test", "web"), rules), withRules(plain("plain.test", "web"), rules)],
    servers: { web: [await Task.start(t, "web")] },
    certificates: { "web.test": certificate("web", ["web.test"]) },
  });
  const claims = { "x-user": ["a", "b"], x_user: "c", "x-gone": "d", "x.gone": "e", "x-users": "kept" };
  const session = http2Session(proxy, "web.test");
  t.teardown(() => session.destroy());
  const replies = {
    "plain.test": await send(proxy, "http://plain.test/a", { headers: { ...claims, connection: "X-User, close" } }),
    "web.test": await sendHttp2(session, { ":authority": "web.test", ":path": "/a", ...claims }),
  };
  for (const [host, reply] of Object.entries(replies)) {
    const { url, headers } = seenIn(reply);
    t.is(url, "/a");
    t.deepEqual(headers.filter((line) => !/^x-(forwarded-(for|port)|real-ip):/.test(line)).sort(), [
      "host: inside.test:81",
      `x-forwarded-host: ${host}`,
      "x-forwarded-proto: https",
      `x-user: ${text}`,
      "x-users: kept",
    ]);
  }
  const socket = await WebSocketClient.open(proxy, "http://plain.test");
  t.teardown(() => socket.close());
  t.is(await socket.echo("hello"), "hello");
});

test("the password and the login service see the client's Authorization, and the task does not", async (t) => {
  const [web, login] = await Promise.all([Task.start(t, "web"), LoginService.start(t)]);
  const setup = {
    routes: [
      withRules(plain("basic.test", "web"), { ...basicAuth("users"), ...headersOf({ authorization: "" }) }),
      withRules(plain("login.test", "web"), { ...login.rules(), ...headersOf({ authorization: "Bearer own" }) }),
    ],
    servers: { web: [web], login: [login.task] },
    passwordFiles: [{ secretId: "users", text: `ann:${HASHES.sha1}` }],
  };
  const proxy = await RunningHaproxy.start(t, setup);
  await proxy.apply(setup);
  const authorization = `Basic ${Buffer.from(`ann:${PASSWORD}`).toString("base64")}`;
  const seenAt = async (url: string) =>
    seenIn(await send(proxy, url, { headers: { authorization, ...SIGNED_IN } })).headers.filter((line) =>
      /^(authorization|remote-user):/.test(line),
    );
  t.is(await answerer(proxy, "http://basic.test"), 401);
  t.deepEqual(await seenAt("http://basic.test"), ["remote-user: ann"]);
  t.deepEqual(await seenAt("http://login.test"), ["remote-user: ann", "authorization: Bearer own"]);
  t.true(login.questions.pop()?.includes(`authorization: ${authorization}`));
});

test("a node closes a route with a header that the managers would have refused", async (t) => {
  const faults: Record<string, string>[] = [
    { "x-a": "b\n  http-request allow" },
    { "x a": "b" },
    { content_length: "0" },
    { host: "" },
  ];
  const routes = faults.map((values, at) => withRules(plain(`h${at}.test`, "web"), headersOf(values)));
  const proxy = await RunningHaproxy.start(t, { routes, servers: { web: [await Task.start(t, "web")] } });
  for (const { host } of routes) t.is(await answerer(proxy, `http://${host}`), 503, host);
  t.deepEqual(
    proxy.control.refusals,
    routes.map(({ host }) => `the route ${host}/ is closed: its list of request headers is not valid`),
  );
});
