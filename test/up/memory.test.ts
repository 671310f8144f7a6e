/** Tests what keeps `tsctl up` from leaving data or variables behind, also after `down`, against a real manager. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of Compose files

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { RecordedPath } from "../../src/api/generated/tswarm/v1/stack_records.js";
import { systemClock } from "../../src/async/clock.js";
import { PINS } from "../../src/manager/features/storage/volumes/records.js";
import { isOnNode } from "../../src/manager/task-rules/task-life.js";
import { specChanges } from "../../src/model/history/spec-changes.js";
import { EXISTING_VOLUMES_LABEL } from "../../src/model/labels/task-label.js";
import { OVERRIDES_LABEL } from "../../src/model/stacks/compose-meaning.js";
import { recordIn } from "../../src/model/stacks/record-config.js";
import { NO_PATHS } from "../../src/model/stacks/stack-record.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { mountsOf } from "../../src/model/workload.js";
import { changeStackRecord } from "../../src/operations/stack-record.js";
import { expectStatus } from "../cli/run.js";
import { serveVolumes } from "../cli/serve-volumes.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

async function start(t: ExecutionContext, db: object, stack = "shop") {
  const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  const { store } = cluster.manager;
  const disk = new Set<string>();
  serveVolumes(t, cluster, disk);
  const folder = temporaryDirectory(t);
  const [file, override] = [join(folder, "compose.yaml"), join(folder, "override.yaml")];
  const write = (path: string, keys: object) =>
    writeFileSync(path, JSON.stringify({ name: stack, services: { db: keys }, volumes: { data: {}, other: {} } }));
  write(file, { image: "a", ...db });
  const run = (words: string, expected = 0, env: Record<string, string> = {}) =>
    expectStatus(t, cluster.socket, words.trim().split(" "), expected, env);
  const after =
    (first: string): typeof run =>
    (words, ...rest) =>
      run(`${first} ${words}`, ...rest);
  const service = () => store.view((read) => read.all("service"))[0]!;
  return {
    cluster,
    disk,
    folder,
    run,
    service,
    override: (keys: object) => {
      write(override, keys);
      return override;
    },
    up: after(`up -f ${file} --resolve-image never --no-wait`),
    deploy: after(`stack deploy -c ${file} --resolve-image never --detach`),
    down: () => run(`down -f ${file}`),
    configs: () => store.view((read) => read.all("config")),
    tasks: () => store.view((read) => read.all("task")).filter(isOnNode),
    /** Waits until a task has run on a volume. */
    async use(volume: string) {
      await cluster.until("the volume is used", () => store.view((read) => !!PINS.get(read, volume)?.hasData));
      disk.add(volume);
    },
  };
}

const DATA = "shop_dir--data";
const GONE =
  /copy of \.\/data is missing, because no reachable node has volume shop_dir--data; .* --allow-empty-volumes/;

for (const stack of ["shop", "s".repeat(55)]) {
  test(`after down, no volume of a project with ${stack.length} letters is dangling`, async (t) => {
    const { up, down, run, use, disk } = await start(t, { volumes: ["./data:/data", "data:/named"] }, stack);
    await up("");
    await use(`${stack}_dir--data`);
    await use(`${stack}_data`);
    await down();
    disk.add("other_dir--data");
    t.is(await run("volume ls -q -f dangling=true"), "other_dir--data\n");
    // Only the releases have kept the named volume.
    await run(`stack rm ${stack}`);
    t.is(await run("volume ls -q -f dangling=true"), `other_dir--data\n${stack}_data\n`);
    t.regex(await up("--strict"), /volume \w+_dir--data on node host1\n/);
  });
}

for (const how of ["by name", "at the engine's own socket"]) {
  test(`a folder that was deleted ${how} starts anew only when asked to`, async (t) => {
    const { cluster, up, down, run, use, disk, folder, tasks } = await start(t, { volumes: ["./data:/data"] });
    mkdirSync(join(folder, "data"));
    writeFileSync(join(folder, "data/seed"), "1");
    await up("--copy-once data");
    await use(DATA);
    await down();
    if (how === "by name") await run(`volume rm ${DATA}`);
    else disk.clear();
    // A script may always pass the answer about untracked files.
    for (const flags of ["", "--dry-run", "--copy-once data", "--start-empty data"])
      t.regex(oneLine(await up(flags, 1)), GONE);
    t.regex(await up("--allow-empty-volumes --copy-once data"), /1 file copied once/);
    await cluster.until("a task has the volume", () => tasks().length > 0);
    t.is(tasks()[0]!.annotations?.labels[EXISTING_VOLUMES_LABEL], undefined, "its node may create the volume");
  });
}

test("a folder on which no task has run is not missed, unlike one of 0.5.0, of a removed node or without its pin", async (t) => {
  const { cluster, up, down } = await start(t, { volumes: ["./data:/data"], deploy: { replicas: 0 } });
  await up("");
  await down();
  await up("--strict");
  await down();
  const connection = cluster.connect(t);
  const writePaths = (paths: readonly RecordedPath[]) =>
    changeStackRecord(connection, "shop", (record) => ({ ...record, paths: { ...NO_PATHS, paths } }));
  const paths = [{ name: "./data", isFile: false }];
  await writePaths(paths);
  t.regex(oneLine(await up("", 1)), GONE);
  const inPlace = { nodeId: "removed", source: "/srv/shop/data", isPinned: false };
  await writePaths([{ ...paths[0]!, inPlace }]);
  t.regex(await up("", 1), /is lost, because it was in \/srv\/shop\/data on a node that was removed/);
  const nodeId = cluster.manager.store
    .view((read) => read.all("node"))
    .find((one) => one.description?.hostname === "host1")!.id;
  const unpinned = { ...paths[0]!, inPlace: { ...inPlace, nodeId, isPinned: true } };
  await writePaths([unpinned]);
  t.regex(
    oneLine(await up("", 1)),
    /on node host1 \(\/srv\/shop\/data\), but is no longer pinned .*; to pin the data to node host1 again, run "tsctl volume pin \S+ --node host1"/,
  );
  await up("--allow-empty-volumes");
});

for (const maker of ["this release", "0.5.0"]) {
  test(`the names of the variables of a stack of ${maker} outlast down, and no value does`, async (t) => {
    const db = { ports: ["${BIND:-0.0.0.0}:5432:5432"], environment: ["PASSWORD=${PW:-default}", "L=${LEVEL:-1}"] };
    const { up, down, run, configs } = await start(t, db);
    const env = { PW: "hunter2", BIND: "127.0.0.1" };
    await up("", 0, env);
    if (maker === "0.5.0") await run("config rm shop.project-paths");
    await down();
    t.notRegex(JSON.stringify([configs(), configs().map(recordIn)]), /hunter2|127\.0/);
    const refusal = await up("--strict", 1);
    t.regex(refusal, /variable PW is no longer set, which would change env PASSWORD of service shop_db\n/);
    t.regex(refusal, /variable BIND is no longer set/);
    t.notRegex(refusal, /LEVEL/);
    await up("--strict", 0, env);
    await up("--accept-defaults", 0, { PW: env.PW });
    await down();
    t.notRegex(await up("", 1), /BIND/);
    await up("--strict", 0, { PW: env.PW });
  });
}

for (const isDown of [false, true]) {
  for (const [source, volume] of [
    ["./data", DATA],
    ["data", "shop_data"],
  ] as const) {
    test(`up names the data in ${source} that an override leaves behind${isDown ? " after down" : ""}`, async (t) => {
      const { up, down, use, override, service } = await start(t, { volumes: [`${source}:/data`] });
      await up("");
      await use(volume);
      if (isDown) await down();
      const output = oneLine(await up(`-f ${override({ volumes: ["${DIR:-other}:/data"] })}`));
      t.regex(output, new RegExp(`stays in ${volume}|volume ${volume}\\b.*data.* stays on`));
      t.is(mountsOf(service().spec)[0]!.source, "shop_other");
    });
  }
}

for (const [keys, before, after] of [
  [{ volumes: ["/srv/a:/data"] }, "/srv/a", "/srv/b"],
  [{ volumes: ["data:/data"], deploy: { mode: "global" } }, "volume shop_data", "/srv/b"],
] as const) {
  test(`stack deploy names the data in ${before} that an override leaves behind`, async (t) => {
    const { deploy, run, folder, override } = await start(t, keys);
    await deploy("");
    const files = `-c ${override({ volumes: [`\${DIR:-${after}}:/data`] })}`;
    const warning = new RegExp(
      `shop_db: this change switches from ${before} to ${after} at /data; .* data stays in ${before}`,
    );
    t.regex(oneLine(await run(`stack diff --resolve-image never -c ${folder}/compose.yaml ${files}`)), warning);
    t.regex(oneLine(await deploy(`${files} --accept-overrides`)), warning);
    t.notRegex(await deploy(files), /switches/);
  });
}

test("the label of overrides that a service of 0.7.0 has is no change, and goes with the next update", async (t) => {
  const { cluster, up, override, service } = await start(t, { volumes: ["data:/data"] });
  const keys = { volumes: ["${DIR:-other}:/data"] };
  const files = `-f ${override(keys)}`;
  await up(files);
  await cluster.updateService(service().id, (spec) => {
    const labels = { ...spec.annotations!.labels, [OVERRIDES_LABEL]: '["/data"]' };
    return { ...spec, annotations: { ...spec.annotations!, labels } };
  });
  const stored = service();
  t.regex(await up(`${files} --strict --accept-overrides`), /nothing to change/);
  t.deepEqual(service().specVersion, stored.specVersion);
  override({ ...keys, deploy: { labels: { team: "a" } } });
  t.notRegex(await up(`${files} --dry-run`), /overrides/);
  await up(files);
  const { spec } = service();
  t.is(spec!.annotations!.labels[OVERRIDES_LABEL], undefined);
  t.deepEqual(spec!.task, stored.spec!.task);
  t.notRegex(JSON.stringify(specChanges(stored.spec!, spec!, (id) => id)), /overrides/);
});
