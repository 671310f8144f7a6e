/** Chromium signs in through conda-forge's oauth2-proxy, on two nodes that have a wildcard certificate from pebble. Needs root. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import type { Response } from "playwright-core";
import { BUILD } from "../../src/host/installation.js";
import { HASHES, PASSWORD } from "../agent/ingress/haproxy/access.js";
import { PATIENCE_MS } from "../dashboard/browser/browser.js";
import { launchClientBrowser } from "./browser.js";
import type { Echo } from "./programs/backend.js";
import { useHttpsBed } from "./use-bed.js";

const DOMAIN = "example.test";
const WIKI = `wiki.${DOMAIN}`;
const SHOP = `shop.${DOMAIN}`;
const TOOLS = `tools.${DOMAIN}`;
const OAUTH2_PROXY = [
  ...[join(BUILD, "oauth2-proxy"), "--http-address=0.0.0.0:4180", "--reverse-proxy", "--upstream=static://202"],
  ...["--set-xauthrequest", "--htpasswd-file=/run/secrets/users", `--cookie-secret=${"s".repeat(32)}`],
  ...[`--cookie-domain=.${DOMAIN}`, `--whitelist-domain=.${DOMAIN}`],
  // It does not start without a provider, which the test never uses.
  ...["--client-id=none", "--client-secret=none", "--email-domain=*"],
];

const bed = useHttpsBed(test, "hs", { hosts: ["host1", "host2"] });

test.serial.before(async () => {
  await bed().enable(...(await bed().dnsFlags(DOMAIN)));
  await Promise.all([bed().point(WIKI, ["host1"]), bed().point(SHOP, ["host2"]), bed().point(TOOLS)]);
  const file = join(bed().cluster.directory, "users");
  writeFileSync(file, `ann:${HASHES.bcrypt}\n`);
  await bed().tsctl("secret", "create", "users", file);
  const login = { host: `${WIKI},${SHOP}`, path: "/oauth2", port: "4180" };
  await bed().createService("login", login, ["--replicas", "2", "--secret", "users"], OAUTH2_PROXY);
  await bed().tsctl("ingress", "policy", "set", "staff", "forward-auth=http://login:4180/");
  const exempt = { "routes.hooks.path": "/hooks", "routes.hooks.forward-auth": "none" };
  await Promise.all([
    bed().createService("wiki", { host: WIKI, policy: "staff", ...exempt }),
    bed().createService("shop", { host: SHOP, policy: "staff" }),
    bed().createService("tools", { host: TOOLS, "basic-auth": "secret:users" }),
  ]);
  for (const [name, wanted] of [
    [WIKI, 403],
    [SHOP, 403],
    [TOOLS, 401],
  ] as const) {
    await bed().untilServed(name, { holds: ({ status }) => status === wanted });
  }
});

async function echoOf(response: Response | null): Promise<Echo> {
  return JSON.parse(await response!.text()) as Echo;
}

test.serial("a browser signs in once, and reaches two applications under one wildcard certificate", async (t) => {
  const browser = await launchClientBrowser(bed());
  t.teardown(() => browser.close());
  const page = await browser.newPage({
    extraHTTPHeaders: { X_Auth_Request_User: "root", "X-Auth-Request-User": "root" },
  });
  page.setDefaultTimeout(PATIENCE_MS);
  const users = ({ headers }: Echo) => Object.entries(headers).filter(([name]) => /request.user$/.test(name));
  t.deepEqual(users(await echoOf(await page.goto(`https://${WIKI}/hooks/push`))), []);

  const url = `https://${WIKI}/notes?day=1`;
  const signIn = async (password: string, next: string): Promise<Response> => {
    await page.fill("[name=username]", "ann");
    await page.fill("[name=password]", password);
    const [response] = await Promise.all([page.waitForResponse(next), page.press("[name=password]", "Enter")]);
    await page.waitForURL(next);
    return response;
  };
  t.is((await page.goto(url))?.status(), 403);
  t.is((await signIn("wrong", `https://${WIKI}/oauth2/sign_in`)).status(), 401);
  t.is((await page.goto(url))?.status(), 403);
  const wiki = await echoOf(await signIn(PASSWORD, url));
  t.like(wiki, { service: "wiki", url: "/notes?day=1" });
  t.deepEqual(users(wiki), [["x-auth-request-user", "ann"]]);

  t.like(await echoOf(await page.goto(`https://${SHOP}/`)), {
    service: "shop",
    headers: { "x-auth-request-user": "ann" },
  });
  await page.goto(`https://${SHOP}/page`);
  t.is(await page.locator("output:not(:empty)").textContent(), "hello from https:");
  t.is((await bed().request("host2", SHOP)).certificate.subjectAltName, `DNS:*.${DOMAIN}`);
  t.is(bed().pebble.issued(), 1);

  // The session is in the cookie, so it outlives the tasks of the login service.
  let isUpdating = true;
  const update = bed().tsctl("service", "update", "--force", "--update-order", "start-first", "login");
  const statuses = new Set<number>();
  const load = async () => {
    while (isUpdating) statuses.add(await page.evaluate<number>("fetch('/').then(({ status }) => status)"));
  };
  await Promise.all([load(), update.finally(() => (isUpdating = false))]);
  t.deepEqual([...statuses], [200]);

  await page.goto(`https://${SHOP}/oauth2/sign_out`);
  t.is((await page.goto(url))?.status(), 403);
});

test.serial("a browser signs in with a password from a secret", async (t) => {
  const browser = await launchClientBrowser(bed());
  t.teardown(() => browser.close());
  const page = await browser.newPage({ httpCredentials: { username: "ann", password: PASSWORD } });
  page.setDefaultTimeout(PATIENCE_MS);
  t.like(await echoOf(await page.goto(`https://${TOOLS}/`)), { service: "tools", headers: { "remote-user": "ann" } });
  await page.goto(`https://${TOOLS}/page`);
  t.is(await page.locator("output:not(:empty)").textContent(), "hello from https:");
});
