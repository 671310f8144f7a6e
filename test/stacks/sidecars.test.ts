/** `network_mode: service:…` in Compose files. */
import test from "ava";
import { ownerName } from "../../src/model/sidecars.js";
import { ignoredKeys } from "../../src/stacks/deploy/ignored-keys.js";
import { deployed, shop } from "./deploy/shop.js";

const BEHIND = "network_mode: 'service:vpn'";
const file = (app: string, vpn = "") => `services: { app: { image: a, ${app} }, vpn: { image: b, ${vpn} } }`;
const on = (constraint: string) => `deploy: { placement: { constraints: [${constraint}] } }`;

test("a sidecar has no network, depends on its owner, and shares its constraints with it", (t) => {
  const { services, warnings } = shop(file(`${BEHIND}, ${on("node.role==worker")}`, on("node.labels.a==b")));
  const [app, vpn] = ["app", "vpn"].map((name) => services.find((one) => one.name === name)!);
  t.is(ownerName(app!.spec.task), "shop_vpn");
  t.deepEqual(app!.spec.task?.networks, []);
  t.like(app!.dependsOn, [{ service: "vpn" }]);
  t.deepEqual(vpn!.spec.task?.placement?.constraints, ["node.labels.a==b", "node.role==worker"]);
  t.deepEqual(warnings, []);
});

for (const [app, vpn, message] of [
  [`${BEHIND}, deploy: { replicas: 2 }`, "", /app.network_mode: .*same mode and number of replicas as vpn/],
  [BEHIND, "deploy: { mode: global }", /same mode/],
  [BEHIND, "network_mode: 'service:app'", /without a network of its own/],
  ["network_mode: 'service:app'", "", /without a network of its own/],
  [BEHIND, "profiles: [extra]", /not deployed; enable that service's profile/],
] as const) {
  test(`a sidecar with "${app}" behind "${vpn}" is an error`, (t) => {
    t.throws(() => shop(file(app, vpn)), { message });
  });
}

for (const [key, value] of [
  ["ports", "[80]"],
  ["networks", "[default]"],
]) {
  test(`a sidecar with ${key} is refused, also if it exists`, (t) => {
    const stack = shop(file(`${BEHIND}, ${key}: ${value}`));
    t.regex(stack.warnings.join(), new RegExp(`cannot be combined with ${key}; move them to vpn`));
    t.deepEqual(
      ignoredKeys(stack, deployed(shop(file(BEHIND))), () => false),
      [],
    );
  });
}
