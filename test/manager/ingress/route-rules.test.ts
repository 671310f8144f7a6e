/** Tests how labels, policies and secrets become the rules of routes, and that whatever is missing closes a route. */
import test from "ava";
import { Node, Secret, type Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkUnderDocker } from "../../../src/manager/docker-guards/feature-use.js";
import { INGRESS } from "../../../src/manager/features/ingress/feature.js";
import { removePolicy, setPolicy } from "../../../src/manager/features/ingress/policies.js";
import { isProxyNode } from "../../../src/manager/features/ingress/proxy-nodes.js";
import { checkRoutes } from "../../../src/manager/features/ingress/route-checks.js";
import { routeTable } from "../../../src/manager/features/ingress/route-table.js";
import { routeWarnings } from "../../../src/manager/features/ingress/route-warnings.js";
import { ingressSettings, SETTINGS, storeSettings } from "../../../src/manager/features/ingress/settings.js";
import { checkAgainstCluster } from "../../../src/manager/features/ingress/settings-checks.js";
import { FEATURES } from "../../../src/manager/features.js";
import { STACK_LABEL, VERSION_LABEL } from "../../../src/model/labels/stack-labels.js";
import { serviceWrite } from "../service-write.js";
import { EDGE, enabled, proxyWorld, putSettings, routedService } from "./proxy-world.js";

type Values = Readonly<Record<string, string>>;

const USERS = "anna:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n";
const LOGIN = "http://login:8000/verify";

function routed(id: string, values: Values = {}, stack?: string): Service {
  const labels = Object.entries(values).map(([key, text]) => [`tswarm.http.${key}`, text]);
  const host = `${id.replace("_", "-")}.test`;
  return routedService(id, {
    "tswarm.http.host": host,
    ...Object.fromEntries(labels),
    ...(stack && { [STACK_LABEL]: stack }),
  });
}

function secret(name: string, text = USERS, labels: Values = {}): Secret {
  return Secret.fromPartial({ id: name, spec: { annotations: { name, labels }, data: Buffer.from(text) } });
}

/** Services are stored without a check, as a rollback stores them. */
async function world(services: readonly Service[] = [], secrets: readonly Secret[] = []) {
  const { store } = await proxyWorld();
  await store.update((tx) => {
    putSettings(tx, enabled());
    for (const one of services) tx.create("service", one);
    for (const one of secrets) tx.create("secret", one);
  });
  const table = () => store.view(routeTable);
  return {
    store,
    table,
    policy: (name: string, settings: Values, removed: readonly string[] = []) =>
      store.update((tx) => setPolicy(tx, { name, settings, removed }, "n1")),
    rules: (name: string, share = 0) =>
      table().routes.find(({ host, path }) => host + path === name)!.shares[share]!.rules,
    unmet: () => table().unmet.map(({ serviceId, text }) => `${serviceId}: ${text}`),
  };
}

test("the default policy, named policies and labels override each other in this order", async (t) => {
  const { policy, rules } = await world([
    routed("plain"),
    routed("apart", { policy: "none" }),
    routed("shop", {
      policy: "office",
      hsts: "30d",
      allow: "none",
      "header.Server": "",
      "routes.admin.path": "/admin",
      "routes.admin.policy": "office",
    }),
  ]);
  await policy("office", { allow: "10.0.0.5/8, ::1", "header.X-Frame-Options": "DENY", compress: "false" });
  await policy("default", { hsts: "365d,subdomains", compress: "true" });
  t.like(rules("plain.test/"), { hsts: "max-age=31536000; includeSubDomains", compresses: true });
  t.is(rules("apart.test/"), undefined);
  const responseHeaders = [
    { name: "server", value: "" },
    { name: "x-frame-options", value: "DENY" },
  ];
  t.like(rules("shop.test/"), { hsts: "max-age=2592000", compresses: false, responseHeaders });
  t.deepEqual(rules("shop.test/")?.allowed, []);
  t.deepEqual(rules("shop.test/admin")?.allowed, ["10.0.0.0/8", "::1/128"]);
});

test("an exempt path has no login, but loses the identity headers and keeps its credentials", async (t) => {
  const open = { "routes.api.path": "/api", "routes.api.forward-auth": "none" };
  const shop = routed("shop", { "forward-auth": LOGIN, "forward-auth-headers": "X-User,Authorization", ...open });
  const { rules } = await world([shop, routed("login")]);
  t.like(rules("shop.test/")?.forwardAuth, { serviceId: "login", upstream: { url: LOGIN } });
  t.is(rules("shop.test/api")?.forwardAuth, undefined);
  const has = (route: string) =>
    ["x-user", "remote-user", "authorization"].map((name) => rules(route)?.identityHeaders.includes(name));
  t.deepEqual(
    [has("shop.test/"), has("shop.test/api")],
    [
      [true, true, true],
      [true, true, false],
    ],
  );
});

test("labels mean their stack's secret and service, and a policy never does", async (t) => {
  const access = { "basic-auth": "secret:users", "forward-auth": LOGIN };
  const { policy, rules, table } = await world(
    [
      routed("a_own", access, "a"),
      routed("a_named", { policy: "sso" }, "a"),
      routed("a_login", {}, "a"),
      routed("login"),
    ],
    [secret("users"), secret("a_users"), secret("a_users-2", USERS, { [VERSION_LABEL]: "a_users" })],
  );
  await policy("sso", access);
  t.like(rules("a-own.test/"), { basicAuth: { secretId: "a_users-2" }, forwardAuth: { serviceId: "a_login" } });
  t.like(rules("a-named.test/"), { basicAuth: { secretId: "users" }, forwardAuth: { serviceId: "login" } });
  t.deepEqual(
    table()
      .passwordFiles.map(({ secretId }) => secretId)
      .sort(),
    ["a_users-2", "users"],
  );
});

const CLOSED: readonly (readonly [values: Values, cause: RegExp, isRefused: boolean])[] = [
  [{ policy: "ssso" }, /there is no policy ssso: create it with/, true],
  [{ policy: "default" }, /there is no policy default/, true],
  [{ "basic-auth": "secret:lost" }, /there is no secret lost/, true],
  [{ "basic-auth": "secret:clear" }, /secret clear: line 1 has a password in clear text/, true],
  [{ "forward-auth": "https://login:8000/" }, /begin the URL of forward-auth with http:\/\//, true],
  [{ "forward-auth": "http://lost:8000/" }, /no service lost has a route to port 8000/, false],
  [{ "forward-auth": "http://login:9091/" }, /no service login has a route to port 9091/, false],
];

for (const [values, cause, isRefused] of CLOSED) {
  test(`${JSON.stringify(values)} closes its route, and is ${isRefused ? "refused" : "accepted"} when it is new`, async (t) => {
    const shop = routed("shop", values);
    const { store, rules } = await world([shop, routed("login")], [secret("clear", "anna:hunter2\n")]);
    t.regex(rules("shop.test/")?.closedBecause ?? "", cause);
    t.regex(store.view((read) => routeWarnings(read, ["shop"])).join(), /^service shop: route shop.test\/ is closed/);
    const write = (spec: Service["spec"], stored: Service | undefined) => () =>
      store.view((read) => checkRoutes({ ...serviceWrite(store, spec!, stored), serviceId: "shop" }, read));
    if (isRefused) t.throws(write(shop.spec, undefined), { message: cause });
    else t.notThrows(write(shop.spec, undefined));
    t.notThrows(write(routed("shop", { ...values, compress: "true" }).spec, shop), "another change is not blocked");
  });
}

test("a canary without the access rules gets those of the service whose route it shares", async (t) => {
  const { rules, unmet } = await world([
    routed("shop", { weight: "90", allow: "10.0.0.0/8" }),
    routed("canary", { host: "shop.test", weight: "10", compress: "true" }),
  ]);
  t.like(rules("shop.test/", 0), { allowed: ["10.0.0.0/8"], compresses: true });
  t.deepEqual(unmet(), [
    "canary: route shop.test/ is shared with service shop, whose access rules therefore apply to this service too; give both services the same rules",
  ]);
});

test("a login page behind its own login gets a warning", async (t) => {
  const { store, policy } = await world([routed("shop"), routed("login")]);
  await policy("default", { "forward-auth": LOGIN });
  const [login] = store.view((read) => routeWarnings(read, ["shop", "login"]));
  t.regex(login!, /^service login: its login page needs a login itself/);
});

test("a login service that asks for its own check gets no warning, and the advice names that way too", async (t) => {
  for (const [labels, isWarned] of [
    [{}, true],
    [{ policy: "small" }, true],
    [{ "forward-auth": LOGIN }, false],
    [{ policy: "sso" }, false],
  ] as const) {
    const { store, policy, unmet } = await world();
    await policy("small", { compress: "true" });
    for (const name of ["default", "sso"]) await policy(name, { "forward-auth": LOGIN });
    await store.update((tx) => tx.create("service", routed("login", labels)));
    const advice = `forward-auth=none; if the service handles its login callback in the forward-auth request, as traefik-forward-auth does, use tswarm.http.forward-auth=${LOGIN} instead`;
    t.deepEqual(
      unmet().map((text) => text.includes(advice)),
      isWarned ? [true] : [],
    );
  }
});

test("listen and request headers are inherited, and can be switched off", async (t) => {
  const { policy, rules } = await world([
    routed("git", {
      policy: "vpn",
      "request-header.Authorization": "",
      weight: "90",
      "routes.api.path": "/api",
      "routes.api.request-header.authorization": "none",
      "routes.hooks.path": "/hooks",
      "routes.hooks.listen": "none",
    }),
    routed("canary", { host: "git.test", weight: "10" }),
  ]);
  await policy("vpn", { listen: "10.8.0.1, fd00::/8" });
  const vpn = ["10.8.0.1/32", "fd00::/8"];
  const removed = [{ name: "authorization", value: "" }];
  const found = (name: string, share = 0) => [rules(name, share)?.listenAddresses, rules(name, share)?.requestHeaders];
  t.deepEqual([found("git.test/", 0)[0], found("git.test/", 1)[0]], [vpn, vpn]);
  t.deepEqual(found("git.test/api"), [vpn, []]);
  t.deepEqual(found("git.test/hooks"), [[], removed]);
});

test("rules past the size of a config close their routes, and leave the others", async (t) => {
  const host = Array.from({ length: 100 }, (_, at) => `h${at}.test`).join();
  const large = routed("large", { host, path: "/a,/b", "header.x-long": "a".repeat(4096) });
  const { rules } = await world([large, routed("shop", { compress: "true" })]);
  t.regex(rules("h0.test/a")?.closedBecause ?? "", /exceed 768 KiB/);
  t.like(rules("shop.test/"), { compresses: true, closedBecause: "" });
});

test("a policy is refused when it is malformed or would close a route, and stays while it is named", async (t) => {
  const { store, policy } = await world(
    [routed("shop", { policy: "api", "cors-credentials": "true" })],
    [secret("users")],
  );
  await policy("api", { cors: "https://App.test:443/", "basic-auth": "secret:users" });
  const refusals: readonly (readonly [string, Values, RegExp])[] = [
    ["a b", { compress: "true" }, /is not a valid policy/],
    ["none", { compress: "true" }, /is not a valid policy/],
    ["api", { alow: "::1" }, /unknown key "alow"; did you mean allow\?$/],
    ["api", { port: "80" }, /unknown key "port"/],
    ["api", { "rate-limit": "5" }, /^policy api: rate-limit: "5" is not a number of requests per/],
    ["new", { "basic-auth": "secret:lost" }, /^policy new: there is no secret lost/],
    ["api", { cors: "*" }, /would stop serving a route of service shop; cors=\* with cors-credentials/],
    ["api", { "forward-auth": LOGIN }, /would stop serving a route of service shop; no service login/],
  ];
  for (const [name, settings, message] of refusals) await t.throwsAsync(policy(name, settings), { message });
  await t.throwsAsync(policy("api", {}, ["hsts"]), { message: /is no key "hsts" to remove/ });
  await t.throwsAsync(
    store.update((tx) => removePolicy(tx, "api")),
    { message: /in use; remove the policy from the labels of service shop first/ },
  );
  t.deepEqual(
    store.view((read) => INGRESS.secretUsers!(read, "users")),
    ["ingress policy api"],
  );
  const withBadVersion = store.update((tx) => {
    tx.create("secret", secret("users-2", "oops", { [VERSION_LABEL]: "users" }));
    INGRESS.checkNewSecret!(tx, "users-2", 0);
  });
  await t.throwsAsync(withBadVersion, { message: /^the passwords of ingress policy api: / });
});

test("rules and policies wait for all managers", async (t) => {
  const { store, policy } = await world();
  await store.update((tx) =>
    tx.create(
      "node",
      Node.fromPartial({
        id: "m2",
        role: NodeRole.MANAGER,
        description: { hostname: "m2", engine: { engineVersion: "28.5.2" } },
      }),
    ),
  );
  const check = (values: Values) => () =>
    store.view((read) =>
      checkUnderDocker(read, {
        spec: routed("shop", values).spec!,
        before: routed("shop", {}).spec,
        features: FEATURES,
      }),
    );
  t.notThrows(check({}));
  t.throws(check({ allow: "::1" }), { message: /on m2 first$/ });
  await t.throwsAsync(policy("default", { compress: "true" }), { message: /on m2 first$/ });
});

test("the constraints with which 0.7.0 has guarded its policies keep no proxy from running", async (t) => {
  const { store, policy } = await world();
  const stored = () => store.view((read) => SETTINGS.all(read)[0]!.constraints);
  await policy("default", { allow: "10.0.0.0/8", deny: "true" });
  t.deepEqual(stored(), []);
  const guards = [
    "node.labels.tswarm.default-policy==needs-a-newer-leader",
    "node.labels.tswarm.policy-keys==need-a-newer-leader",
  ];
  await store.update((tx) => putSettings(tx, enabled({ constraints: [EDGE, ...guards] })));
  t.deepEqual(
    store.view((read) => read.all("node").map((node) => isProxyNode(ingressSettings(read), node))),
    [true, true, false],
  );
  await store.update((tx) => storeSettings(tx, ingressSettings(tx)));
  t.deepEqual(stored(), [EDGE]);
});

test("trusted-proxies-only closes its route while no proxy is trusted, and the last one cannot be removed", async (t) => {
  const { store, policy, rules } = await world([routed("shop", { "trusted-proxies-only": "true" }), routed("blog")]);
  t.regex(
    rules("shop.test/")!.closedBecause,
    /no proxy is trusted; to trust a proxy, run "tsctl ingress enable --trusted-proxy/,
  );
  await t.throwsAsync(policy("cdn", { "trusted-proxies-only": "true" }), { message: /no proxy is trusted/ });
  await store.update((tx) => putSettings(tx, enabled({ trustedProxies: ["192.0.2.0/24"] })));
  await policy("default", { retry: "true" });
  t.like(rules("shop.test/"), { closedBecause: "", needsTrustedProxy: true, retries: true });
  t.throws(() => store.view((read) => checkAgainstCluster(read, enabled(), "n1")), {
    message: /cannot remove the last trusted proxy, because a route of .*shop.test admits only trusted proxies/,
  });
});
