/** Tests which routes a proxy serves while services are held after a recovery. */
import test from "ava";
import { keepingRoutes } from "../../../src/agent/ingress/kept-routes.js";
import type { ProxySettings } from "../../../src/agent/ingress/wanted.js";
import { ProxyRoute } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { PasswordFile } from "../../../src/api/generated/tswarm/v1/route_rules.js";

/** @param version tells the settings apart, as the weight of each route and in the ids of the certificates */
function settings(version: number, names: readonly string[]): ProxySettings {
  return {
    trustedProxies: [],
    challenges: [],
    routes: names.map((host) =>
      ProxyRoute.fromPartial({ host, path: "/", shares: [{ serviceId: host, weight: version }] }),
    ),
    hosts: new Map(names.map((host) => [host, host + version])),
    certificates: new Map(names.map((host) => [host + version, Uint8Array.of(version)])),
    passwordFiles: [PasswordFile.fromPartial({ secretId: `password${version}` })],
  };
}

test("the routes of kept services stay as they are served, with their certificates and passwords", (t) => {
  const [sent, served] = [settings(1, ["changed", "same"]), settings(2, ["changed", "new", "same", "removed"])];
  const { routes, hosts, certificates, passwordFiles } = keepingRoutes(sent, served, new Set(["changed", "new"]));
  t.deepEqual(
    routes.map(({ host, shares }) => host + shares[0]!.weight),
    ["changed2", "new2", "same1"],
  );
  t.deepEqual([...hosts.values()], ["changed1", "same1", "new2"]);
  t.deepEqual([...certificates.keys()], [...hosts.values()]);
  t.deepEqual(
    passwordFiles.map(({ secretId }) => secretId),
    ["password1", "password2"],
  );
  t.is(keepingRoutes(sent, served, new Set(["other"])), sent);
});
