/** Changes the access rules of a real HAProxy while signed-in users and strangers send requests. */
import { Agent } from "node:http";
import test from "ava";
import { until } from "../../scripts/fabric/poll.js";
import type { RouteRules } from "../../src/api/generated/tswarm/v1/route_rules.js";
import { basicAuth, HASHES, LoginService, PASSWORD, SIGNED_IN } from "../agent/ingress/haproxy/access.js";
import { answerer, type Options } from "../agent/ingress/haproxy/clients.js";
import { RunningHaproxy } from "../agent/ingress/haproxy/running-haproxy.js";
import { Task } from "../agent/ingress/haproxy/tasks.js";
import { type ProxySetup, plain, withRules } from "../agent/ingress/haproxy/wanted.js";

const URL = "http://web.test";
const ANN = { auth: `ann:${PASSWORD}`, headers: SIGNED_IN };
const CHANGES = 100;
const REQUESTS_BETWEEN = 200;

function site(web: Task, rules: Partial<RouteRules>, version = 0): ProxySetup {
  return {
    routes: [withRules(plain("web.test", "web"), rules)],
    servers: { web: [web] },
    passwordFiles: [{ secretId: "users", text: `# ${version}\nann:${HASHES.bcrypt}\n` }],
  };
}

test.serial(`through ${CHANGES} changes of the rules, no user is refused and no stranger passes`, async (t) => {
  t.timeout(600_000);
  const [web, login] = await Promise.all([Task.start(t, "web"), LoginService.start(t)]);
  const setupOf = (version: number): ProxySetup => {
    const signIn = [login.rules(), basicAuth("users"), { ...basicAuth("users"), ...login.rules() }][version % 3];
    const limits = { allowed: ["127.0.0.0/8"], rateLimit: { requests: 1_000_000 + version, periodSeconds: 60 } };
    return { ...site(web, { ...signIn, ...limits }, version), servers: { web: [web], login: [login.task] } };
  };
  const proxy = await RunningHaproxy.start(t, setupOf(0));
  await proxy.apply(setupOf(0));
  const agent = new Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  let isDone = false;
  let requests = 0;
  const wrong: (string | number)[] = [];
  const client = async (options: Options, expected: readonly (string | number)[]) => {
    for (; !isDone; requests++) {
      const answer = await answerer(proxy, URL, { agent, ...options }).catch((error: Error) => error.message);
      if (!expected.includes(answer)) wrong.push(answer);
    }
  };
  const clients = [
    ...Array.from({ length: 12 }, () => client(ANN, ["web"])),
    client({}, [302, 401]),
    client({}, [302, 401]),
  ];
  try {
    for (let version = 1; version <= CHANGES; version++) {
      await proxy.apply(setupOf(version));
      const goal = requests + REQUESTS_BETWEEN;
      await until("requests go on", () => requests >= goal);
    }
  } finally {
    isDone = true;
    await Promise.all(clients);
  }
  t.log(`${requests} requests`);
  t.deepEqual(wrong, []);
});

test.serial("a reload keeps the counts of rate limits, and the users who are signed in", async (t) => {
  const setup = site(await Task.start(t, "web"), {
    ...basicAuth("users"),
    rateLimit: { requests: 2, periodSeconds: 3600 },
  });
  const proxy = await RunningHaproxy.start(t, setup);
  await proxy.apply(setup);
  t.is(await answerer(proxy, URL, ANN), "web");
  // A worker hands its tables on only once it has stopped waiting for those of a predecessor, 10 s after a start.
  const hasTables = async () => (Number(/ flags=(0x\w+)/.exec(await proxy.ask("show peers"))?.[1]) & 3) === 3;
  await until("the worker has all tables", hasTables);
  await proxy.adopt().reload();
  await until("the new worker has all tables", hasTables);
  t.deepEqual([await answerer(proxy, URL, ANN), await answerer(proxy, URL, ANN)], ["web", 429]);
});
