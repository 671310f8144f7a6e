/** Basic authentication in a real HAProxy. */
import test from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { basicAuth, HASHES, PASSWORD, SLOW_HASH } from "./access.js";
import { answerer, seenIn, send } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { Task } from "./tasks.js";
import { type ProxySetup, plain, wantedOf, withRules } from "./wanted.js";

const URL = "http://web.test";

function site(web: Task, users: Readonly<Record<string, string>>): ProxySetup {
  const text = Object.entries(users).map(([user, hash]) => `${user}:${hash}\n`);
  return {
    routes: [withRules(plain("web.test", "web"), basicAuth("users")), plain("open.test", "web")],
    servers: { web: [web] },
    passwordFiles: [{ secretId: "users", text: text.join("") }],
  };
}

function as(user: string, password = PASSWORD): { auth: string } {
  return { auth: `${user}:${password}` };
}

test("each hash of htpasswd admits its password and no other, and the task learns the user", async (t) => {
  const web = await Task.start(t, "web");
  const setup = site(web, { ...HASHES, Jörg: HASHES.apr1 });
  const proxy = await RunningHaproxy.start(t, setup);
  await proxy.apply(setup);
  const challenge = 'Basic realm="Restricted", charset="UTF-8"';
  t.like(await send(proxy, URL), { status: 401, headers: { "www-authenticate": challenge } });
  for (const [user, hash] of Object.entries(HASHES)) {
    for (const wrong of ["", PASSWORD.slice(0, -1), `${PASSWORD}\0x`, hash, "x".repeat(700)]) {
      t.is(await answerer(proxy, URL, as(user, wrong)), 401, `${user}:${wrong}`);
    }
  }
  const right = Buffer.from(as("bcrypt").auth).toString("base64");
  const odd = [
    "Basic",
    "Basic =",
    "Basic YmNyeXB0",
    `Bearer ${right}`,
    `Basic ${right} x`,
    `Basic ${"A".repeat(4000)}`,
  ];
  for (const authorization of [...odd, [`Basic ${right}`, "Basic eDp5"]]) {
    t.is(await answerer(proxy, URL, { headers: { Authorization: authorization } }), 401, String(authorization));
  }
  for (const user of ["nobody", "", "BCRYPT"]) t.is(await answerer(proxy, URL, as(user)), 401, user);
  t.is(web.requests, 0);

  for (const user of [...Object.keys(HASHES), "Jörg"]) {
    const { headers } = seenIn(
      await send(proxy, URL, { ...as(user), headers: { "Remote-User": "x", Remote_User: "x" } }),
    );
    t.deepEqual(
      headers.filter((line) => line.startsWith("remote")),
      [`remote-user: ${Buffer.from(user).toString("latin1")}`],
    );
  }
});

test("users go on while the agent restarts, and a changed or missing file takes effect at once", async (t) => {
  const web = await Task.start(t, "web");
  const setup = site(web, { ann: HASHES.bcrypt, bob: HASHES.apr1 });
  const proxy = await RunningHaproxy.start(t, setup);
  await proxy.apply(setup);
  t.is(await answerer(proxy, URL, as("ann")), "web");

  const control = proxy.adopt();
  t.is(await answerer(proxy, URL, as("ann")), "web");
  t.like(await send(proxy, URL, as("bob")), { status: 503, body: "503 The password cannot be checked now\n" });
  await control.apply({ ...(await control.adopted())!, servers: wantedOf(setup).servers });
  t.is(await answerer(proxy, URL, as("bob")), "web", "the new agent needs no leader");

  await proxy.apply(site(web, { bob: HASHES.apr1 }));
  t.deepEqual([await answerer(proxy, URL, as("ann")), await answerer(proxy, URL, as("bob"))], [401, "web"]);
  for (const passwordFiles of [[], [{ secretId: "users", text: `bob:${PASSWORD}` }]]) {
    await proxy.apply({ ...setup, passwordFiles });
    t.is(await answerer(proxy, URL, as("bob")), 503);
    t.regex(proxy.control.refusals.join(), /the password file of secret "users" is missing or not valid/);
  }
});

// Beside the other tests, a busy machine reaches the 20 s for which a password may wait.
test.serial("a client that guesses slow passwords holds up neither other requests nor other users", async (t) => {
  const setup = site(await Task.start(t, "web"), { slow: SLOW_HASH, ann: HASHES.apr1 });
  const proxy = await RunningHaproxy.start(t, setup);
  await proxy.apply(setup);
  const statuses: (string | number)[] = [];
  const guesses = Array.from({ length: 60 }, async (_, guess) => {
    statuses.push(await answerer(proxy, URL, { ...as("slow", `guess ${guess}`), localAddress: "127.0.0.2" }));
  });
  await until("the queue is full", () => statuses.includes(429));
  // This thread is the checker's too.
  for (let count = 0; count < 20; count++) t.is(await answerer(proxy, "http://open.test"), "web");
  const many = await Promise.all(Array.from({ length: 40 }, () => answerer(proxy, URL, as("ann"))));
  t.deepEqual(new Set(many), new Set(["web"]));
  t.true(statuses.length < guesses.length, "guesses still wait");
  await proxy.stop();
  await Promise.allSettled(guesses);
  t.deepEqual(
    statuses.filter((status) => status !== 401 && status !== 429),
    [],
  );
});
