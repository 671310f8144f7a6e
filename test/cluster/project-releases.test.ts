/** Tests good and broken releases of one replica under load, with and without a volume. test/https has the long series. */
import test from "ava";
import { postgresImage } from "../https/application/images.js";
import { KeepAliveLoad } from "../https/keep-alive-load.js";
import { nodeImage, nodeSite, uploadsSite } from "../https/projects/node-site.js";
import { composeFile, type Files, loaded, Project, prepare } from "../https/projects/project.js";
import { wholeShop } from "../https/projects/whole-shop.js";
import { useHttpsBed } from "../https/use-bed.js";
import { running } from "./with-cluster.js";

const REQUESTS_PER_SECOND = 20;
const START_MS = 1000;

const bed = useHttpsBed(test, "pj", { hosts: ["host1"], engines: {} });

test.serial.before(() => prepare(bed(), nodeImage(), postgresImage("postgres:15")));

test("up without flags loses no request, and undoes a release that crashes", async (t) => {
  const shop = new Project(bed(), "shop");
  await shop.begin(nodeSite(shop, 1), "--verify", "0s");
  const load = new KeepAliveLoad(bed(), shop.host, REQUESTS_PER_SECOND);
  await load.untilMore(REQUESTS_PER_SECOND);

  const good = await shop.up(nodeSite(shop, 2));
  t.is(good.status, 0, good.output);
  const taskIds = (): readonly string[] => running(bed().cluster, "shop_web").map(({ id }) => id);
  const serving = taskIds();

  const crashed = await shop.up(nodeSite(shop, 3, "crash"));
  t.is(crashed.status, 1, crashed.output);
  t.regex(crashed.output, /^tsctl: release 3 of shop failed, and was rolled back$/m);
  t.regex(crashed.output, /^ +Error: Cannot find module 'left-pad'$/m);
  t.regex(crashed.output, /^ +All services run release 2\.$/m);

  // A script with `tsctl up || tsctl stack rollback -y shop` must not go back a second time.
  const version = (): Promise<string> =>
    bed().tsctl("service", "inspect", "--format", "{{.Version.Index}}", "shop_web");
  const before = await version();
  const rollback = await shop.tsctl("stack", "rollback", "-y", "shop");
  t.is(rollback.status, 0, rollback.output);
  t.regex(rollback.output, /^nothing to change: release 3 of shop has been rolled back already$/m);
  t.deepEqual([await version(), taskIds()], [before, serving]);

  await load.untilMore(REQUESTS_PER_SECOND);
  const { failures, versions } = await load.stop();
  t.deepEqual({ failures, versions }, { failures: [], versions: ["1", "2"] });
});

test.serial(
  "an up that changes nothing prints at most ten lines, and a build that works shows its output",
  async (t) => {
    const store = new Project(bed(), "store");
    await bed().point(store.host);
    const first = await store.up(wholeShop(store), "--verify", "0s");
    t.is(first.status, 0, first.output);
    t.regex(first.output, /^dependencies are installed$/m);
    await bed().untilServed(store.host);

    const again = await store.tsctl("up");
    const [, ...lines] = again.output.trimEnd().split("\n");
    t.is(again.status, 0, again.output);
    t.regex(again.output, /^nothing to change/m);
    t.true(lines.length <= 10, again.output);

    const failed = await store.up({ Dockerfile: "FROM node:1\nCOPY absent.js .\n" });
    t.regex(failed.output, /COPY absent\.js.*tsctl: the build of web failed/s);
  },
);

test("a service with a volume loses no request in a release, a restart, or the undo of a crash or a 500", async (t) => {
  const site = new Project(bed(), "photos");
  await site.begin(uploadsSite(site, 1, START_MS), "--verify", "0s");
  const load = new KeepAliveLoad(bed(), site.host, REQUESTS_PER_SECOND);
  await load.untilMore(REQUESTS_PER_SECOND);

  for (const [run, expected] of [
    [() => site.up(uploadsSite(site, 2, START_MS)), 0],
    [() => site.tsctl("restart"), 0],
    [() => site.up(uploadsSite(site, 3, START_MS, "crash")), 1],
    [() => site.up(uploadsSite(site, 4, START_MS, 500)), 1],
  ] as const) {
    const { status, output } = await run();
    t.is(status, expected, output);
    if (expected === 1) t.regex(output, /^tsctl: release \d of photos failed, and was rolled back$/m);
    await load.untilMore(REQUESTS_PER_SECOND);
    t.deepEqual(load.report.failures, [], output);
  }
  t.like(await load.stop(), { failed: 0, versions: ["1", "2"] });

  // A request that was held would get no answer in this time.
  t.like(await site.tsctl("stop"), { status: 0 });
  const url = `https://${site.host}/`;
  t.regex(await bed().curl(...bed().via("host1"), "--insecure", "--max-time", "30", url), /^503 No task/);
});

test("a release after which a published port refuses connections fails, and is undone", async (t) => {
  const api = new Project(bed(), "api");
  const listeningOn = (address: string): Files => ({
    ...composeFile({
      api: {
        ...loaded("node:1"),
        command: ["node", "-e", `require("node:net").createServer().listen(80, "${address}")`],
        ports: ["8099:80"],
        stop_signal: "SIGKILL",
        deploy: { labels: { "tswarm.update.progress-deadline": address === "0.0.0.0" ? "10m" : "12s" } },
      },
    }),
  });
  const first = await api.up(listeningOn("0.0.0.0"), "--verify", "0s");
  t.is(first.status, 0, first.output);
  // A deployment does not wait for a port that is new.
  const answers = async (): Promise<boolean> => /api_api answers at/.test((await api.tsctl("up")).output);
  await bed().cluster.until("the first release listens", answers);

  const { status, output } = await api.up(listeningOn("127.0.0.1"));
  t.is(status, 1, output);
  t.regex(output, /^tsctl: release 2 of api failed, and was rolled back$/m);
  t.regex(output, /listens on port 80 only at the loopback address/);
  t.regex(output, /^ +All services run release 1\.$/m);
});
