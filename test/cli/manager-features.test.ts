/** Tests that tsctl refuses what a Docker leader would ignore. The manager here is tswarm's, and only describes itself as Docker. */

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType, NodeDescription } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { featureRefusals } from "../../src/cli/manager-features.js";
import { draftService } from "../../src/cli/service/spec/create.js";
import { writeReport } from "../../src/model/status/task-report.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { app, startShop } from "../manager/deployments/shop.js";
import { nodeId, type TestCluster } from "../manager/test-cluster.js";

const specOf = (flags: object): ServiceSpec => draftService({ name: "web", image: "a", ...flags }, [], {}).spec;
const labelled = (labels: Record<string, string>, flags: object = {}): ServiceSpec => {
  const spec = specOf(flags);
  return ServiceSpec.fromPartial({ ...spec, annotations: { name: "web", labels } });
};
const ofContainer = (...containerLabel: readonly string[]) => specOf({ containerLabel });
const ROUTE = { "tswarm.http.host": "shop.test", "tswarm.http.port": "80" };
const OWNED_TMPFS = { type: MountType.TMPFS, target: "/tmp", tmpfsOptions: { options: '[["uid","1000"]]' } };
const PRIMARY = "com.tswarm.primary-check";

/** A service for each setting that Docker cannot honor. */
const SAMPLES: Readonly<Record<string, ServiceSpec>> = {
  "volume-pins": labelled({ "tswarm.at-most-one": "true" }),
  "pre-start": labelled({ "tswarm.pre-start": "migrate" }),
  "task-sockets": specOf({
    containerLabel: ["com.tswarm.docker-socket.read-only=true"],
    mount: ["type=bind,src=/var/run/docker.sock,dst=/var/run/docker.sock"],
  }),
  "load-balancing": labelled({ "tswarm.load-balancer.algorithm": "least-connections" }),
  "http-routes": labelled(ROUTE),
  "publish-address": specOf({ publish: ["127.0.0.1:8080:80"] }),
  schedules: labelled({ "tswarm.schedule": "0 3 * * *" }, { mode: "replicated-job" }),
  "run-timeouts": labelled({ "tswarm.schedule.timeout": "1h" }),
  backups: labelled({ "tswarm.backup.schedule": "0 3 * * *" }),
  "dump-loads": labelled({ "tswarm.backup.load": "psql" }),
  "offline-loads": labelled({ "tswarm.backup.load-offline": "true" }),
  "pinned-directories": labelled({ "tswarm.volume.pin": "/srv/shop" }),
  "route-rules": labelled({ ...ROUTE, "tswarm.http.compress": "true" }),
  "tmpfs-owners": ServiceSpec.fromPartial({
    task: { runtime: { $case: "container", value: { mounts: [OWNED_TMPFS] } } },
  }),
  umask: ofContainer("com.tswarm.umask=027"),
  "secret-env": ofContainer("com.tswarm.secret-env.PASSWORD=password"),
  "project-files": ofContainer("com.tswarm.project-files=[]"),
  "cluster-images": specOf({ image: "tswarm.internal/app:1" }),
  "ipv6-egress": ofContainer("com.tswarm.ipv6-egress=true"),
  sidecars: ofContainer("tswarm.network-of=vpn"),
  budgets: labelled({ "tswarm.max-unavailable": "1" }),
  "lifecycle-hooks": ofContainer("com.tswarm.post-start=true"),
  "early-pre-stop": labelled({ "tswarm.update.on-pre-stop-failure": "pause" }),
  "native-ipv6": labelled({ "tswarm.ports.ipv6": "native" }, { publish: ["8080:80"] }),
  readiness: ofContainer(`${PRIMARY}=true`),
  "single-primary": ofContainer(`${PRIMARY}=true`, `${PRIMARY}.single=true`),
  "compose-meaning": labelled({ "tswarm.stack.meaning": "compose" }),
  "route-conditions": labelled({ ...ROUTE, "tswarm.http.deny": "true" }),
  "route-checks": labelled({ ...ROUTE, "tswarm.http.check": "/health" }),
  "hostless-checks": labelled({ "tswarm.http.port": "8000", "tswarm.http.check": "/health" }),
  "allow-list-labels": labelled({ "tswarm.allow-to": "none" }),
  "allow-list-names": labelled({ "tswarm.allow-to": "api.example:443" }),
  "route-fallbacks": labelled({ ...ROUTE, "tswarm.http.fallback": "sorry" }),
};

function passForDocker({ manager }: TestCluster): Promise<void> {
  const engine = { engineVersion: "28.5.2" };
  return manager.store.update((tx) => {
    const node = tx.get("node", nodeId(1))!;
    tx.update("node", { ...node, description: NodeDescription.fromPartial({ ...node.description, engine }) });
  });
}

test("each setting is refused while Docker leads, unless the service has it already", async (t) => {
  const { cluster } = await startShop(t);
  const connection = cluster.connect(t);
  const all = Object.values(SAMPLES);
  const refused = async (specs: readonly ServiceSpec[], isStored = false) =>
    featureRefusals(connection, () => specs.map((spec) => ({ spec, before: isStored ? spec : undefined })));
  t.deepEqual(await refused(all), []);
  await passForDocker(cluster);
  for (const [name, sample] of Object.entries(SAMPLES)) {
    const [first] = await refused([sample]);
    t.regex(first?.reason ?? "", /needs tswarm on all managers, because .* on host1 first$/, name);
  }
  t.deepEqual([await refused(all, true), await refused([specOf({})])], [[], []]);
});

test("some settings cannot be changed either while Docker leads, and only published addresses guard a rollback", async (t) => {
  const { cluster } = await startShop(t);
  const connection = cluster.connect(t);
  await passForDocker(cluster);
  const writes = [
    { before: SAMPLES["pre-start"], spec: labelled({ "tswarm.pre-start": "seed" }) },
    { before: SAMPLES.backups, spec: labelled({ "tswarm.backup.schedule": "0 4 * * *" }) },
    { before: SAMPLES["publish-address"], spec: specOf({ publish: ["127.0.0.2:8080:80"] }) },
  ];
  const refused = async (isRollback: boolean) =>
    (await featureRefusals(connection, () => writes.map((one) => ({ ...one, isRollback })))).map(({ spec }) => spec);
  t.deepEqual(
    await refused(false),
    writes.map(({ spec }) => spec),
  );
  t.deepEqual(await refused(true), [writes[2]!.spec]);
});

async function startProject(t: ExecutionContext) {
  const shop = await startShop(t);
  const folder = join(shop.cluster.dir, "site");
  mkdirSync(join(folder, "www"), { recursive: true });
  writeFileSync(join(folder, "www/index.html"), "protected");
  const services = { web: app("web:1", { volumes: ["./www:/www:ro"] }), other: app("other:1") };
  writeFileSync(join(folder, "compose.yaml"), JSON.stringify({ services }));
  return { ...shop, up: `-f ${folder}/compose.yaml up --resolve-image never --verify 0s` };
}

test("no command writes anything that a Docker leader would ignore", async (t) => {
  const { cluster, run, deploy, up } = await startProject(t);
  const single = app("db:1", { labels: { [PRIMARY]: "true", [`${PRIMARY}.single`]: "true" } });
  await run(deploy({ db: single, kept: single }, "--detach"));
  await run(deploy({ db: app("db:2"), kept: single }, "--detach"));
  await passForDocker(cluster);
  const stored = () =>
    cluster.manager.store.view((read) =>
      (["service", "network", "secret", "config"] as const).map((kind) => read.all(kind).map(({ spec }) => spec)),
    );
  const before = stored();
  const labels = (flag: string) => `${flag} ${PRIMARY}=true ${flag} ${PRIMARY}.single=true`;
  for (const line of [
    up,
    `${up} --dry-run`,
    deploy({ db: { ...single, networks: ["back"] } }, "--detach", { networks: { back: {} } }),
    "stack rollback --detach --yes --to 1 shop",
    "service rollback --detach --to 1 shop_db",
    `service create --detach --name db --no-resolve-image --image db ${labels("--container-label")}`,
    `service update --detach shop_db ${labels("--container-label-add")}`,
  ]) {
    t.regex(oneLine((await run(line, 1)).stderr), /needs tswarm on all managers, because .* on host1 first\n/, line);
    t.deepEqual(stored(), before, line);
  }
  await run("service scale --detach shop_kept=2");
});

test("why names a task that lacks its files, and up replaces only that one", async (t) => {
  const { cluster, run, outcome, living, up } = await startProject(t);
  await run(up);
  const { id } = living().find((task) => task.serviceAnnotations?.name === "site_web")!;
  await cluster.manager.store.update((tx) => {
    const task = tx.get("task", id)!;
    const text = writeReport({ step: { kind: "plain", text: "started" }, lacksFiles: true });
    tx.update("task", { ...task, status: { ...task.status!, ...text } });
  });
  t.regex((await outcome("why")).stdout, /files\s+that\s+it\s+should\s+mount/);
  t.is((await run(`${up} --strict`)).stdout, "service site_web updated\n");
  t.notRegex((await outcome("why")).stdout, /should\s+mount/);
  t.is((await run(up)).stdout, "");
});
