/** Plays the simulation's stories on three managers with engines, with docker and tsctl. */
import test from "ava";
import { Cluster } from "../../../scripts/fabric/cluster.js";
import { Semaphore } from "../../../src/agent/concurrency.js";
import { STEADY_LEADER } from "../../cluster/with-cluster.js";
import { seedsIn } from "../../seed-ranges.js";
import { Player, prepareCluster } from "../player.js";
import { forRealCluster, HOSTS, storyOf } from "../story.js";
import { VISITOR } from "./doors.js";
import { type Bed, RealSite } from "./real-site.js";
import { witnessImage } from "./witness.js";

/** Stories mostly wait. More of them would keep two cores busy with health checks. */
const stories = new Semaphore(3);
const LIMIT_MS = 3_600_000;

let bed: Bed;

test.before(async (t) => {
  t.timeout(LIMIT_MS);
  const cluster = await Cluster.start({
    tag: `sd${process.pid % 10_000}`,
    hosts: HOSTS,
    managers: HOSTS,
    clients: [VISITOR],
    engines: {},
    ownMounts: true,
    daemonArguments: STEADY_LEADER,
    timeoutMs: 180_000,
  });
  bed = { cluster, disturbances: new Map(), observers: new Set() };
  const image = witnessImage();
  await Promise.all(HOSTS.map((host) => cluster.engines.of(host).load(image)));
  const site = new RealSite(bed, 0);
  await prepareCluster(site).finally(() => site.close());
  // This waits for the proxies.
  await cluster.controlMeanwhile(["ingress", "enable"]);
});
test.after.always(() => bed?.cluster.remove());

for (const seed of seedsIn("REAL_STORY_SEEDS", "1-10")) {
  test(`the story of seed ${seed} breaks no rule`, async (t) => {
    t.timeout(LIMIT_MS);
    await stories.run(async () => {
      const site = new RealSite(bed, seed);
      const player = new Player(site, forRealCluster(storyOf(seed)));
      await player.play().finally(() => site.close());
      await site.run("tsctl", ["stack", "rm", site.stack]).status;
      const { violations, trace } = player.judge;
      if (violations.length > 0) t.log(trace.join("\n"));
      t.deepEqual(violations, []);
    });
  });
}
