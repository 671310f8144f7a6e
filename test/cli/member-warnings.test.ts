/** Tests that commands warn before they stop a second member of a service without a budget. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { Node, Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType, TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupRun_Phase as Phase } from "../../src/api/generated/tswarm/v1/backups.js";
import { Consistency } from "../../src/api/generated/tswarm/v1/restic.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { run } from "../diagnosis/sample-backups.js";
import { HOST1, HOST2, id, taskOf } from "./fixtures.js";
import { MOVE, setPins } from "./pinned-shop.js";
import { tsctl } from "./run.js";
import { type Context, test } from "./shop.js";

type T = ExecutionContext<Context>;

const HOST3 = Node.fromPartial({ ...HOST2, id: id("n3"), description: { hostname: "host3" } });
const APART = [HOST1, HOST2, HOST3];
const REMEDY =
  "; if these tasks form a replicated database, that database may lose its quorum; to let only one task be down at a time, give service db the label tswarm.max-unavailable=1";
const AWAY = "task db.3 is starting, and";

interface Setting {
  readonly on?: readonly Node[];
  readonly isThirdAway?: boolean;
  readonly labels?: Record<string, string>;
}

/** Adds the service db, whose three replicas have the volumes data1 to data3. An earlier version ran with another image. */
function addMembers(t: T, { on = APART, isThirdAway = false, labels }: Setting): void {
  const mounts = [{ type: MountType.VOLUME, source: "data{{.Task.Slot}}", target: "/data" }];
  const specOf = (image: string) => ({
    annotations: { name: "db", labels },
    mode: { $case: "replicated", value: { replicas: 3 } } as const,
    task: {
      runtime: { $case: "container", value: { image, mounts } } as const,
      placement: { constraints: on.includes(HOST2) ? [] : ["node.labels.zone==a"] },
    },
  });
  const meta = { version: { index: 1 } };
  const db = Service.fromPartial({ id: id("db"), meta, spec: specOf("db:2"), previousSpec: specOf("db:1") });
  const { peer } = t.context;
  peer.nodes.push(HOST3);
  peer.services = [db];
  const stateOf = (slot: number) => (isThirdAway && slot === 3 ? TaskState.STARTING : TaskState.RUNNING);
  peer.tasks = () => on.map((node, at) => taskOf(db, at + 1, stateOf(at + 1), { nodeId: node.id }));
  setPins(t, {});
  peer.overrides.set("startMove", () => ({ move: MOVE }));
  peer.overrides.set("startBackup", ({ volume }: { volume: string }) => {
    const consistency = volume === "data2" ? Consistency.CONSISTENCY_DUMP : Consistency.CONSISTENCY_STOPPED;
    return run(Phase.CHECKING, { volume, consistency });
  });
}

async function warnings(t: T, ...args: readonly string[]): Promise<readonly string[]> {
  const { status, stderr } = await tsctl(t.context.peer, ...args);
  t.is(status, 0, stderr);
  return oneLine(stderr).match(/(?<=^tsctl: warning: ).*tswarm\.(?:max-unavailable|group).*/gm) ?? [];
}

const DRAIN = "node update --availability drain";
const UPDATE = "service update -d db";
const ONE_AWAY = { isThirdAway: true };

const CASES: readonly (readonly [string, Setting, string?])[] = [
  [`${DRAIN} host1`, {}],
  [`${DRAIN} host3`, ONE_AWAY],
  [`${DRAIN} host1`, ONE_AWAY, `${AWAY} the drain of host1 also stops db.1`],
  [`${DRAIN} --move-volumes host1`, ONE_AWAY, `${AWAY} the drain of host1 also stops db.1`],
  [`${DRAIN} host2`, { on: [HOST1, HOST2, HOST2] }, "the drain of host2 stops the tasks db.2, db.3 together"],
  [`${DRAIN} host2 host3`, {}, "the drain of host3 stops the tasks db.2, db.3 together"],
  ["node update --availability pause host1", ONE_AWAY],
  [
    "node update --label-rm zone host1",
    { on: [HOST1, HOST1, HOST1] },
    "the update of node host1 stops the tasks db.1, db.2, db.3 together",
  ],
  [`${UPDATE} --force`, {}],
  [`${UPDATE} --label-add a=b`, ONE_AWAY],
  [
    `${UPDATE} --force --label-rm tswarm.group`,
    { ...ONE_AWAY, labels: { "tswarm.group": "db" } },
    `${AWAY} the update also stops db.1, db.2`,
  ],
  [`${UPDATE} --env-add A=1`, { ...ONE_AWAY, labels: { "tswarm.group": "db" } }],
  [`${UPDATE} --force`, ONE_AWAY, `${AWAY} the update also stops db.1, db.2`],
  [`${UPDATE} --constraint-add node.hostname!=host2`, ONE_AWAY, `${AWAY} the update also stops db.2`],
  [`${UPDATE} --env-add A=1 --update-parallelism 2`, {}, "the update stops the tasks db.1, db.2, db.3, 2 at a time"],
  [`${UPDATE} --force --update-parallelism 0`, {}, "the update stops the tasks db.1, db.2, db.3 together"],
  ["service rollback -d db", {}],
  ["service rollback -d db", ONE_AWAY, `${AWAY} the rollback also stops db.1, db.2`],
  ["volume move -d data1 --to host2", {}],
  ["volume move -d data1 --to host1", ONE_AWAY],
  ["volume move -d data1 --to host2", ONE_AWAY, `${AWAY} the move of data1 also stops db.1`],
  ["backup create -d data2", ONE_AWAY],
  ["backup create -d data1", ONE_AWAY, `${AWAY} the backup of data1 also stops db.1`],
];

for (const [line, setting, expected] of CASES) {
  test(`${line} ${expected ? "warns" : "does not warn"}${setting.isThirdAway ? " while db.3 is away" : ""}`, async (t) => {
    addMembers(t, setting);
    t.deepEqual(await warnings(t, ...line.split(" ")), expected ? [expected + REMEDY] : []);
  });
}

test("a deployment warns of members that it stops together, and --strict lets it pass", async (t) => {
  const { peer } = t.context;
  const file = join(peer.directory, "compose.json");
  const deploy = (tag: number) => {
    const common = { image: `db:${tag}`, pull_policy: "never" };
    const names = ["e1", "e2", "e3"];
    const db = { ...common, volumes: ["own:/data"], deploy: { replicas: 2, update_config: { parallelism: 2 } } };
    const services = {
      db,
      ...Object.fromEntries(names.map((name) => [name, { ...common, volumes: [`${name}:/data`] }])),
    };
    const volumes = { own: { name: "own{{.Task.Slot}}" }, ...Object.fromEntries(names.map((name) => [name, {}])) };
    writeFileSync(file, JSON.stringify({ services, volumes }));
    return warnings(t, "stack", "deploy", "--strict", "-d", "--resolve-image", "never", "-c", file, "app");
  };
  t.deepEqual(await deploy(1), []);
  const db = peer.services.find(({ spec }) => spec?.annotations?.name === "app_db")!;
  peer.tasks = () => [taskOf(db, 1), taskOf(db, 2)];
  t.deepEqual(await deploy(1), []);
  t.deepEqual(
    (await deploy(2)).map((line) => line.split(";")[0]),
    ["the update stops the tasks app_db.1, app_db.2 together", "the deployment stops app_e1, app_e2, app_e3 together"],
  );
});
