/** Tests the labels, the request and the guards of the route check of a service without a route. */
import test from "ava";
import type { Get } from "../../../src/agent/network/route-checks/http-get.js";
import { visit } from "../../../src/agent/network/route-checks/visit.js";
import { Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { dockerLimitsOf } from "../../../src/manager/docker-guards/feature-use.js";
import { checkRequests } from "../../../src/manager/features/ingress/checks/requests.js";
import { checkHttpLabels, checkRoutes } from "../../../src/manager/features/ingress/route-checks.js";
import { replacesForRoutes } from "../../../src/manager/features/ingress/route-claims.js";
import { routeTable } from "../../../src/manager/features/ingress/route-table.js";
import { routeWarnings } from "../../../src/manager/features/ingress/route-warnings.js";
import { FEATURES } from "../../../src/manager/features.js";
import { isHostless } from "../../../src/model/ingress/hostless-checks.js";
import { serviceWrite } from "../service-write.js";
import { proxyWorld, routedService } from "./proxy-world.js";

const CHECKED = "port=8000 check=/up";

function api(text: string): Service {
  const pairs = [...text.matchAll(/(\S+?)=(\S+)/g)].map(([, key, value]) => [`tswarm.http.${key}`, value!]);
  return Service.fromPartial({ id: "api", spec: { annotations: { name: "api", labels: Object.fromEntries(pairs) } } });
}

for (const [labels, expected] of Object.entries({
  [CHECKED]: "http://localhost:8000/up",
  "port=80 check=/up?full=1 protocol=h2c": "http://localhost:80/up?full=1",
  "port=8443 check=/ protocol=https": "https://localhost:8443/",
  [`${CHECKED} fallback-for=*`]: "http://localhost:8000/up",
  "port=8000 check=none": "",
  "port=8000 fallback-for=*": "",
})) {
  test(`the check of ${labels}`, (t) => {
    const service = api(labels);
    checkHttpLabels(service.spec!, undefined);
    const requests = checkRequests([service], []).get("api") ?? [];
    t.is(requests.map(({ url }) => url).join(), expected);
    t.true(requests.every((one) => one.isCustom && isHostless(one)));
  });
}

test("the check of a route to the host localhost belongs to that route", (t) => {
  t.false(isHostless({ url: "http://localhost/up" }));
});

for (const [labels, message] of Object.entries({
  "port=8000": /^label tswarm.http.host is missing/,
  "check=/up": /^label tswarm.http.port is missing; a check needs a port/,
  [`${CHECKED} path=/api`]: /^label tswarm.http.host is missing/,
  [`${CHECKED} allow=10.0.0.0/8`]: /^label tswarm.http.host is missing/,
  [`${CHECKED} routes.admin.host=a.test`]: /^label tswarm.http.host is missing/,
  "port=80 fallback-for=* routes.b.check=/up": /^label tswarm.http.routes.b.host is missing/,
})) {
  test(`${labels} is refused, unless it is stored already`, (t) => {
    const { spec } = api(labels);
    t.throws(() => checkHttpLabels(spec!, undefined), { message });
    t.notThrows(() => checkHttpLabels(spec!, spec));
  });
}

test("a job is refused for its check", (t) => {
  const spec = { ...api(CHECKED).spec!, mode: { $case: "globalJob", value: {} } } as const;
  t.throws(() => checkHttpLabels(spec, undefined), {
    message: /^label tswarm.http.check: a job cannot have a route check/,
  });
});

for (const [location, isFollowed] of [
  ["/login", true],
  ["http://localhost:8000/login", true],
  ["http://localhost:9000/login", false],
  ["http://localhost/login", false],
  ["https://localhost:8000/login", false],
  ["http://sso.test:8000/login", false],
] as const) {
  test(`a redirect to ${location} is ${isFollowed ? "" : "not "}followed, and no request claims a proxy`, async (t) => {
    const sent: Get[] = [];
    const answer = await visit(checkRequests([api(CHECKED)], []).get("api")![0]!, async (get) => {
      sent.push(get);
      return { status: get.path === "/up" ? 302 : 500, headers: { location } };
    });
    t.is(answer.status, isFollowed ? 500 : 302);
    for (const { headers } of sent)
      t.deepEqual(headers, { host: "localhost:8000", "user-agent": "tswarm-check", accept: "text/html,*/*;q=0.8" });
  });
}

test("nothing is routed or warned of, and no other route can use the port", async (t) => {
  const { store } = await proxyWorld();
  const shop = routedService("shop", { "tswarm.http.forward-auth": "http://api:8000/", "tswarm.http.fallback": "api" });
  await store.batch([api(CHECKED), shop], (tx, one) => tx.create("service", one));
  const { routes, unmet } = store.view(routeTable);
  t.deepEqual(
    routes.map(({ host }) => host),
    ["shop.test"],
  );
  t.regex(unmet.map(({ text }) => text).join(), /no service api has a route to port 8000/);
  t.notRegex(JSON.stringify(routes), /"serviceId":"api"/);
  t.deepEqual(
    store.view((read) => routeWarnings(read, ["api"])),
    [],
  );
});

test("labels that an earlier release has stored keep their tasks, and block no write", async (t) => {
  const { store } = await proxyWorld();
  const stored = api(CHECKED);
  await store.update((tx) => {
    tx.remove("network", "in");
    tx.create("service", stored);
  });
  const write = (before?: Service) => () =>
    store.view((read) => checkRoutes(serviceWrite(store, stored.spec!, before), read));
  t.throws(write(), { message: /^label tswarm.http.check needs the ingress network/ });
  t.notThrows(write(stored));
  t.false(store.view((read) => replacesForRoutes(read, stored)));
});

test("its tasks stay off Docker's nodes, and only the check is named to Docker", (t) => {
  const { spec } = api(CHECKED);
  const task = Task.fromPartial({ serviceAnnotations: spec!.annotations, status: {} });
  t.deepEqual(FEATURES.neededBy(task), [{ type: "Feature", name: "the label tswarm.http.check without a host" }]);
  t.deepEqual(
    dockerLimitsOf({ spec }, FEATURES).map(({ what }) => what),
    ["the label tswarm.http.check without a host"],
  );
});
