import test from "ava";
import { ProxyRoute } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { RouteRules } from "../../../src/api/generated/tswarm/v1/route_rules.js";
import { accessDigests } from "../../../src/manager/features/ingress/access-digests.js";
import { enabled } from "./proxy-world.js";

const route = (serviceId: string, host: string, path = "/", more: object = {}): ProxyRoute =>
  ProxyRoute.fromPartial({ host, path, shares: [{ serviceId, weight: 100, ...more }] });
const WEB = route("web", "*.shop.test");

const CASES: readonly (readonly [string, readonly ProxyRoute[], boolean])[] = [
  ["its weight changes", [route("web", "*.shop.test", "/", { weight: 50 })], false],
  ["another host gets a route", [WEB, route("blog", "blog.test")], false],
  ["it gets rules", [route("web", "*.shop.test", "/", { rules: RouteRules.fromPartial({}) })], true],
  ["another service takes a path", [WEB, route("admin", "*.shop.test", "/admin")], true],
  ["another service takes a name below its wildcard", [WEB, route("admin", "admin.shop.test")], true],
];

for (const [name, routes, changes] of CASES) {
  test(`the digest of a service ${changes ? "changes" : "stays"} when ${name}`, (t) => {
    t.is(accessDigests(routes, enabled()).get("web") !== accessDigests([WEB], enabled()).get("web"), changes);
  });
}

test("the digest of a service changes with the trusted proxies", (t) => {
  const trusting = enabled({ trustedProxies: ["192.0.2.1"] });
  t.not(accessDigests([WEB], trusting).get("web"), accessDigests([WEB], enabled()).get("web"));
});
