/** The tests of a project that this tsctl has deployed, and an earlier one deploys again. */
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { UpdateConfig_UpdateOrder as Order } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { systemClock } from "../../src/async/clock.js";
import { hasNewDefaults } from "../../src/model/stacks/project-defaults.js";
import { PATHS_LABEL } from "../../src/model/stacks/project-volumes.js";
import { containerOf } from "../../src/model/workload.js";
import { writeLabel } from "../../src/stacks/project/paths-record.js";
import { expectStatus } from "../cli/run.js";
import { serveVolumes } from "../cli/serve-volumes.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

export interface EarlierUp {
  readonly version: "0.5.0" | "0.6.0";
  readonly t: ExecutionContext;
  readonly cluster: TestCluster;
  readonly args: readonly string[];
  /** The image that the file gives the service web. */
  readonly image: string;
}

/** Runs `up` of an earlier release. @returns its error; undefined if it has succeeded */
export type RunEarlier = (up: EarlierUp) => Promise<string | undefined>;

const imageOf = (digit: string): string => `registry.test/app@sha256:${digit.repeat(64)}`;

export function testEarlierClients(runEarlier: RunEarlier): void {
  async function start(t: ExecutionContext, web: object, others: object = {}) {
    const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
    serveVolumes(t, cluster, new Set());
    const folder = temporaryDirectory(t);
    const file = join(folder, "compose.yaml");
    let image = "";
    const release = (digit: string): void => {
      image = imageOf(digit);
      writeFileSync(file, JSON.stringify({ name: "shop", services: { web: { image, ...web } }, ...others }));
    };
    release("a");
    writeFileSync(join(folder, "key"), "key");
    chmodSync(join(folder, "key"), 0o640);
    const argsOf = (flags: readonly string[]) => ["-f", file, "up", "--no-wait", "--no-build", ...flags];
    const up = (...flags: string[]) => expectStatus(t, cluster.socket, argsOf(flags));
    const earlier = (version: EarlierUp["version"], ...flags: string[]) =>
      runEarlier({ version, t, cluster, args: argsOf(flags), image });
    const { store } = cluster.manager;
    const spec = () => store.view((read) => read.all("service"))[0]?.spec;
    const record = () => store.view((read) => read.all("config"))[0]!.spec!.annotations!.labels;
    return { cluster, file, release, up, earlier, spec, record };
  }

  test("tsctl 0.5.0 is refused before it loses the owners of files, also after down", async (t) => {
    const { cluster, file, up, earlier, spec, record } = await start(
      t,
      { secrets: ["key"] },
      { secrets: { key: { file: "key" } } },
    );
    await up();
    const before = [spec(), record()];
    const refusal = /too old, and would lose the owners of the project's files; use tsctl 0\.6\.0 or later/;
    t.regex((await earlier("0.5.0")) ?? "", refusal);
    t.deepEqual([spec(), record()], before);
    t.is(await earlier("0.6.0"), undefined);
    t.deepEqual(record(), before[1]);

    await expectStatus(t, cluster.socket, ["-f", file, "down"]);
    t.regex((await earlier("0.5.0")) ?? "", refusal);
    t.is(spec(), undefined);
  });

  test("tsctl 0.5.0 is refused before it removes the tie to one node", async (t) => {
    const { up, earlier, spec } = await start(t, { volumes: ["/var/run/docker.sock:/var/run/docker.sock"] });
    await up();
    const before = spec();
    t.regex((await earlier("0.5.0")) ?? "", /the constraint that keeps the project on one node; use tsctl 0\.6\.0/);
    t.deepEqual(spec(), before);
  });

  test("tsctl 0.5.0 deploys a project without such settings, which keeps its record", async (t) => {
    const { cluster, release, up, earlier, spec, record } = await start(t, {});
    await up();
    await writeLabel(cluster.connect(t), "shop", PATHS_LABEL, () => '{"edits":{"./conf":2},"paths":[]}');
    const before = record();
    t.true(Object.keys(before).length > 2);
    release("b");
    t.is(await earlier("0.5.0"), undefined);
    await cluster.until("the image is deployed", () => containerOf(spec()!.task)!.image === imageOf("b"));
    t.deepEqual(record(), before);
    t.true(hasNewDefaults(spec()));
  });

  test("tsctl 0.6.0 deploys a new project, which keeps what it has from its defaults", async (t) => {
    const labels = { "tswarm.http.host": "shop.test", "tswarm.http.port": "80" };
    const web = { build: ".", extra_hosts: ["host:host-gateway"], deploy: { labels } };
    const { cluster, release, up, earlier, spec, record } = await start(t, web);
    await up();
    const settings = () => [hasNewDefaults(spec()), spec()!.update?.order, spec()!.task!.placement!.constraints.length];
    t.deepEqual(settings(), [true, Order.START_FIRST, 1]);
    const before = record();
    release("b");
    t.is(await earlier("0.6.0"), undefined);
    await cluster.until("the image is deployed", () => containerOf(spec()!.task)!.image === imageOf("b"));
    t.deepEqual([settings(), record()], [[true, Order.START_FIRST, 1], before]);
    t.regex(await up(), /nothing to change/);
  });

  test("tsctl 0.6.0 is refused before it leaves a renewed volume, and can still change the images", async (t) => {
    const { cluster, file, release, up, earlier, spec } = await start(t, { volumes: ["/data"] });
    await up();
    await up("--renew-anon-volumes");
    const before = spec();
    const refusal =
      /shop_web: this tsctl is too old, and would start the service without its data in \/data; use tsctl 0\.7\.0/;
    t.regex((await earlier("0.6.0")) ?? "", refusal);
    t.deepEqual(spec(), before);
    release("b");
    t.is(await earlier("0.6.0", "--images-only"), undefined);
    await cluster.until("the image is deployed", () => containerOf(spec()!.task)!.image === imageOf("b"));
    t.deepEqual(containerOf(spec()!.task)!.mounts, containerOf(before!.task)!.mounts);

    await expectStatus(t, cluster.socket, ["-f", file, "down"]);
    t.regex((await earlier("0.6.0")) ?? "", refusal);
  });
}
