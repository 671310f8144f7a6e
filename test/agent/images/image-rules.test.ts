/** Tests which images may be removed, where an engine keeps them, and which log options a container gets. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import type { EngineInfo, LogConfig } from "../../../src/agent/engine/engine-types.js";
import type { EngineImage } from "../../../src/agent/images/engine-images.js";
import { imageFolder } from "../../../src/agent/images/image-disk.js";
import { assessImages, type ImageFacts, removableImages } from "../../../src/agent/images/image-states.js";
import { acceptsLoopback } from "../../../src/agent/images/loopback-access.js";
import { PulledImages } from "../../../src/agent/images/pulled-images.js";
import { missingLimit } from "../../../src/agent/runtime/docker/log-limit.js";
import { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeImage_State as State } from "../../../src/api/generated/tswarm/v1/images.js";
import { namedImages } from "../../../src/manager/features/images/tags/image-needs.js";
import { PRE_START_LABEL } from "../../../src/model/hooks/pre-start.js";
import { IMAGE_IDS_LABEL } from "../../../src/model/images/service-images.js";
import { IMAGE_VOLUME_DRIVER } from "../../../src/model/labels/spec-labels.js";
import { temporaryDirectory } from "../../temporary-directory.js";

const sha = (digit: string) => `sha256:${digit.repeat(64)}`;
const ID = sha("1");
const DIGEST = sha("d");
const APP: EngineImage = { id: ID, names: [`app@${DIGEST}`], sizeBytes: 1, parentId: "" };
const RECORD = { reference: `app:1@${DIGEST}`, names: APP.names, usedMs: 5 };
const TAG_NAMED = { key: "docker.io/library/app:1", current: ["web"], previous: [] };
const FACTS: ImageFacts = { images: [APP], uses: [], pulled: new Map([[ID, RECORD]]), named: [] };

const states: readonly (readonly [string, Partial<ImageFacts>, State])[] = [
  ["nothing keeps it", {}, State.UNUSED],
  ["its tag has moved on", { images: [{ ...APP, names: [] }] }, State.UNUSED],
  ["a container runs it", { uses: [{ image: ID, hasEnded: false }] }, State.IN_USE],
  [
    "a task is about to start",
    { uses: [{ image: `docker.io/library/app:2@${DIGEST}`, hasEnded: false }] },
    State.IN_USE,
  ],
  ["a container has ended", { uses: [{ image: ID, hasEnded: true }] }, State.STOPPED],
  ["a service names it", { named: [{ key: DIGEST, current: ["web"], previous: [] }] }, State.CURRENT],
  ["a rollback needs it", { named: [{ key: DIGEST, current: [], previous: ["web"] }] }, State.PREVIOUS],
  ["it stands in for its tag", { named: [TAG_NAMED] }, State.CURRENT],
  [
    "another image has its tag",
    { named: [TAG_NAMED], images: [APP, { ...APP, id: sha("2"), names: ["app:1"] }] },
    State.UNUSED,
  ],
  ["the managers do not answer", { named: undefined }, State.UNKNOWN],
  ["somebody else pulled it", { pulled: new Map() }, State.UNMANAGED],
  ["somebody tagged it", { images: [{ ...APP, names: ["app:mine", ...APP.names] }] }, State.UNMANAGED],
  ["somebody built on it", { images: [APP, { ...APP, id: sha("2"), names: ["x:1"], parentId: ID }] }, State.UNMANAGED],
];
for (const [title, facts, state] of states) {
  test(`an image is ${State[state]}: ${title}`, (t) => {
    const images = assessImages({ ...FACTS, ...facts });
    t.is(images[0]?.state, state);
    t.is(removableImages(images).length, state === State.UNUSED ? 1 : 0);
  });
}

test("the least recently used image is removed first", (t) => {
  const images = ["1", "2", "3"].map((digit) => ({ ...APP, id: sha(digit) }));
  const pulled = new Map(images.map(({ id }, at) => [id, { ...RECORD, usedMs: [20, 30, 10][at]! }]));
  const order = removableImages(assessImages({ ...FACTS, images, pulled })).map(({ id }) => id);
  t.deepEqual(order, ["3", "1", "2"].map(sha));
});

test("the managers name the images of containers, mounts, pre-start steps and local builds, however they are written", (t) => {
  const task = (value: object) => ({ runtime: { $case: "container", value } });
  const mounts = [{ source: "data:2", volumeOptions: { driverConfig: { name: IMAGE_VOLUME_DRIVER } } }];
  const service = Service.fromPartial({
    spec: {
      annotations: { name: "web", labels: { [PRE_START_LABEL]: '[{"image": "migrate"}]' } },
      task: task({ image: `example.org/app:1@${DIGEST}`, mounts }),
    },
    previousSpec: { task: task({ image: "local", labels: { [IMAGE_IDS_LABEL]: JSON.stringify({ local: ID }) } }) },
  } as never);
  const current = [DIGEST, "docker.io/library/data:2", "docker.io/library/migrate:latest"];
  const previous = ["docker.io/library/local:latest", ID];
  t.deepEqual(namedImages([service], new Set([...current, ...previous, "example.org/app:1", sha("e")])), [
    ...current.map((key) => ({ key, current: ["web"], previous: [] })),
    ...previous.map((key) => ({ key, current: [], previous: ["web"] })),
  ]);
});

test("a damaged record of pulls counts as empty, with a warning", async (t) => {
  const folder = temporaryDirectory(t);
  const first = new PulledImages(folder, () => t.fail());
  first.add(ID, RECORD);
  await first.save();
  t.deepEqual(new PulledImages(folder, () => t.fail()).all, new Map([[ID, RECORD]]));
  for (const text of ["", "null", '{"a": null}', '{"a": {"names": "app"}}']) {
    writeFileSync(join(folder, "pulled-images.json"), text);
    const lines: string[] = [];
    t.is(new PulledImages(folder, (line) => lines.push(line)).all.size, 0);
    t.regex(lines.join(), /images pulled so far will not be cleaned up/);
  }
});

test("the containerd image store is measured in containerd's folder", (t) => {
  const root = temporaryDirectory(t);
  const config = join(root, "config.toml");
  const own = join(root, "containerd", "daemon");
  const classic = { ServerVersion: "", DockerRootDir: root, DriverStatus: [["Backing Filesystem", "extfs"]] };
  const store = { ...classic, DriverStatus: [["driver-type", "io.containerd.snapshotter.v1"]] };
  const withAddress = { ...store, Containerd: { Address: join(root, "containerd.sock") } };
  const [usual, moved] = [join(root, "usual"), join(root, "moved")];
  const folderOf = (info: EngineInfo) => imageFolder(info, config, usual);
  t.is(folderOf(store), root, "containerd's folder is not found");
  for (const folder of [usual, moved]) mkdirSync(folder);
  t.is(folderOf(classic), root);
  t.is(folderOf(store), usual);
  writeFileSync(config, '#root = "/old"\n[plugins]\nroot = "/plugin"\n');
  t.is(folderOf(store), usual);
  writeFileSync(config, `version = 2\nroot = '${moved}' # moved\n`);
  t.is(folderOf(store), moved);
  mkdirSync(own, { recursive: true });
  t.is(folderOf(store), own);
  t.is(folderOf(withAddress), moved, "the engine's own folder is left over");
  mkdirSync(join(root, "daemon"));
  t.is(folderOf(withAddress), own, "an embedded containerd has its state beside the socket, but no configuration");
});

test("an engine accepts the agent's registries if one of its insecure prefixes has their address", (t) => {
  const accepts = (InsecureRegistryCIDRs: readonly string[] | null) =>
    acceptsLoopback({ ServerVersion: "", RegistryConfig: { InsecureRegistryCIDRs } });
  t.deepEqual([["::1/128", "127.0.0.0/8"], ["127.0.0.1/32"], ["0.0.0.0/0"]].map(accepts), [true, true, true]);
  t.deepEqual([null, [], ["10.0.0.0/8", "::/0"], ["127.0.1.0/24"]].map(accepts), [false, false, false, false]);
});

test("a container gets a log limit unless the service or the engine sets one", (t) => {
  const size = { "max-size": "4194304" };
  const limit = { ...size, "max-file": "2" };
  const plain = { Type: "json-file", Config: null };
  const limited = { Type: "json-file", Config: { "max-size": "1g" } };
  const rows: readonly (readonly [wanted: LogConfig, engine: LogConfig, added: object])[] = [
    [{ Type: "" }, plain, limit],
    [{ Type: "local" }, plain, limit],
    [{ Type: "", Config: { tag: "web" } }, { Type: "local" }, limit],
    [{ Type: "", Config: { "max-size": "1k" } }, plain, {}],
    [{ Type: "" }, limited, {}],
    [{ Type: "json-file" }, limited, {}],
    [{ Type: "local" }, limited, limit],
    [{ Type: "" }, { Type: "journald" }, {}],
    [{ Type: "json-file", Config: { "max-file": "9" } }, plain, size],
    [{ Type: "" }, { Type: "local", Config: { "max-file": "9" } }, {}],
  ];
  for (const [wanted, engine, added] of rows) {
    t.deepEqual(missingLimit(wanted, engine), added, JSON.stringify([wanted, engine]));
  }
});
