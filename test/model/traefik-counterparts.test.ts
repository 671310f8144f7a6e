/** Tests when a routed service is said to lack its Traefik middlewares. */
import test from "ava";
import { Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { HttpSettings } from "../../src/model/ingress/http-settings.js";
import { lackingMiddlewares, middlewareLookUp } from "../../src/model/traefik/counterparts.js";

type Labels = Readonly<Record<string, string>>;

const prefixed = (prefix: string, labels: Labels) =>
  Object.entries(labels).map(([key, value]) => [prefix + key, value]);
const TRAEFIK = Service.fromPartial({
  spec: {
    annotations: {
      labels: Object.fromEntries(
        prefixed("traefik.http.middlewares.", {
          "auth.basicauth.users": "ann:hash",
          "lan.ipallowlist.sourcerange": "10.0.0.0/8",
          "both.chain.middlewares": "auth,lan",
          "up.redirectscheme.scheme": "https",
          "zip.compress": "true",
        }),
      ),
    },
  },
});
const POLICIES: Readonly<Record<string, HttpSettings>> = {
  default: { compress: "true" },
  sso: { "forward-auth": "http://sso:80/" },
  frames: { "header.x-frame-options": "DENY" },
};
const PASSWORD = { "basic-auth": "secret:users" };
const STARTS_WITH = { "routes.x.path": "/admin", "routes.x.path-match": "starts-with" };
const ADMIN = "Host(`a.test`) && PathPrefix(`/admin`)";

const CASES: readonly (readonly [title: string, middlewares: string, own: Labels, lacks: string, rule?: string])[] = [
  ["no password", "auth@swarm", {}, "auth@swarm"],
  ["a password", "auth", PASSWORD, ""],
  ["a login instead", "auth", { policy: "sso" }, ""],
  ["a password that is switched off", "auth", { policy: "sso", "forward-auth": "none" }, "auth"],
  ["half of a chain", "both", PASSWORD, "both"],
  ["what the proxy does anyway", "up", {}, ""],
  ["the default policy", "zip", {}, ""],
  ["without the default policy", "zip", { policy: "none" }, "zip"],
  ["another host name", "auth", { host: "new.test" }, "auth"],
  ["a part of the site", "auth", { path: "/api" }, "auth"],
  ["a protected path", "auth", { "routes.x.path": "/admin", "routes.x.basic-auth": "secret:users" }, "", ADMIN],
  ["a path that starts so", "auth", { ...STARTS_WITH, "routes.x.basic-auth": "secret:users" }, "", ADMIN],
  ["such a path without a password", "auth", STARTS_WITH, "auth", ADMIN],
  ["a denied path", "auth", { ...STARTS_WITH, "routes.x.deny": "true" }, "", ADMIN],
  ["the wrong path", "auth", { "routes.x.path": "/api", "routes.x.basic-auth": "secret:users" }, "auth", ADMIN],
  ["a path that is not routed", "auth", { path: "/api" }, "", ADMIN],
  ["an unknown middleware", "x@file", { policy: "frames" }, "x@file"],
  ["a policy of its name", "frames@file", { policy: "frames" }, ""],
  ["an access rule for it", "x@file", PASSWORD, ""],
  ["an access rule that another explains", "auth,x@file", PASSWORD, "x@file"],
  ["a policy that another explains", "sso@file,x@file", { policy: "sso" }, "x@file"],
];

function lacking(traefik: Labels, own: Labels): string | undefined {
  const pairs = [...prefixed("traefik.", traefik), ...prefixed("tswarm.http.", { host: "a.test", port: "80", ...own })];
  const web = Service.fromPartial({ spec: { annotations: { labels: Object.fromEntries(pairs) } } });
  return lackingMiddlewares(
    web.spec,
    middlewareLookUp(
      () => [web, TRAEFIK],
      (name) => POLICIES[name],
    ),
  );
}

for (const [title, middlewares, own, lacks, rule = "Host(`a.test`)"] of CASES) {
  test(`${title}: ${lacks || "nothing"} is lacking`, (t) => {
    const text = lacking({ "http.routers.a.rule": rule, "http.routers.a.middlewares": middlewares }, own);
    t.is(text?.replace(/.* middlewares? /, "").replaceAll('"', "") ?? "", lacks);
  });
}

test("a password of Traefik 1 counts too", (t) => {
  const labels = { "frontend.auth.basic.users": "ann:hash" };
  t.is(
    lacking(labels, {}),
    `tswarm ignores Traefik's labels, so route a.test is served without the middleware "frontend.auth"`,
  );
  t.is(lacking(labels, PASSWORD), undefined);
});
