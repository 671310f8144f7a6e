/** Tests that none of Docker's managers can come to ignore the conditions of routes. */
import test from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkUnderDocker, dockerLimitsOf } from "../../../src/manager/docker-guards/feature-use.js";
import { setPolicy } from "../../../src/manager/features/ingress/policies.js";
import { FEATURES } from "../../../src/manager/features.js";
import { enabled, proxyWorld, putSettings, routedService } from "./proxy-world.js";

type Values = Readonly<Record<string, string>>;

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
