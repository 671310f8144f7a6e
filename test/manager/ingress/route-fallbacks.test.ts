/** Tests which service a route gets as its fallback, and that no service becomes one against its will. */
import test from "ava";
import { Node, Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole, TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkUnderDocker } from "../../../src/manager/docker-guards/feature-use.js";
import { changesRoutes, routeTable } from "../../../src/manager/features/ingress/route-table.js";
import { routeWarnings } from "../../../src/manager/features/ingress/route-warnings.js";
import { FEATURES } from "../../../src/manager/features.js";
import { Scope } from "../../../src/manager/serving/limited/scope.js";
import { parseHttpRouting } from "../../../src/model/ingress/http-routes.js";
import { taskTarget } from "../../../src/model/ingress/http-targets.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { enabled, proxyWorld, putSettings } from "./proxy-world.js";

type Values = Readonly<Record<string, string>>;

const WEB = { host: "shop.test", port: "8000" };

function labelsOf(values: Values): Values {
  return Object.fromEntries(Object.entries(values).map(([key, text]) => [`tswarm.http.${key}`, text]));
}

/** @param name one with "_" is that of a stack's service */
function service(name: string, values: Values): Service {
  const labels = { ...labelsOf(values), ...(name.includes("_") && { [STACK_LABEL]: name.split("_")[0]! }) };
  const task = { runtime: { $case: "container", value: { image: "nginx:1" } } } as const;
  return Service.fromPartial({ id: name, spec: { annotations: { name, labels }, task } });
}

async function storeWith(...services: readonly Service[]) {
  const { store } = await proxyWorld();
  await store.update((tx) => {
    putSettings(tx, enabled());
    for (const one of services) tx.create("service", one);
  });
  return store;
}

const page = (name: string, users: string) => service(name, { port: "80", "fallback-for": users });
const REFUSED =
  /^service shop_web: its fallback is not used, since service \w+ is not marked as a fallback for this service: give .*for=shop_web/;

/** The name in the label of shop_web, the other service, and the warning if that does not become the fallback. */
const CASES: Readonly<Record<string, readonly [string, Service, RegExp?]>> = {
  "a service of the stack, by short names": ["page", page("shop_page", "api, web")],
  "one of another stack that names the service": ["ops_page", page("ops_page", "shop_web")],
  "one that allows all": ["page", page("page", "*")],
  "not one that means the service of its own stack": ["ops_page", page("ops_page", "web"), REFUSED],
  "not an internal one of the same stack": ["db", service("shop_db", {}), /and tswarm\.http\.port$/],
  "not one that only has a route": ["bank_web", service("bank_web", { ...WEB, host: "bank.test" }), REFUSED],
  "not the service itself": ["web", page("ops_page", "*"), /since web is the service itself; name another service/],
  "not one that is missing": ["page", page("ops_page", "*"), /since there is no service page: give/],
};

for (const [title, [name, other, warning]] of Object.entries(CASES)) {
  test(`a fallback is ${title}`, async (t) => {
    const store = await storeWith(service("shop_web", { ...WEB, fallback: name, "routes.b.path": "/b" }), other);
    const routes = store.view(routeTable).routes.filter(({ host }) => host !== "bank.test");
    const fallback = warning ? undefined : { serviceId: other.id, port: 80, isH2c: false, isTls: false };
    t.deepEqual(
      routes.map(({ shares: [share] }) => [
        share!.serviceId,
        share!.rules?.closedBecause ?? "",
        share!.rules?.fallback,
      ]),
      Array(2).fill(["shop_web", "", fallback]),
    );
    const warnings = store.view((read) => routeWarnings(read, ["shop_web", other.id]));
    t.is(warnings.length, warning ? 1 : 0);
    t.regex(warnings.join(), warning ?? /^$/);
  });
}

test("a named route can do without it, and the consent can be taken back", async (t) => {
  const more = { "routes.a.path": "/a", "routes.a.fallback": "none", "routes.b.path": "/b", "routes.b.redirect": "/" };
  const store = await storeWith(service("web", { ...WEB, fallback: "page", ...more }), page("page", "web"));
  t.deepEqual(
    store.view(routeTable).routes.map(({ path, shares }) => `${path} ${shares[0]!.rules?.fallback?.serviceId}`),
    ["/ page", "/a undefined", "/b undefined"],
  );
  t.true(changesRoutes(page("page", "api"), page("page", "web")));
  t.true(changesRoutes(page("page", "web"), undefined));
});

test("labels that would have no effect are refused", (t) => {
  for (const [values, message] of [
    [{ "fallback-for": "*" }, /port is missing/],
    [{ "fallback-for": "*", port: "80", allow: "10.0.0.0/8" }, /host is missing/],
    [{ "fallback-for": "a b", port: "80" }, /is not \* or up to 100 names/],
    [{ ...WEB, "routes.a.path": "/a", "routes.a.fallback-for": "*" }, /only the main route can be a fallback/],
    [{ ...WEB, fallback: "http://page" }, /is not the name of a service/],
    [{ host: "a.test", upstream: "http://192.0.2.1", fallback: "page" }, /fallback has no effect without port/],
  ] as const) {
    t.throws(() => parseHttpRouting(labelsOf(values)), { message });
  }
});

test("a limited certificate can neither name a fallback nor offer one", async (t) => {
  const store = await storeWith(service("shop_web", WEB), page("ops_page", "*"));
  const change = (values: Values) => () =>
    store.view((read) =>
      new Scope({ kind: "stack", names: ["shop"] }, read).checkChange("shop_web", service("shop_web", values).spec),
    );
  t.notThrows(change(WEB));
  t.throws(change({ ...WEB, fallback: "ops_page" }), { message: /cannot change the setting.* of service/ });
  t.throws(change({ ...WEB, "fallback-for": "*" }), { message: /cannot change the setting.* of service/ });
});

test("the labels are refused while a Docker manager could lead", async (t) => {
  const store = await storeWith();
  const docker = {
    id: "m2",
    role: NodeRole.MANAGER,
    description: { hostname: "m2", engine: { engineVersion: "28.5.2" } },
  };
  await store.update((tx) => tx.create("node", Node.fromPartial(docker)));
  const before = service("web", { ...WEB, compress: "true" }).spec;
  for (const { spec } of [service("web", { ...WEB, fallback: "page" }), page("page", "*")]) {
    const change = { spec: spec!, before, features: FEATURES };
    t.throws(() => store.view((read) => checkUnderDocker(read, change)), {
      message: /^the label tswarm\.http\.fallback.* on m2 first$/,
    });
    const task = Task.fromPartial({ serviceAnnotations: spec!.annotations, status: { state: TaskState.NEW } });
    t.truthy(taskTarget(task));
  }
});
