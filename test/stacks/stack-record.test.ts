/** Tests a stack's record: the labels that releases have stored, concurrent writers, and the end of a deployment. */
import { execFileSync } from "node:child_process";
import test from "ava";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { Config, Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Deployment_State as State } from "../../src/api/generated/tswarm/v1/deployments.js";
import { StackRecord } from "../../src/api/generated/tswarm/v1/stack_records.js";
import {
  COMPOSE_FILES_LABEL,
  PATHS_LABEL,
  REPLICA_VOLUMES_LABEL,
  VARIABLE_NAMES_LABEL,
} from "../../src/model/stacks/former-record-labels.js";
import { configWith, RECORD_LABEL, recordIn } from "../../src/model/stacks/record-config.js";
import {
  EMPTY_RECORD,
  isSameRecord,
  limitedToHistory,
  planRecord,
  type RecordEdit,
  recordAtEnd,
} from "../../src/model/stacks/stack-record.js";
import {
  changeStackRecord,
  findRecordConfig,
  readStackRecord,
  replaceStackRecord,
} from "../../src/operations/stack-record.js";
import { beforeRemoval } from "../../src/stacks/project/removal.js";
import { archiveOf } from "../daemon/released-list.js";
import { TestCluster } from "../manager/test-cluster.js";

type Labels = Readonly<Record<string, string | undefined>>;

const PULLS_LABEL = "com.tswarm.project-pulls";

const configOf = (labels: Labels): Config =>
  Config.fromPartial({ spec: { annotations: { name: "shop.project-paths", labels }, data: Buffer.from("x") } });
const labelsOf = (record: StackRecord, before?: Config): Labels =>
  configWith("shop", before, record)!.annotations!.labels;
const changed =
  (part: Parameters<typeof StackRecord.fromPartial>[0]): RecordEdit =>
  (record) =>
    StackRecord.fromPartial({ ...record, ...part });
const pulled =
  (name: string, replaces: string): RecordEdit =>
  (record) => ({ ...record, pulls: { ...record.pulls, [name]: { next: { replaces } } } });

function releasedLabels(commit: string, project: string): Labels {
  const text = execFileSync("tar", ["-xzOf", archiveOf(commit), `${project}-paths.json`], { encoding: "utf8" });
  return JSON.parse(text)[0].spec.annotations.labels;
}

test("the labels of 0.6.0 and 0.7.0 become the record", (t) => {
  t.like(recordIn(configOf(releasedLabels("8e0b8e6f", "wiki"))), {
    paths: {
      paths: [
        { name: "./db.json", isFile: true, inPlace: { source: "/srv/wiki/db.json", isPinned: false } },
        { name: "./state", isFile: false, inPlace: { source: "/srv/wiki/state", isPinned: true } },
      ],
      kept: { names: ["./db.json"] },
      owners: {
        "readOnly-.%2Fsite": { files: [{ path: "" }, { path: "private.txt", uid: 33, gid: 33, mode: 0o640 }] },
      },
    },
    checkout: { variableNames: ["OFFICES"] },
  });
  t.like(recordIn(configOf(releasedLabels("6121a6a1a", "shop"))), {
    paths: { kept: undefined },
    checkout: {
      files: [{ path: "compose.yaml" }, { path: "compose.prod.yaml" }],
      folder: "srv/laptop",
      variableNames: ["COLOR", "GREETING", "PASSWORD"],
    },
    replicaVolumes: { shop_cache: { mounts: [{ source: "shop_cache.1--data", target: "/data" }] } },
  });
});

for (const [commit, project] of [
  ["8e0b8e6f", "wiki"],
  ["8e0b8e6f", "notes"],
  ["6121a6a1a", "shop"],
  ["6121a6a1a", "legacy"],
] as const) {
  test(`the record of ${project} in ${commit} is written whole, and tsctl 0.7.0 still finds its labels`, (t) => {
    const former = releasedLabels(commit, project);
    const record = pulled("shop_web", "web:1")(recordIn(configOf(former))!);
    const labels = labelsOf(record, configOf(former));
    t.true(isSameRecord(StackRecord.decode(Buffer.from(labels[RECORD_LABEL]!, "base64")), record));
    t.true(isSameRecord(recordIn(configOf(labels))!, record));
    const { paths, kept, owners = {} } = JSON.parse(former[PATHS_LABEL]!);
    t.like(JSON.parse(labels[PATHS_LABEL]!), { kept });
    t.deepEqual([JSON.parse(labels[PATHS_LABEL]!).paths, JSON.parse(labels[PATHS_LABEL]!).owners], [paths, owners]);
    for (const label of [REPLICA_VOLUMES_LABEL, COMPOSE_FILES_LABEL])
      t.deepEqual(JSON.parse(labels[label] ?? "null"), JSON.parse(former[label] ?? "null"), label);
    t.is(labels[VARIABLE_NAMES_LABEL] ?? "", former[VARIABLE_NAMES_LABEL] ?? "");
    t.deepEqual(JSON.parse(labels[PULLS_LABEL]!), { shop_web: { next: { replaces: "web:1" } } });
  });
}

test("what tsctl 0.7.0 writes later counts, and the parts that it does not know stay", (t) => {
  const checkout = { files: [{ path: "compose.yaml", isTracked: true }], history: { commit: "abc" } };
  const labels = labelsOf(pulled("shop_web", "web:1")(changed({ checkout })(EMPTY_RECORD)));
  const later = {
    ...labels,
    [PULLS_LABEL]: undefined,
    [VARIABLE_NAMES_LABEL]: "A,B",
    [PATHS_LABEL]: '{"paths":[{"name":"./data","isFile":false}]}',
  };
  const record = recordIn(configOf(later))!;
  t.like(record, { checkout: { ...checkout, variableNames: ["A", "B"] }, paths: { paths: [{ name: "./data" }] } });
  t.deepEqual(record.pulls, {});
});

test("concurrent writers keep each other's changes, and a write on an old version is refused", async (t) => {
  const connection = (await TestCluster.start(t, 0)).connect(t);
  await changeStackRecord(connection, "shop", (record) => record);
  t.is(await findRecordConfig(connection, "shop"), undefined, "an empty record needs no config");
  await Promise.all(["a", "b", "c"].map((name) => changeStackRecord(connection, "shop", pulled(name, "1"))));
  const read = await readStackRecord(connection, "shop");
  t.deepEqual(Object.keys(read.record.pulls).sort(), ["a", "b", "c"]);
  t.is(await replaceStackRecord(connection, "shop", read), read.version, "an equal record keeps its version");
  await changeStackRecord(connection, "shop", pulled("a", "2"));
  for (const version of [0, read.version])
    t.is(await replaceStackRecord(connection, "shop", { record: EMPTY_RECORD, version }), undefined);
  t.is((await readStackRecord(connection, "shop")).record.pulls.a?.next?.replaces, "2");
});

for (const label of [RECORD_LABEL, PATHS_LABEL, REPLICA_VOLUMES_LABEL]) {
  test(`a record whose label ${label} is damaged counts as an error, and is not overwritten`, async (t) => {
    const connection = (await TestCluster.start(t, 0)).connect(t);
    for (const text of ["[{", "{}"]) {
      const { spec } = configOf({ [PATHS_LABEL]: '{"paths":[]}', [label]: text });
      const { config } = await connection.call(ControlService.createConfig, { spec });
      await t.throwsAsync(readStackRecord(connection, "shop"), { message: /damaged/ });
      await t.throwsAsync(changeStackRecord(connection, "shop", pulled("a", "1")), { message: /damaged/ });
      await beforeRemoval(connection, "shop", [Service.fromPartial({ spec: { annotations: { name: "shop_web" } } })]);
      t.deepEqual((await findRecordConfig(connection, "shop"))?.spec, config!.spec);
      await connection.call(ControlService.removeConfig, { configId: config!.id });
    }
  });
}

const inFolder = (folder: string): RecordEdit => changed({ checkout: { folder } });
const PLANNED = planRecord({ record: pulled("b", "1")(pulled("a", "1")(inFolder("old")(EMPTY_RECORD))), version: 1 }, [
  { atBegin: inFolder("begun"), afterSuccess: inFolder("new"), afterUndo: inFolder("old") },
  { afterSuccess: changed({ pulls: {} }) },
]);

for (const [title, end, folder, pulls] of [
  ["a success", { state: State.SUCCEEDED }, "new", []],
  ["an undo", { state: State.ROLLED_BACK }, "old", ["a", "b"]],
  ["an undo that keeps a service", { state: State.ROLLED_BACK, kept: { names: ["db"] } }, "begun", ["a", "b"]],
  ["a failure", { state: State.FAILED }, "begun", ["a", "b"]],
  ["an interruption", { state: State.INTERRUPTED }, "begun", ["a", "b"]],
] as const) {
  test(`${title} leaves the record with the checkout "${folder}"`, (t) => {
    const record = recordAtEnd(PLANNED.begun!, PLANNED, end, []);
    t.deepEqual([record.checkout?.folder, Object.keys(record.pulls)], [folder, [...pulls]]);
  });
}

test("an image that is pulled during a deployment stays recorded for the next one", (t) => {
  const { pulls } = recordAtEnd(pulled("b", "2")(PLANNED.begun!), PLANNED, { state: State.SUCCEEDED }, []);
  t.deepEqual([Object.keys(pulls), pulls.b?.next?.replaces], [["b"], "2"]);
});

test("a limited certificate records its commit, and nothing else", (t) => {
  const stored = changed({ checkout: { variableNames: ["PASSWORD"] }, paths: { paths: [{ name: "./data" }] } })(
    EMPTY_RECORD,
  );
  const edit = changed({ checkout: { history: { commit: "abc" } }, paths: {}, pulls: { a: { lookedUpMs: 1 } } });
  const planned = planRecord({ record: stored, version: 1 }, [{ atBegin: edit, afterSuccess: inFolder("new") }]);
  const { begun, succeeded } = limitedToHistory(planned, stored);
  t.true(isSameRecord(begun!, changed({ checkout: { ...stored.checkout, history: { commit: "abc" } } })(stored)));
  t.true(isSameRecord(succeeded!, stored));
});
