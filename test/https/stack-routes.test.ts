/** Tests how `tsctl` deploys HTTP routes, against a real manager. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { routeTable } from "../../src/manager/features/ingress/route-table.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { selfSignedCertificate } from "../../src/security/pki/self-signed.js";
import { execute } from "../cli/run.js";
import { TestCluster } from "../manager/test-cluster.js";
import { A, B, compose } from "../stacks/deploy/routed-compose.js";
import { temporaryDirectory } from "../temporary-directory.js";

async function start(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 0);
  const folder = temporaryDirectory(t);
  const tsctl = (...args: readonly string[]) => execute(["-s", cluster.socket, ...args]);
  const deploy = (text: string, ...flags: readonly string[]) => {
    writeFileSync(join(folder, "compose.yaml"), text);
    return tsctl(
      "stack",
      "deploy",
      "--resolve-image",
      "never",
      "-d",
      "-c",
      join(folder, "compose.yaml"),
      ...flags,
      "shop",
    );
  };
  const table = () => cluster.manager.store.view(routeTable);
  const name = (id: string) => cluster.service(id)?.spec?.annotations?.name;
  const holders = () =>
    table().routes.map(({ host, shares }) => `${host} ${shares.map(({ serviceId }) => name(serviceId))}`);
  return { cluster, folder, deploy, table, holders };
}

test("one deployment swaps hosts, adds a canary or renames a service, but a route has one holder in the end", async (t) => {
  const { deploy, holders } = await start(t);
  const first = await deploy(compose({ one: A, two: B }));
  t.regex(first.stderr, /^tsctl: warning: HTTP routes are not served while the HTTPS proxy is off: /m);
  await deploy(compose({ one: B, two: A }));
  t.deepEqual(holders(), ["a.test shop_two", "b.test shop_one"]);
  await deploy(compose({ canary: { ...A, weight: "1" }, one: B, two: { ...A, weight: "9" } }));
  t.deepEqual(holders(), ["a.test shop_two,shop_canary", "b.test shop_one"]);
  const renamed = compose({ three: B, two: A });
  t.like(await deploy(renamed), { status: 1, stdout: "" });
  const twice = await deploy(compose({ three: A, two: A }), "--prune");
  t.regex(
    oneLine(twice.stderr),
    /nothing was changed: service shop_three: route a.test\/ is already in use by service shop_two/,
  );
  t.is((await deploy(renamed, "--prune")).status, 0);
  t.deepEqual(holders(), ["a.test shop_two", "b.test shop_three"]);
});

test("a certificate in a stack's secret is checked before the deployment, also when only its file changes", async (t) => {
  const { cluster, folder, deploy, table } = await start(t);
  const file = compose({ web: { ...A, certificate: "secret:tls" } }, { secrets: { tls: { file: "tls.pem" } } });
  const deployFor = (host: string) => {
    const { certificatePem, keyPem } = selfSignedCertificate(
      { commonName: host, dnsNames: [host] },
      Math.min(Date.now(), cluster.clock.now()),
    );
    writeFileSync(join(folder, "tls.pem"), certificatePem + keyPem);
    return deploy(file);
  };
  t.is((await deployFor("a.test")).status, 0);
  t.regex(
    oneLine((await deployFor("b.test")).stderr),
    /nothing was changed: service shop_web: .* is for b.test, not for a.test/,
  );
  t.is((await deployFor("a.test")).status, 0);
  t.deepEqual(table().sources.get("a.test"), { kind: "secret", name: "shop_tls.2" });
});

test("a stack brings its passwords and its login service, and a bad password file changes nothing", async (t) => {
  const { folder, deploy, table } = await start(t);
  const app = { ...A, "basic-auth": "secret:users", "forward-auth": "http://login/check" };
  const file = compose({ app, login: B }, { secrets: { users: { file: "users" } } });
  const deployWith = (text: string) => {
    writeFileSync(join(folder, "users"), text);
    return deploy(file);
  };
  const line = (user: string) => `${user}:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\r\n`;
  const state = () => ({ unmet: table().unmet, files: table().passwordFiles.map(({ text }) => text) });
  const first = await deployWith(line("ann"));
  t.is(first.status, 0, first.stderr);
  t.notRegex(first.stderr, /closed|not used/);
  const bad = await deployWith("ann:hunter2\n");
  t.regex(oneLine(bad.stderr), /nothing was changed: .*the passwords of shop_app: line 1 has a password in clear text/);
  t.deepEqual(state(), { unmet: [], files: [line("ann")] });
  t.is((await deployWith(line("bob"))).status, 0);
  t.deepEqual(state(), { unmet: [], files: [line("bob")] });
});
