/** Tests that a deployment has only the rights of its author, and shows no secret. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  DeploymentPlan,
  DeploymentsService,
  PlannedService,
} from "../../../src/api/generated/tswarm/v1/deployments.js";
import { clientTls } from "../../../src/cli/client-certificate.js";
import { openConnection } from "../../../src/client/open-connection.js";
import { deploymentsOf } from "../../../src/manager/features/stacks/deployments/records.js";
import { listServices } from "../../../src/operations/objects.js";
import { start } from "../../cli/run.js";
import { ManualClock } from "../manual-clock.js";
import { app, startShop } from "./shop.js";

const chain = (db: string, web: string) => ({ db: app(`db:${db}`), web: app(`web:${web}`, { depends_on: ["db"] }) });

async function withCertificate(t: ExecutionContext, limit: string) {
  const shop = await startShop(t, { clock: new ManualClock(Date.now() - 60_000) });
  await shop.run(shop.deploy(chain("1", "1")));
  const file = join(shop.cluster.dir, "ci.pem");
  await shop.run(`cluster client-certificate ${limit} -o ${file} ci`);
  const port = shop.cluster.manager.remotePort!;
  const connection = openConnection(
    { kind: "tcp", host: "127.0.0.1", port },
    { timeoutMs: 60_000, tls: clientTls(readFileSync(file, "utf8"), file) },
  );
  t.teardown(() => connection.close());
  const pipeline = (line: string) =>
    start(line.split(" "), { TSWARM_HOST: `127.0.0.1:${port}`, TSWARM_CERTIFICATE: file });
  const last = () => shop.cluster.manager.store.view(deploymentsOf).at(-1)!;
  return { ...shop, connection, pipeline, last };
}

test("a plan does nothing that its limited certificate could not do itself", async (t) => {
  const { connection, untilState, last } = await withCertificate(t, "--stack shop");
  const services = await listServices(connection);
  const before = services[0]!;
  const name = before.spec!.annotations!.name;
  const kept = { ...PlannedService.fromPartial({ name, key: name }), before };
  const scaled = { ...before.spec!, mode: { $case: "replicated" as const, value: { replicas: 9 } } };
  const network = { kind: "network", id: before.spec!.task!.networks[0]!.target, name: "", action: "" };
  const plans: Readonly<Record<string, Partial<DeploymentPlan>>> = {
    scaling: { services: [{ ...kept, spec: scaled }] },
    removal: { removals: [before] },
    budget: { services: [kept], ignoresBudget: true },
    undo: { removals: [before], rollsBack: true, prepared: [{ ...network, action: "created" }] },
  };
  for (const [id, more] of Object.entries(plans)) {
    await connection.call(DeploymentsService.submit, {
      id,
      plan: { ...DeploymentPlan.fromPartial({ stack: "shop", origin: {} }), ...more },
    });
    await untilState(id === "undo" ? "ROLLED_BACK" : "FAILED");
    t.regex(last().failure!.message, /this certificate may only/, id);
  }
  t.deepEqual(await listServices(connection), services);
  const other = { id: "other", plan: DeploymentPlan.fromPartial({ stack: "bank" }) };
  await t.throwsAsync(connection.call(DeploymentsService.submit, other), { message: /this certificate may only/ });
});

test("a pipeline's deployment is undone in its name, and ends when its certificate is revoked", async (t) => {
  const { run, deploy, pipeline, untilBegun, untilState, images, last } = await withCertificate(t, "--stack shop");
  t.regex(
    (await pipeline(deploy(chain("2", "bad"), "--images-only --rollback-on-failure")).outcome).stderr,
    /^tsctl: .* failed, and was rolled back$/m,
  );
  t.regex((await run("service history shop_web")).stdout, /certificate ci/);
  const client = pipeline(deploy(chain("slow", "3"), "--images-only"));
  t.teardown(() => client.signal("SIGKILL"));
  await untilBegun("db:slow");
  await run("cluster client-certificate --revoke ci");
  await untilState("FAILED");
  t.is(last().failure?.message, "the client certificate ci was revoked");
  t.deepEqual(images(), ["db:slow", "web:1"]);
});

test("a reader lists deployments without their values, and can neither submit nor interrupt one", async (t) => {
  const { cluster, connection, deploy, begin, untilBegun, settle, last } = await withCertificate(t, "--read-only");
  writeFileSync(join(cluster.dir, "key"), "the-secret");
  const web = app("web:slow", { secrets: ["key"], environment: { PASSWORD: "the-value" } });
  const client = begin(deploy({ web }, "", { secrets: { key: { file: "key" } } }));
  await untilBegun("web:slow");
  const { entries } = await connection.call(DeploymentsService.list, { stack: "shop" });
  t.like(entries.at(-1), { services: [{ name: "web" }] });
  t.notRegex(JSON.stringify(entries), /the-(secret|value)/);
  const records = cluster.manager.store.view((read) => read.all("resource"));
  t.false(records.some(({ payload }) => payload!.value.includes("the-secret")));
  const interruption = { id: last().id, stack: "shop", cursor: "", hasSeenFailure: false, interrupts: true };
  await t.throwsAsync(connection.call(DeploymentsService.follow, interruption), { message: /read/ });
  const plan = DeploymentPlan.fromPartial({ stack: "shop" });
  await t.throwsAsync(connection.call(DeploymentsService.submit, { id: "a", plan }), { message: /read/ });
  await settle("web:slow", TaskState.RUNNING);
  t.like(await client.outcome, { status: 0 });
});
