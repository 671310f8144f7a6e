/** Tests that no manager, proxy or agent of 0.3.0 can ignore the keys of routes that it does not know. */
import test from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkUnderDocker, dockerLimitsOf } from "../../../src/manager/docker-guards/feature-use.js";
import { setPolicy } from "../../../src/manager/features/ingress/policies.js";
import { isProxyNode } from "../../../src/manager/features/ingress/proxy-nodes.js";
import { proxyStatuses } from "../../../src/manager/features/ingress/proxy-status.js";
import { routeTable } from "../../../src/manager/features/ingress/route-table.js";
import { ingressSettings, SETTINGS } from "../../../src/manager/features/ingress/settings.js";
import { FEATURES } from "../../../src/manager/features.js";
import { forReleasedProxy, withTrueWeights } from "../../../src/model/ingress/released-proxy.js";
import { FEATURES as CAPABILITIES, FEATURES_LABEL } from "../../../src/model/labels/node-labels.js";
import { enabled, proxyWorld, putSettings, routedService } from "./proxy-world.js";

type Values = Readonly<Record<string, string>>;

const labels = { [FEATURES_LABEL]: CAPABILITIES.filter((name) => name !== "route-conditions").join() };
const OLDER = Node.fromPartial({ id: "m2", description: { hostname: "m2", engine: { labels } } });

function routed(values: Values) {
  const pairs = Object.entries({ host: "a.test", ...values }).map(([key, text]) => [`tswarm.http.${key}`, text]);
  return routedService("web", Object.fromEntries(pairs));
}

async function world(values: Values = {}) {
  const { store } = await proxyWorld();
  await store.update((tx) => {
    putSettings(tx, enabled());
    tx.create("service", routed(values));
  });
  const policy = (name: string, settings: Values, removed: readonly string[] = []) =>
    store.update((tx) => setPolicy(tx, { name, settings, removed }, "n1"));
  return { store, policy };
}

test("the keys are refused while a Docker manager could lead", async (t) => {
  const { store, policy } = await world();
  const description = { hostname: "m2", engine: { engineVersion: "28.5.2" } };
  await store.update((tx) => tx.create("node", Node.fromPartial({ id: "m2", role: NodeRole.MANAGER, description })));
  const before = routed({ allow: "::1" }).spec;
  const check = (values: Values) => () =>
    store.view((read) => checkUnderDocker(read, { spec: routed(values).spec!, before, features: FEATURES }));
  t.notThrows(check({ allow: "::1", "routes.deny.path": "/deny" }));
  t.throws(check({ "path-match": "exact" }), { message: /^the label tswarm\.http\.path-match .* on m2 first$/ });
  t.throws(check({ "routes.x.path": "/x", "routes.x.deny": "false" }), { message: /on m2 first$/ });
  await t.throwsAsync(policy("default", { deny: "true" }), { message: /^a policy .* on m2 first$/ });

  const denied = routed({ deny: "true" });
  t.true(dockerLimitsOf(denied, FEATURES).some(({ what }) => what === "the label tswarm.http.deny"));
});

test("while any policy has such a key, an older leader runs no proxy", async (t) => {
  const { store, policy } = await world();
  const runsProxy = () =>
    store.view((read) =>
      [SETTINGS.all(read)[0]!, ingressSettings(read)].map((one) => isProxyNode(one, read.get("node", "n1"))),
    );
  await policy("closed", { deny: "true" });
  t.deepEqual(runsProxy(), [false, true]);
  await policy("closed", { compress: "true" }, ["deny"]);
  t.deepEqual(runsProxy(), [true, true]);
});

test("an older proxy gets a closed prefix for each route that it cannot serve, and is named", async (t) => {
  const { store } = await world({
    path: "/,/app,/b,/c",
    compress: "true",
    "routes.x.path": "/app/",
    "routes.x.path-match": "exact",
    "routes.y.path": "/b/admin",
    "routes.y.path-match": "starts-with",
    "routes.z.path": "/z",
    "routes.z.deny": "true",
  });
  const { routes } = store.view(routeTable);
  const sent = forReleasedProxy(routes);
  t.deepEqual(
    sent.map(({ path, shares }) => path + (shares[0]!.rules!.closedBecause && " closed")),
    ["/", "/app closed", "/app closed", "/b closed", "/b closed", "/c", "/z closed"],
  );
  t.deepEqual(withTrueWeights(sent), routes);
  await store.update((tx) => {
    const node = tx.get("node", "n1")!;
    tx.update("node", { ...node, description: { ...node.description!, engine: OLDER.description!.engine } });
  });
  const progress = { isCurrent: true, owesSinceMs: undefined, problem: "", version: "2.6.12" };
  const [older, current] = store.view((read) => proxyStatuses(read, () => progress, 0, routes));
  t.regex(older!.problem, /earlier release of tswarm, which answers 503 for a\.test\/app\/\$; upgrade the node/);
  t.is(current!.problem, "");
});
