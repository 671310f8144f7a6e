/** Tests `tswarmd --dashboard-addr` with its real thread, and the tokens of `tsctl dashboard token`. */

import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { changeCluster } from "../../../src/cli/cluster/change.js";
import { serveDashboard } from "../../../src/daemon/dashboard/serve.js";
import type { DashboardFlags } from "../../../src/daemon/options.js";
import type { ActionPlan } from "../../../src/dashboard/protocol.js";
import { dashboardTokens, hashOfSecret, withToken } from "../../../src/model/labels/dashboard-tokens.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { listRevisions } from "../../../src/operations/history/revisions.js";
import { selfSignedCertificate } from "../../../src/security/pki/self-signed.js";
import { ownLoopbackAddress } from "../../loopback-address.js";
import { processService, TestCluster } from "../../manager/test-cluster.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { Client, connect, outputOf, tsctlAt } from "./client.js";

async function start(t: ExecutionContext, control: string, flags: Partial<DashboardFlags> = {}) {
  const path = temporaryDirectory(t);
  const host = ownLoopbackAddress();
  const probe = createServer().listen(0, host);
  await once(probe, "listening");
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), "close");
  const logged: string[] = [];
  const log = (line: string) => void logged.push(line);
  const context = { state: { path }, sockets: { control }, flags: { containers: { engineSocket: undefined } }, log };
  const listener = await serveDashboard(context, { address: { host, port }, files: undefined, names: [], ...flags });
  t.teardown(() => listener.close());
  const browser = () =>
    new Client(
      `https://${host}:${port}`,
      readFileSync(flags.files?.certificateFile ?? join(path, "dashboard.pem"), "utf8"),
    );
  return { listener, logged, browser };
}

test("tokens open the dashboard in their roles, until they are revoked or expire", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const connection = connect(t, cluster.socket);
  const { id: serviceId } = await cluster.createService(processService("web", 1));
  const token = (...args: readonly string[]) => tsctlAt(cluster.socket)("dashboard", "token", ...args);
  const { listener, logged, browser } = await start(t, cluster.socket, { names: ["swarm.test"] });
  t.false(listener.isServed);
  const viewer = browser();
  const operator = browser();
  t.like(await viewer.logIn("SWMDSH-1-wrong"), { status: 401 });
  t.like((await viewer.logIn(await outputOf(token("create", "eve")))).body, { name: "eve", role: "viewer" });
  await operator.logIn(await outputOf(token("create", "--role", "operator", "--expiry", "1d", "ann")));
  const stored = JSON.stringify(cluster.manager.store.view((read) => read.all("cluster")));
  t.false(stored.includes(operator.key.slice(-64)));
  t.is((await browser().logIn(hashOfSecret(operator.key))).status, 401);
  t.regex(await outputOf(token("ls")), /^NAME +ROLE +EXPIRES +RESTORE\nann +operator +\S+ +no\neve +viewer +\S+ +no$/);
  const hosts = await Promise.all(
    ["swarm.test", "localhost:1", "rebound.test"].map((host) => viewer.get("/", { host })),
  );
  t.deepEqual(
    hosts.map(({ status }) => status),
    [200, 200, 421],
  );

  const action = { kind: "scale", serviceId, replicas: 2 };
  const { basis } = (await operator.post<ActionPlan>("plan", action)).body;
  t.is((await viewer.post("apply", { action, basis })).status, 403);
  t.is(cluster.tasks(serviceId).length, 1);
  t.is((await operator.post("apply", { action, basis })).status, 200);
  t.like((await listRevisions(connection, serviceId)).at(-1)?.author, { kind: "token", name: "ann" });

  const revoked = await operator.open();
  const expired = await viewer.open();
  t.is(await outputOf(token("rm", "ann")), "ann");
  await until("the revoked token's stream ends", () => revoked.hasEnded);
  t.regex((await operator.post("plan", action)).body.message, /^this token is wrong or was revoked; /);
  t.false(expired.hasEnded);
  await changeCluster(connection, (spec) => {
    const labels = withToken(
      {},
      { name: "eve", hash: hashOfSecret(viewer.key), role: "viewer", expiresMs: Date.now() - 1000 },
    );
    return { ...spec, annotations: { ...spec.annotations!, labels } };
  });
  await until("the expired token's stream ends", () => expired.hasEnded);
  t.regex((await viewer.logIn(viewer.key)).body.message!, /^this token has expired: /);
  t.regex(await outputOf(token("ls")), /eve .*, expired +no$/);
  t.regex(await outputOf(token("create", "eve")), /^SWMDSH-1-[0-9a-f]{64}$/);
  t.regex(logged.join("\n"), /^dashboard: token ann \(operator\) signed in from 127\./m);
});

test("only a token that was created for it can restore, and a viewer runs no job and makes no backup", async (t) => {
  const { socket } = await TestCluster.start(t, 0);
  const { browser } = await start(t, socket);
  const signIn = async (...args: readonly string[]): Promise<Client> => {
    const client = browser();
    await client.logIn(await outputOf(tsctlAt(socket)("dashboard", "token", "create", ...args)));
    return client;
  };
  const actions = [
    { kind: "run-job", serviceId: "report" },
    { kind: "back-up", volume: "data" },
    { kind: "restore", volume: "data" },
  ];
  const refusedTo = async (client: Client): Promise<readonly string[]> => {
    const refused: string[] = [];
    for (const action of actions) {
      if ((await client.post("plan", action)).status === 403) refused.push(`plan ${action.kind}`);
      const request = { action, basis: "any", confirmation: "data" };
      if ((await client.post("apply", request)).status === 403) refused.push(`apply ${action.kind}`);
    }
    return refused;
  };
  t.is((await refusedTo(await signIn("eve"))).length, 2 * actions.length);
  t.deepEqual(await refusedTo(await signIn("--role", "operator", "ann")), ["plan restore", "apply restore"]);
  t.deepEqual(await refusedTo(await signIn("--role", "operator", "--allow-restore", "bob")), []);
  t.regex(await outputOf(tsctlAt(socket)("dashboard", "token", "ls")), /^bob +operator +\S+ +yes$/m);
  const released = { "tswarm.dashboard-token.old": "sha256:00 operator 2030-01-01T00:00:00Z" };
  t.like(dashboardTokens(released), [{ role: "operator", canRestore: undefined }]);
});

test("wrong commands for tokens get one line", async (t) => {
  const { socket } = await TestCluster.start(t, 0);
  const token = (...args: readonly string[]) => tsctlAt(socket)("dashboard", "token", ...args);
  await outputOf(token("create", "ann"));
  const wrong: readonly (readonly [readonly string[], number, RegExp])[] = [
    [["create", "ann"], 1, /token ann already exists/],
    [["create", "a b"], 2, /invalid name/],
    [["create", "--role", "admin", "bob"], 2, /--role: .*viewer/],
    [["create", "--expiry", "0", "bob"], 2, /--expiry: must be between 1m and 3650d/],
    [["create", "--allow-restore", "bob"], 2, /--allow-restore.* requires --role operator/],
    [["rm", "bob"], 1, /no such token: bob/],
  ];
  for (const [args, status, message] of wrong) {
    const outcome = await token(...args);
    t.like(outcome, { status, stdout: "" });
    t.regex(oneLine(outcome.stderr), new RegExp(`^tsctl: .*${message.source}.*\n$`));
  }
  t.is(await outputOf(token("ls", "-q")), "ann");
});

test("a node without a manager says so, with the operator's own certificate, also after its renewal", async (t) => {
  const folder = temporaryDirectory(t);
  const files = { certificateFile: join(folder, "cert.pem"), keyFile: join(folder, "key.pem") };
  const issue = (name: string) =>
    selfSignedCertificate({ organization: name, dnsNames: ["localhost", name] }, Date.now());
  const first = issue("first.test");
  const second = issue("second.test");
  writeFileSync(files.certificateFile, first.certificatePem);
  writeFileSync(files.keyFile, second.keyPem);
  const control = join(folder, "no-manager.sock");
  await t.throwsAsync(start(t, control, { files }), {
    message: /^cannot use the dashboard's certificate .*: key values mismatch/,
  });
  writeFileSync(files.keyFile, first.keyPem);
  const { browser } = await start(t, control, { files });
  const { status, body } = await browser().get("/api/stream", { host: "first.test" });
  t.is(status, 503);
  t.regex(body, /no manager runs on this node/);
  writeFileSync(files.certificateFile, second.certificatePem);
  writeFileSync(files.keyFile, second.keyPem);
  const isRenewed = () =>
    browser()
      .get("/", { host: "second.test" })
      .then(
        ({ status }) => status === 200,
        () => false,
      );
  await until("the new certificate is served", isRenewed, { intervalMs: 200 });
});
