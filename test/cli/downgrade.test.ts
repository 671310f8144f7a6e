/** Tests what `tsctl upgrade --allow-downgrade` refuses, against a whole manager. */
import { spawnSync } from "node:child_process";
import test, { type ExecutionContext } from "ava";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { DowngradesService } from "../../src/api/generated/tswarm/v1/downgrades.js";
import { NotificationTarget } from "../../src/api/generated/tswarm/v1/notifications.js";
import { draftService } from "../../src/cli/service/spec/create.js";
import { readServiceUpdate } from "../../src/cli/service/spec/update.js";
import { readNodes } from "../../src/cli/upgrade/cluster.js";
import { checkDowngrade } from "../../src/cli/upgrade/downgrade.js";
import { featuresOf } from "../../src/cli/upgrade/releases.js";
import { packageVersion } from "../../src/host/installation.js";
import { TARGETS } from "../../src/manager/features/monitoring/notifications/records.js";
import { FEATURES as MANAGER_FEATURES } from "../../src/manager/features.js";
import { usesOf } from "../../src/manager/mixed-versions/feature-use.js";
import { FEATURES } from "../../src/model/labels/node-labels.js";
import { PRIMARY_CHECK_LABEL } from "../../src/model/readiness/readiness-checks.js";
import { NETWORK_OF_LABEL } from "../../src/model/sidecars.js";
import { TestCluster } from "../manager/test-cluster.js";
import { skipWithout } from "../skip-without.js";
import { PROJECT, sourceText } from "../sources.js";
import { lineOf } from "./setup/hosts.js";

const OWN = "0.8.0+20280101000000.aaaaaaaaaaaa";
const RELEASES = [
  ["0.1.0", "b1ce8b26"],
  ["0.2.0", "87e7ad40"],
  ["0.3.0", "2b5ef5b7"],
  ["0.4.0", "9a3bfbf0"],
  ["0.5.0", "088627d5"],
  ["0.6.0", "8e0b8e6f"],
] as const;

const git = (...args: readonly string[]) => spawnSync("git", ["-C", PROJECT, ...args], { encoding: "utf8" });

for (const [release, commit] of RELEASES) {
  const isCloned = git("cat-file", "-e", commit).status === 0;
  const declare = isCloned ? test : skipWithout(`the commit ${commit}`);
  declare(`the features of ${release} are those of its commit`, (t: ExecutionContext) => {
    t.like(JSON.parse(git("show", `${commit}:package.json`).stdout), { version: release });
    const source = git("show", `${commit}:src/model/labels/node-labels.ts`).stdout;
    const list = /export const FEATURES = \[([^\]]*)\]/.exec(source)?.[1] ?? "";
    const reported = [...list.matchAll(/"([^"]+)"/g)].map(([, name]) => name);
    t.deepEqual(featuresOf(release, OWN).sort(), reported.sort());
  });
}

test("each release of the changelog is compared with its commit, or is this tree", (t) => {
  const released = [...sourceText("CHANGELOG.md").matchAll(/^## ([\d.]+)$/gm)].map(([, release]) => release);
  const committed: readonly string[] = RELEASES.map(([release]) => release);
  const own = packageVersion();
  t.deepEqual(released.reverse(), [...new Set([...committed, own])]);
  if (!committed.includes(own)) t.deepEqual(featuresOf(own, OWN).sort(), [...FEATURES].sort());
});

test("an unknown version gets no feature that it may lack", (t) => {
  t.deepEqual(featuresOf("0.3.9", OWN), featuresOf("0.3.0", OWN));
  t.deepEqual(featuresOf("0.8.0+20270101000000.bbbbbbbbbbbb", OWN), featuresOf("0.7.0", OWN));
  for (const version of ["", "0.0.9", "0.4.0~rc1", "next"]) t.deepEqual(featuresOf(version, OWN), [], version);
  t.deepEqual(featuresOf(OWN, OWN), [...FEATURES]);
});

test("each feature that tasks use can name its setting", (t) => {
  const unnamed = usesOf(MANAGER_FEATURES).filter(({ byTask, byService, ofTask }) => byTask && !byService && !ofTask);
  t.deepEqual(unnamed, []);
});

/** A manager host1 and a worker host2 that run a later build than any release. */
async function start(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 2);
  const connection = cluster.connect(t);
  const create = async (name: string, flags: Readonly<Record<string, unknown>> = {}) => {
    const { spec } = draftService({ name, image: "a", ...flags }, [], {});
    const { id } = await cluster.createService(spec);
    await cluster.untilRunning(id, 1);
    return id;
  };
  const check = async (version: string, hosts = ["host1", "host2"], by = connection) => {
    const steps = (await readNodes(connection)).map((node) => ({
      node: { ...node, version: "0.6.0+20990101000000.cccccccccccc" },
      action: hosts.includes(node.name) ? ("install" as const) : ("leave" as const),
    }));
    const { problems, warnings } = await checkDowngrade(by, steps, version);
    return [...problems.map(lineOf), ...warnings];
  };
  return { cluster, connection, create, check };
}

const ON_HOST1 = { constraint: ["node.hostname==host1"] };
const BEHIND_VPN = { containerLabel: [`${NETWORK_OF_LABEL}=vpn`] };
const SIDECAR = "service app: tswarm 0.3.0 would ignore the network of another service; remove this setting";

test("a sidecar and a standby forbid the release before theirs, on the hosts that matter", async (t) => {
  const { create, check } = await start(t);
  await create("vpn", ON_HOST1);
  t.deepEqual(await check("0.1.0"), []);
  await create("app", BEHIND_VPN);
  await create("db", { constraint: ["node.hostname==host2"], containerLabel: [`${PRIMARY_CHECK_LABEL}=true`] });
  const standby = `service db: tswarm 0.3.0 would ignore the label ${PRIMARY_CHECK_LABEL}; remove this setting`;
  t.deepEqual(await check("0.3.0+20231114221320.bbbbbbbbbbbb"), [standby, SIDECAR]);
  t.deepEqual(await check("0.3.0", ["host1"]), [standby, SIDECAR]);
  t.deepEqual(await check("0.3.0", ["host2"]), [`${standby}, or move the service's tasks to other nodes`]);
  t.deepEqual(await check("0.4.0"), []);
});

test("a task counts until it has ended, also when its service has lost the setting", async (t) => {
  const { cluster, create, check } = await start(t);
  const id = await create("db", { ...ON_HOST1, containerLabel: [`${PRIMARY_CHECK_LABEL}=true`] });
  await create("web", { host: ["outside:host-gateway"] });
  const [agent] = cluster.agents;
  agent!.outcome = () => TaskState.STARTING;
  const flags = { containerLabelRm: [PRIMARY_CHECK_LABEL], updateOrder: "start-first" };
  await cluster.updateService(id, (spec) => readServiceUpdate(flags, [], {}).apply(spec));
  t.deepEqual(await check("0.1.0"), [
    `service db: tswarm 0.1.0 would ignore the label ${PRIMARY_CHECK_LABEL}; wait until its update has replaced the tasks`,
    "service web: tswarm 0.1.0 would ignore host-gateway in its extra hosts; replace it by an address",
  ]);
  await agent!.report(cluster.running(id)[0]!.id, TaskState.FAILED);
  await cluster.until("the task has ended", () => cluster.running(id).length === 0);
  t.deepEqual(await check("0.2.0"), []);
});

test("the leader checks its own records, and under an older one tsctl checks the services and warns", async (t) => {
  const { cluster, connection, create, check } = await start(t);
  await create("vpn");
  await create("app", BEHIND_VPN);
  const target = NotificationTarget.fromPartial({ name: "ops", errorsOnly: true });
  await cluster.manager.store.update((tx) => TARGETS.put(tx, target));
  const notified = 'cluster: tswarm 0.2.0 would ignore notification target ops; run "tsctl notify rm ops"';
  t.true((await check("0.2.0")).includes(notified));

  const unknown = { ...DowngradesService.check, path: "/tswarm.v1.Downgrades/Unknown" };
  const call = (method: typeof unknown, request: never) =>
    connection.call(method.path === DowngradesService.check.path ? unknown : method, request);
  const [problem, warning, ...more] = await check("0.3.0", undefined, { ...connection, call: call as never });
  t.deepEqual([problem, more], [SIDECAR, []]);
  t.regex(warning!, /^the leader is too old to check backup targets/);
});
