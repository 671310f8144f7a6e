/** Tests that a proxy serves the routes which releases up to 0.7.0 have disguised as they are meant. */
import { writeFileSync } from "node:fs";
import test from "ava";
import type { Config } from "../../../src/agent/ingress/haproxy/config.js";
import { HaproxyFolder } from "../../../src/agent/ingress/haproxy/folder.js";
import { pathsOf } from "../../../src/agent/ingress/haproxy/paths.js";
import { ProxyFeed } from "../../../src/agent/ingress/proxy-feed.js";
import { ProxyRoute, ProxyUpdate } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { temporaryDirectory } from "../../temporary-directory.js";

type Given = Parameters<typeof ProxyRoute.fromPartial>[0];

const allowed = ["192.0.2.0/24"];
const MISSING = "the ingress policy sso does not exist";

/** Each route as 0.7.0 writes it, and as it is meant. */
const ROUTES: readonly (readonly [written: Given, meant: Given])[] = [
  [
    { path: "/", shares: [{ weight: 100 }] },
    { path: "/", shares: [{ weight: 100 }] },
  ],
  [
    { path: "/office", shares: [{ weight: 0, hiddenWeight: 90, rules: { allowed } }, { weight: 0 }] },
    { path: "/office", shares: [{ weight: 90, rules: { allowed } }, { weight: 0 }] },
  ],
  [
    {
      path: "/api",
      hiddenPath: "/api/private*",
      shares: [{ weight: 0, hiddenWeight: 100, rules: { denies: true, closedBecause: "older proxy" } }],
    },
    { path: "/api/private*", shares: [{ weight: 100, rules: { denies: true } }] },
  ],
  [
    {
      path: "/keys",
      hiddenPath: "/keys$",
      shares: [{ weight: 0, hiddenWeight: 100, rules: { closedBecause: MISSING } }],
    },
    { path: "/keys$", shares: [{ weight: 100, rules: { closedBecause: MISSING } }] },
  ],
];
const WRITTEN = ROUTES.map(([written]) => ProxyRoute.fromPartial(written));
const MEANT = ROUTES.map(([, meant]) => ProxyRoute.fromPartial(meant));

const complete = (routes: readonly ProxyRoute[] = []) => routes.map((route) => ProxyRoute.fromPartial(route));

for (const [release, routes] of Object.entries({ "0.7.0": WRITTEN, "this release": MEANT })) {
  test(`a proxy reads the routes that a leader of ${release} sends`, (t) => {
    const sent = ProxyUpdate.encode(ProxyUpdate.fromPartial({ config: { isEnabled: true, routes } })).finish();
    t.deepEqual(complete(new ProxyFeed().take(ProxyUpdate.decode(sent))?.settings?.routes), MEANT);
  });

  test(`a proxy reads the routes that an agent of ${release} has stored`, (t) => {
    const paths = pathsOf(temporaryDirectory(t));
    const folder = new HaproxyFolder(paths, {} as Config, undefined);
    const note = { trustedProxies: [], challenges: [], files: [], hosts: [], routes };
    writeFileSync(`${paths.folder}/wanted.json`, JSON.stringify(note));
    t.deepEqual(complete(folder.readSettings()?.routes), MEANT);
  });
}
