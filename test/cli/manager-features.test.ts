/** Tests that tsctl refuses what an older leader would ignore. The manager here is today's, and only reports less. */

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType, NodeDescription } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { featureRefusals } from "../../src/cli/manager-features.js";
import { draftService } from "../../src/cli/service/spec/create.js";
import { featuresOf } from "../../src/cli/upgrade/releases.js";
import { FEATURES as MANAGER_FEATURES } from "../../src/manager/features.js";
import { usesOf } from "../../src/manager/mixed-versions/feature-use.js";
import { FEATURES, FEATURES_LABEL, type Feature, LOAD_BALANCER_LABEL } from "../../src/model/labels/node-labels.js";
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

/** A service that needs each capability; null where no specification of a service can ask for it. */
const SAMPLES: Readonly<Record<Feature, ServiceSpec | null>> = {
  "volume-pins": labelled({ "tswarm.at-most-one": "true" }),
  "pre-start": labelled({ "tswarm.pre-start": "migrate" }),
  "host-gateway": specOf({ host: ["outside:host-gateway"] }),
  "change-backups": null,
  "team-notifications": null,
  "image-look-up": null,
  "refused-gateways": null,
  "shared-addresses": null,
  "recovery-holds": null,
  "project-variables": null,
  "pinned-files": null,
  "system-paths": null,
  "raw-file-names": null,
  "image-access": null,
  "file-owners": null,
  "task-sockets": specOf({
    containerLabel: ["com.tswarm.docker-socket.read-only=true"],
    mount: ["type=bind,src=/var/run/docker.sock,dst=/var/run/docker.sock"],
  }),
  "load-balancing": labelled({ "tswarm.load-balancer.algorithm": "least-connections" }),
  history: null,
  "http-routes": labelled(ROUTE),
  "publish-address": specOf({ publish: ["127.0.0.1:8080:80"] }),
  schedules: labelled({ "tswarm.schedule": "0 3 * * *" }, { mode: "replicated-job" }),
  "run-timeouts": labelled({ "tswarm.schedule.timeout": "1h" }),
  "restore-pauses": null,
  backups: labelled({ "tswarm.backup.schedule": "0 3 * * *" }),
  "backup-checks": null,
  "backup-makers": null,
  "dump-loads": labelled({ "tswarm.backup.load": "psql" }),
  "offline-loads": labelled({ "tswarm.backup.load-offline": "true" }),
  "pinned-directories": labelled({ "tswarm.volume.pin": "/srv/shop" }),
  "anonymous-volumes": null,
  "route-rules": labelled({ ...ROUTE, "tswarm.http.compress": "true" }),
  "tmpfs-owners": ServiceSpec.fromPartial({
    task: { runtime: { $case: "container", value: { mounts: [OWNED_TMPFS] } } },
  }),
  "secret-env": ofContainer("com.tswarm.secret-env.PASSWORD=password"),
  "project-files": ofContainer("com.tswarm.project-files=[]"),
  "cluster-images": specOf({ image: "tswarm.internal/app:1" }),
  "default-encryption": null,
  "node-reports": null,
  notifications: null,
  silences: null,
  restarts: null,
  "pseudo-ipv4": null,
  "ipv6-egress": ofContainer("com.tswarm.ipv6-egress=true"),
  "internal-dns": null,
  "lan-networks": null,
  sidecars: ofContainer("tswarm.network-of=vpn"),
  budgets: labelled({ "tswarm.max-unavailable": "1" }),
  "lifecycle-hooks": ofContainer("com.tswarm.post-start=true"),
  "early-pre-stop": labelled({ "tswarm.update.on-pre-stop-failure": "pause" }),
  "native-ipv6": labelled({ "tswarm.ports.ipv6": "native" }, { publish: ["8080:80"] }),
  readiness: ofContainer(`${PRIMARY}=true`),
  "single-primary": ofContainer(`${PRIMARY}=true`, `${PRIMARY}.single=true`),
  rehearsal: null,
  deployments: null,
  "one-off-tasks": null,
  toolboxes: null,
  "compose-meaning": labelled({ "tswarm.stack.meaning": "compose" }),
  "kept-hostnames": null,
  "route-conditions": labelled({ ...ROUTE, "tswarm.http.deny": "true" }),
  "proxy-protocol": null,
  "route-checks": labelled({ ...ROUTE, "tswarm.http.check": "/health" }),
  "hostless-checks": labelled({ "tswarm.http.port": "8000", "tswarm.http.check": "/health" }),
  // An older leader only balances over all tasks, which gets a warning.
  "same-node": null,
  // Only the node of a task needs it.
  "allow-lists": null,
  "allow-list-labels": labelled({ "tswarm.allow-to": "none" }),
  "allow-list-names": labelled({ "tswarm.allow-to": "api.example:443" }),
  "route-fallbacks": labelled({ ...ROUTE, "tswarm.http.fallback": "sorry" }),
  "project-defaults": labelled({ "tswarm.stack.defaults": "0.7" }),
};

function report({ manager }: TestCluster, features: readonly Feature[]): Promise<void> {
  const engine = { labels: { [LOAD_BALANCER_LABEL]: "nftables", [FEATURES_LABEL]: features.join() } };
  return manager.store.update((tx) => {
    const node = tx.get("node", nodeId(1))!;
    tx.update("node", { ...node, description: NodeDescription.fromPartial({ ...node.description, engine }) });
  });
}

test("each capability is refused while the leader lacks it, unless the service has it already", async (t) => {
  const { cluster } = await startShop(t);
  const connection = cluster.connect(t);
  const all = FEATURES.flatMap((feature) => SAMPLES[feature] ?? []);
  const refused = async (specs: readonly ServiceSpec[], isStored = false) =>
    featureRefusals(connection, () => specs.map((spec) => ({ spec, before: isStored ? spec : undefined })));
  const unguarded: Feature[] = [];
  for (const feature of FEATURES) {
    await report(
      cluster,
      FEATURES.filter((one) => one !== feature),
    );
    const sample = SAMPLES[feature];
    const [first] = await refused(sample ? [sample] : all);
    const isDeclared = usesOf(MANAGER_FEATURES).some((use) => use.capability === feature && use.byService);
    if (!first && (sample || isDeclared)) unguarded.push(feature);
    if (first) t.regex(first.reason, /needs this release of tswarm on all managers; upgrade host1 first$/);
    t.false(first !== undefined && !sample, feature);
    t.deepEqual([await refused(all, true), await refused([specOf({})])], [[], []], feature);
  }
  t.deepEqual(unguarded, []);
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

test("a preference for the same node gets a warning where an earlier release ignores it", async (t) => {
  const { cluster, run } = await startShop(t);
  const create = (name: string) =>
    run(
      `service create --detach --name ${name} -p 80 --load-balancer-prefer same-node --no-resolve-image --image web:1`,
    );
  await report(cluster, FEATURES);
  t.notRegex((await create("new")).stderr, /prefer/);
  await report(cluster, featuresOf("0.5.0", "1.0.0"));
  const { status, stderr } = await create("old");
  t.is(status, 0);
  t.regex(
    oneLine(stderr),
    /tswarm on host1 is too old for .*prefer, so the label has no effect on any node .*; to upgrade the nodes, run "tsctl upgrade"/,
  );
  t.notRegex((await run("service update --detach --label-add a=b old")).stderr, /prefer/);
});

test("no command writes anything that a leader of 0.4.0 would ignore", async (t) => {
  const { cluster, run, deploy, up } = await startProject(t);
  const single = app("db:1", { labels: { [PRIMARY]: "true", [`${PRIMARY}.single`]: "true" } });
  await run(deploy({ db: single, kept: single }, "--detach"));
  await run(deploy({ db: app("db:2"), kept: single }, "--detach"));
  await report(cluster, featuresOf("0.4.0", "1.0.0"));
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
    t.regex(
      oneLine((await run(line, 1)).stderr),
      /needs this release of tswarm on all managers; upgrade host1 first\n$/,
      line,
    );
    t.deepEqual(stored(), before, line);
  }
  for (const line of ["service scale --detach shop_kept=2", "service rollback --detach shop_db"]) await run(line);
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
