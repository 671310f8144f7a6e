/** Forward authentication in a real HAProxy. */
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { basicAuth, HASHES, LoginService, PASSWORD, SIGNED_IN } from "./access.js";
import { answerer, http2Session, type Reply, seenIn, send, sendHttp2, WebSocketClient } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { certificate, Task } from "./tasks.js";
import { type ProxySetup, plain, withRules } from "./wanted.js";

const URL = "http://web.test";
const CDN = "127.0.0.9";
const IDENTITY = ["remote-user", "x-auth-request-*", "authorization"];
const UNAVAILABLE = { status: 503, body: "503 The login service is not available\n" };

async function start(t: ExecutionContext) {
  const [web, login] = await Promise.all([Task.start(t, "web"), LoginService.start(t)]);
  const setup = {
    routes: [
      withRules(plain("web.test", "web"), login.rules(IDENTITY)),
      withRules(plain("web.test/open", "web"), { identityHeaders: IDENTITY }),
      withRules(plain("basic.test", "web"), basicAuth("users")),
      plain("plain.test", "web"),
    ],
    servers: { web: [web], login: [login.task] },
    certificates: { "web.test": certificate("web", ["web.test"]) },
    passwordFiles: [{ secretId: "users", text: `ann:${HASHES.sha1}` }],
    trustedProxies: [CDN],
  } satisfies ProxySetup;
  const proxy = await RunningHaproxy.start(t, setup);
  await proxy.apply(setup);
  return { web, login, setup, proxy };
}

/** Returns the lines that the task has got, but for those that every request has. */
function added(reply: Reply): string[] {
  return seenIn(reply).headers.filter((line) => !/^(host|cookie|x-forwarded-\w+|x-real-ip):/.test(line));
}

test("the login service is told the request as the proxy sees it, whatever the client claims", async (t) => {
  const { login, proxy } = await start(t);
  const claims = Object.fromEntries(
    [
      "X-Forwarded-Method",
      "X-Forwarded-Uri",
      "X-Forwarded-Host",
      "X_Forwarded_Uri",
      "x.forwarded.method",
      "X-Original-URL",
      "X_Original_Method",
      "X-Real-IP",
      "Forwarded",
      "X-Tswarm-Backend",
      "Remote_User",
    ].map((name) => [name, "s0"]),
  );
  const headers = {
    ...claims,
    "x-forwarded-for": "10.0.0.1, 203.0.113.1",
    authorization: "Bearer a",
    accept: ["a", "b"],
  };
  for (const [localAddress, client] of [
    ["127.0.0.2", "127.0.0.2"],
    [CDN, "203.0.113.1"],
  ]) {
    const options = { method: "PUT", body: "text", headers, localAddress, servername: "web.test" };
    t.is(await answerer(proxy, "https://WEB.test.:8443/a%20b?c=/../d", options), 302);
    t.deepEqual(login.questions.pop()?.sort(), [
      "accept: a",
      "accept: b",
      "authorization: Bearer a",
      `host: login:${login.task.port}`,
      `x-forwarded-for: ${client}`,
      "x-forwarded-host: web.test:8443",
      "x-forwarded-method: PUT",
      "x-forwarded-proto: https",
      "x-forwarded-uri: /a%20b?c=/../d",
      `x-real-ip: ${client}`,
    ]);
  }
  for (const path of ["/public/../admin", "/public/%2e%2E/admin", "/public%2f..%5cadmin", "/public/..;/admin"]) {
    t.is(await answerer(proxy, URL + path, { headers: SIGNED_IN }), 400, path);
  }
});

test("only the login service sets identity headers, also on an exempt path", async (t) => {
  const { login, proxy } = await start(t);
  const names = ["Remote-User", "REMOTE_USER", "remote.user", "Remote~User", "X_Auth_Request_Email", "Authorization"];
  const claims = Object.fromEntries(names.map((name) => [name, ["root", "root"]]));
  const headers = { ...claims, ...SIGNED_IN, connection: "Remote-User, close", "remote-users": "kept" };
  t.deepEqual(added(await send(proxy, `${URL}/open`, { headers })), ["remote-users: kept"]);
  t.is(login.questions.length, 0);
  t.deepEqual(added(await send(proxy, URL, { headers })), ["remote-users: kept", "remote-user: ann"]);

  const answer = { Authorization: "Bearer b", "X-Auth-Request-Groups": ["a", "b"], "X-Other": "c", "Remote-User": "" };
  login.answer = (_, response) => response.writeHead(202, { ...answer, "Set-Cookie": ["a=1", "b=2"] }).end("Accepted");
  const reply = await send(proxy, URL, { headers: claims });
  const lines = ["authorization: Bearer b", "x-auth-request-groups: a", "x-auth-request-groups: b", "remote-user: "];
  t.deepEqual(added(reply), lines);
  t.deepEqual(reply.headers["set-cookie"], ["a=1", "b=2"]);
});

test("a callback is answered in the check, also on the login service's own route", async (t) => {
  const { web, login, setup, proxy } = await start(t);
  const rules = login.rules(["x-forwarded-user"]);
  await proxy.apply({
    ...setup,
    routes: [withRules(plain("web.test", "web"), rules), withRules(plain("auth.test", "login"), rules)],
  });
  const callback = "/_oauth?code=a%2Fb&state=nonce:oidc:http://web.test/a/../b";
  const headers = { location: "http://web.test/", "set-cookie": ["csrf=; Max-Age=0", "session=ann; Domain=test"] };
  login.answer = (_, response) => response.writeHead(307, headers).end();
  for (const host of ["web.test", "auth.test"]) {
    const reply = await send(proxy, `http://${host}${callback}`, { headers: { cookie: "csrf=nonce" } });
    t.deepEqual(
      [reply.status, reply.headers.location, reply.headers["set-cookie"]],
      [307, headers.location, headers["set-cookie"]],
    );
    t.deepEqual(
      login.questions
        .pop()
        ?.filter((line) => /^(cookie|x-forwarded-(host|uri)):/.test(line))
        .sort(),
      ["cookie: csrf=nonce", `x-forwarded-host: ${host}`, `x-forwarded-uri: ${callback}`],
    );
  }
  t.deepEqual([web.requests, login.task.requests], [0, 2]);
  login.answer = (_, response) => response.setHeader("X-Forwarded-User", "ann@example.test").end();
  const { headers: seen } = seenIn(
    await send(proxy, URL, { localAddress: CDN, headers: { "x-forwarded-user": "root" } }),
  );
  t.deepEqual(
    seen.filter((line) => line.startsWith("x-forwarded-user")),
    ["x-forwarded-user: ann@example.test"],
  );
});

test("any other answer of the login service goes to the client", async (t) => {
  const { web, login, proxy } = await start(t);
  const page = "<p>Sign in</p>\r\n".repeat(2000);
  const cookies = ["a", "b", "c", "d"].map((name) => `${name}=${"x".repeat(4000)}; Path=/`);
  const headers = { "set-cookie": cookies, "www-authenticate": "Bearer", "content-type": "text/html" };
  const ways: Readonly<Record<string, (response: ServerResponse) => void>> = {
    length: (response) => response.writeHead(401, { ...headers, "content-length": page.length }).end(page),
    chunks: (response) => response.writeHead(401, headers).write(page.slice(0, 9), () => response.end(page.slice(9))),
    close: (response) => {
      response.useChunkedEncodingByDefault = false;
      response.writeHead(401, { ...headers, connection: "close" }).end(page);
    },
    hints: (response) => response.writeEarlyHints({ link: "</a.css>; rel=preload" }, () => ways.length?.(response)),
  };
  for (const [name, way] of Object.entries(ways)) {
    login.answer = (_, response) => way(response);
    t.like(await send(proxy, URL), { status: 401, headers, body: page }, name);
  }
  t.like(await send(proxy, URL, { method: "HEAD" }), { status: 401, body: "" });
  for (const status of [304, 403, 404, 500]) {
    login.answer = (_, response) => response.writeHead(status).end();
    t.is(await answerer(proxy, URL), status);
  }
  login.answer = (_, response) => response.writeHead(403, { "content-encoding": "gzip" }).end(page.repeat(10));
  t.like(await send(proxy, URL), { status: 403, headers: { "content-encoding": undefined }, body: "" });
  t.is(web.requests, 0);
});

test("uploads, large headers, HTTP/2 and WebSockets pass the login service", async (t) => {
  const { web, login, proxy } = await start(t);
  const session = http2Session(proxy, "web.test");
  t.teardown(() => session.destroy());
  await t.throwsAsync(WebSocketClient.open(proxy, URL), { message: /status 302/ });
  t.is((await sendHttp2(session, { ":authority": "web.test" }, "text")).status, 302);

  const token = "t".repeat(8000);
  const cookie = `renewed=${"c".repeat(4000)}`;
  login.answer = (_, response) =>
    response.writeHead(200, { "x-auth-request-token": token, "set-cookie": cookie }).end();
  const body = Buffer.alloc(4 << 20);
  const large = { cookie: `large=${"x".repeat(6000)}` };
  for (const reply of [
    await send(proxy, URL, { method: "POST", body, headers: { ...large, expect: "100-continue" } }),
    await sendHttp2(session, { ":authority": "web.test", ...large }, body),
  ]) {
    t.is(seenIn(reply).bodyBytes, body.length);
    t.true(added(reply).includes(`x-auth-request-token: ${token}`));
  }
  t.true(login.questions.at(-1)?.includes(`cookie: ${large.cookie}`));
  web.handlers.set("/large", (_, response) => response.setHeader("set-cookie", "own=1").end(body));
  t.deepEqual((await send(proxy, `${URL}/large`)).headers["set-cookie"], ["own=1", cookie]);
  const socket = await WebSocketClient.open(proxy, URL);
  t.teardown(() => socket.close());
  t.is(await socket.echo("hello"), "hello");
});

test("questions follow the tasks of the login service without a reload, and nothing passes without one", async (t) => {
  const { web, login, setup, proxy } = await start(t);
  const worker = await proxy.workerId();
  const second = await LoginService.start(t, "login2", login.task.port);
  const withTasks = (...tasks: readonly Task[]) => proxy.apply({ ...setup, servers: { web: [web], login: tasks } });
  const askOften = async () => {
    for (let count = 0; count < 10; count++) t.is(await answerer(proxy, URL, { headers: SIGNED_IN }), "web");
  };
  await withTasks(login.task, second.task);
  await askOften();
  t.deepEqual([login.questions.length, second.questions.length], [5, 5]);
  login.task.stop();
  await askOften();
  await withTasks(second.task);
  t.is(await proxy.workerId(), worker);

  const before = web.requests;
  for (const bytes of ["", "HTTP/1.1 200 OK\r\nRemote-User: ann\r\n", "200\r\n\r\n"]) {
    second.answer = ({ socket }) => socket.end(bytes);
    t.like(await send(proxy, URL, { headers: SIGNED_IN }), UNAVAILABLE, bytes);
  }
  await withTasks();
  t.like(await send(proxy, URL, { headers: SIGNED_IN }), UNAVAILABLE);
  t.is(web.requests, before);
});

test("a login service outside of the cluster is asked by HTTPS, and only with a valid certificate", async (t) => {
  const { pem } = certificate("outside", ["outside.test"]);
  const outside = createServer({ key: pem, cert: pem }, (_, response) =>
    response.setHeader("remote-user", "ann").end(),
  );
  t.teardown(() => outside.close().closeAllConnections());
  await once(outside.listen(0, "127.0.0.1"), "listening");
  const url = `https://127.0.0.1:${(outside.address() as AddressInfo).port}/`;
  const asking = (host: string, skipsVerification: boolean) =>
    withRules(plain(host, "web"), {
      identityHeaders: ["remote-user"],
      forwardAuth: { serviceId: "", upstream: { url, skipsVerification } },
    });
  const setup = {
    routes: [asking("checked.test", false), asking("unchecked.test", true)],
    servers: { web: [await Task.start(t, "web")] },
  };
  const proxy = await RunningHaproxy.start(t, setup);
  await proxy.apply(setup);
  t.deepEqual(added(await send(proxy, "http://unchecked.test")), ["remote-user: ann"]);
  t.like(await send(proxy, "http://checked.test"), UNAVAILABLE);
});

const FAULTS: readonly (readonly [name: string, from: RegExp, to: string])[] = [
  ["after an error in Lua", /core\.tcp\(\)/, 'error("planted")'],
  ["without Lua", /feature\(LUA\)/g, "feature(NONE)"],
];

for (const [name, from, to] of FAULTS) {
  test(`${name}, protected routes are closed and others are served`, async (t) => {
    const { web, proxy } = await start(t);
    const { config, accessScript, backends } = proxy.paths;
    await proxy.stop();
    for (const file of [config, accessScript, ...readdirSync(backends).map((one) => `${backends}/${one}`)]) {
      writeFileSync(file, readFileSync(file, "utf8").replace(from, to));
    }
    await proxy.launch();
    t.is(await answerer(proxy, URL, { headers: SIGNED_IN }), 503);
    t.is(await answerer(proxy, "http://basic.test", { auth: `ann:${PASSWORD}` }), 503);
    t.is(web.requests, 0);
    await until("the others are served", async () => (await answerer(proxy, "http://plain.test")) === "web");
  });
}
