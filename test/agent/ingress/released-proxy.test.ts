/** Gives the proxy of the release 0.3.0 a config with routes that it does not know, as it would read it from a later leader. */
import { join } from "node:path";
import test from "ava";
import { ProxyConfig } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { forReleasedProxy } from "../../../src/model/ingress/released-proxy.js";
import { releasedBuild } from "../../cluster/released-build.js";
import { answerer } from "./haproxy/clients.js";
import type { RunningHaproxy } from "./haproxy/running-haproxy.js";
import { Task } from "./haproxy/tasks.js";
import { plain, withRules } from "./haproxy/wanted.js";

const denied = (address: string) => withRules(plain(address, "web"), { denies: true });
const ROUTES = [
  plain("a.test", "web"),
  denied("a.test/admin"),
  denied("a.test/keys$"),
  denied("a.test/api/private*"),
  denied("b.test/admin*"),
  plain("b.test", "web"),
  plain("*.wild.test", "web"),
  denied("c.wild.test/admin$"),
];
const ANSWERS = {
  "a.test/": "web",
  "a.test/admin": 503,
  "a.test/ADMIN": 400,
  "a.test/keys": 503,
  "a.test/x/../keys": 400,
  "a.test/api/private.php": 503,
  "a.test/API/private": 400,
  "b.test/admin.php": 503,
  "c.wild.test/admin": 503,
  "c.wild.test/Admin": 400,
  "d.wild.test/admin": "web",
};

test("a proxy of 0.3.0 passes no request of such a route to a shorter one", async (t) => {
  t.timeout(900_000);
  const build = releasedBuild("2b5ef5b7");
  const released: { ProxyConfig: typeof ProxyConfig; RunningHaproxy: typeof RunningHaproxy } = {
    ...(await import(join(build, "src/api/generated/tswarm/v1/ingress.js"))),
    ...(await import(join(build, "test/agent/ingress/haproxy/running-haproxy.js"))),
  };
  const sent = ProxyConfig.encode({ ...ProxyConfig.create(), routes: [...forReleasedProxy(ROUTES)] }).finish();
  const { routes } = released.ProxyConfig.decode(sent);
  const proxy = await released.RunningHaproxy.start(t, { routes, servers: { web: [await Task.start(t, "web")] } });
  for (const [address, answer] of Object.entries(ANSWERS))
    t.is(await answerer(proxy, `http://${address}`), answer, address);
});
