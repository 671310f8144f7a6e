/** Tests that a return to Docker names each default that protects data, and is refused for none of them. */
import test from "ava";
import { BackupOverview } from "../../../src/api/generated/tswarm/v1/backups.js";
import { ListPinsResponse } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { findingLines } from "../../../src/cli/migrate/findings-text.js";
import { firstReturnFindings, returnFindings } from "../../../src/migrate/check/back.js";
import { holdFindings, volumeFindings } from "../../../src/migrate/check/volumes.js";
import type { Survey } from "../../../src/migrate/survey.js";
import { KEEPS_VOLUMES_LABEL } from "../../../src/model/labels/task-label.js";
import { MEANING_LABEL } from "../../../src/model/stacks/compose-meaning.js";
import { GLOBAL, lines, pinned, survey, TSWARM_HOSTS, volume, type Workload } from "../surveys.js";

const NOTHING = /^$/;
const NAME = "1".repeat(64);

function cluster(workloads: readonly Workload[], more: Partial<Survey> = {}): Survey {
  return survey(workloads, TSWARM_HOSTS, more);
}

/** The service db has a replica with its own volume on each of the nodes. */
function ownVolumesOn(...nodeIds: readonly string[]): Survey {
  const pins = nodeIds.map((nodeId, at) => ({ name: String(at + 1).repeat(64), nodeId }));
  const ownVolumes = pins.map(({ name }, at) => ({ serviceName: "db", slot: at + 1, target: "/data", name }));
  return cluster([{}], { pins: ListPinsResponse.fromPartial({ pins, derived: { ownVolumes } }) });
}

function globalDatabase(): Survey {
  const made = cluster([{ spec: GLOBAL, on: ["c"] }]);
  const annotations = { name: "", labels: { [KEEPS_VOLUMES_LABEL]: "" }, indices: [] };
  return { ...made, tasks: made.tasks.map((task) => ({ ...task, annotations })) };
}

function stoppedProject(): Survey {
  const made = cluster([{ labels: { [MEANING_LABEL]: "compose" }, before: ["c"] }]);
  const runtimeStatus = { $case: "container", value: { containerId: "1", pid: 0, exitCode: 0 } } as const;
  return { ...made, tasks: made.tasks.map((task) => ({ ...task, status: { ...task.status!, runtimeStatus } })) };
}

function directory(isTied: boolean): Survey {
  const directories = [{ serviceName: "web", path: "/srv/uploads", nodeId: "c", nodeName: "c", isTied }];
  return cluster([], { pins: ListPinsResponse.fromPartial({ derived: { directories } }) });
}

const OWN = new RegExp(
  `^warning service db: .*lose its data in /data.*--mount-add \\S*source=${NAME},target=/data\\S* db"$`,
);
const GLOBAL_DATA = /^warning service db: the database will lose its data.*$/;

/** The title, the cluster, and what is found when the manager b and when the worker c returns. */
const RETURNS: readonly (readonly [string, Survey, RegExp, RegExp])[] = [
  ["a replica's own volume on the worker", ownVolumesOn("c"), OWN, OWN],
  ["a replica's own volume on another host", ownVolumesOn("a"), OWN, NOTHING],
  [
    "the own volumes of two replicas",
    ownVolumesOn("a", "c"),
    /^warning service db: replica 1 .*\nwarning service db: replica 2 .*$/,
    /^warning service db: replica 2 .*a separate service that mounts the volume 2{64}$/,
  ],
  ["a global database", globalDatabase(), GLOBAL_DATA, GLOBAL_DATA],
  [
    "the container of a stopped project",
    stoppedProject(),
    /^refusal service db: .*"tsctl up".*$/,
    /^warning service db: a stopped replica will lose its container.*$/,
  ],
  [
    "a tied directory",
    directory(true),
    /^warning service web: .*\/srv\/uploads on node c.*node.hostname==c.*$/,
    NOTHING,
  ],
  ["a directory without a tie", directory(false), NOTHING, NOTHING],
  [
    "a database on shared files",
    cluster([], { pins: ListPinsResponse.fromPartial({ derived: { soleServers: ["db"] } }) }),
    /^warning service db: the database may get two tasks on the same files.*$/,
    NOTHING,
  ],
  [
    "replicas that have stayed with a volume",
    cluster([{ on: ["c", "c"], mounts: [volume("data")] }], pinned({ data: "c" })),
    /^warning service db: a node.id constraint will keep the service on the host of its volumes.*$/,
    NOTHING,
  ],
  [
    "nightly backups",
    cluster([], {
      ...pinned({ data: "c" }),
      backups: BackupOverview.fromPartial({
        targets: [{ name: "s3" }],
        statuses: [{ volume: "data", schedule: "@daily", isNightly: true }],
      }),
    }),
    /^refusal backup target s3: .*$/,
    /^warning volume data: its nightly backups end.*$/,
  ],
];

for (const [title, state, ...expected] of RETURNS) {
  test(`a return to Docker with ${title}`, (t) => {
    for (const [at, node] of state.nodes.slice(1).entries()) {
      const ofVolumes = [volumeFindings, holdFindings].flatMap((find) => find(state, node, "docker"));
      t.regex(lines([...returnFindings(state, node), ...ofVolumes]), expected[at]!);
    }
  });
}

test("the first host that returns names the defaults that are off for the whole cluster", (t) => {
  const backups = BackupOverview.fromPartial({ targets: [{ name: "s3" }] });
  t.regex(lines(firstReturnFindings(cluster([], { backups }))), /^warning cluster: .*instead of freezing them$/);
  t.regex(lines(firstReturnFindings(cluster([]))), /^warning cluster: .*the releases of a project$/);
  for (const hosts of [["a leader tswarm"], ["a leader tswarm", "b tswarm", "c"]])
    t.deepEqual(firstReturnFindings(survey([], hosts)), []);
});

test("the command that keeps a replica's own volume can be copied from one line", (t) => {
  const state = ownVolumesOn("c");
  const shown = findingLines(returnFindings(state, state.nodes[2]), 80);
  t.regex(shown.at(-1)!, /^ +tsctl service update --mount-add \S+ db$/);
});
