/** One story drives the same services by `up`, `stack deploy`, `service` and `docker`. No task may lack an acknowledged row. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { taskProcess } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { until } from "../../scripts/fabric/poll.js";
import { seedsIn } from "../seed-ranges.js";
import { CLIENTS, hostFolder } from "./kept-data/clients.js";
import { storyImages } from "./kept-data/services.js";
import { Site } from "./kept-data/site.js";
import { drawStory, HOSTS, type Step } from "./kept-data/story.js";
import { cutPower } from "./story-parts.js";
import { STEADY_LEADER, withCluster } from "./with-cluster.js";

const LIMIT_MS = 3_600_000;

/** Gives each host a /srv of its own, with the empty paths that the services mount. */
function prepareHosts(cluster: Cluster): void {
  for (const host of HOSTS) {
    const disk = join(cluster.directory, `${host}.srv`);
    mkdirSync(disk);
    cluster.run(host, ["mount", "--bind", disk, "/srv"]);
    for (const folder of Object.keys(CLIENTS).map(hostFolder))
      cluster.run(host, ["sh", "-c", `mkdir -p ${folder}/notes && touch ${folder}/app.db`]);
  }
}

async function play(cluster: Cluster, sites: readonly Site[], step: Step): Promise<void> {
  const everywhere = <Result>(work: (site: Site) => Promise<Result>) => Promise.all(sites.map(work));
  const tasks = (await everywhere((site) => site.runningTasks())).flat();
  const onHost = tasks.filter(({ node }) => "host" in step && node === step.host);
  switch (step.kind) {
    case "update":
    case "recreate":
      await everywhere((site) => site.change(step.kind as "update" | "recreate"));
      return;
    case "scale":
      await everywhere((site) => site.change("scale", step.replicas));
      return;
    case "crash":
      for (const { id } of tasks) process.kill(taskProcess(id), "SIGKILL");
      await everywhere((site) => site.untilRunning(tasks));
      return;
    case "drain":
      await cluster.controlMeanwhile(["node", "update", "--availability=drain", step.host]);
      await until("the node's containers have ended", () => runningContainers(cluster, step.host) === "", {
        ...cluster.polling,
        intervalMs: 2000,
      });
      await everywhere((site) => site.writeAndRead(`the drain of ${step.host}`));
      await cluster.controlMeanwhile(["node", "update", "--availability=active", step.host]);
      break;
    case "power cut":
      await cutPower(cluster, step.host);
  }
  await everywhere((site) => site.untilRunning(onHost));
}

function runningContainers(cluster: Cluster, host: string): string {
  return cluster.run(host, ["docker", `--host=unix://${cluster.engines.of(host).socket}`, "ps", "--quiet"]);
}

for (const seed of seedsIn("DATA_SEEDS", "1-2")) {
  test.serial(`story ${seed}: no client loses an acknowledged row`, (t) => {
    const setting = { hosts: HOSTS, engines: {}, ownMounts: true, daemonArguments: STEADY_LEADER, timeoutMs: 300_000 };
    return withCluster(t, "kd", setting, async (cluster) => {
      t.timeout(LIMIT_MS);
      prepareHosts(cluster);
      for (const image of storyImages()) await cluster.engines.load(image);
      const sites = Object.keys(CLIENTS).map((stack) => new Site(cluster, stack));
      const begunMs = performance.now();
      const check = async (after: string): Promise<void> => {
        await Promise.all(sites.map((site) => site.writeAndRead(after)));
        t.deepEqual(
          sites.flatMap(({ losses }) => losses),
          [],
        );
        // AVA would show t.log only at the story's end.
        console.log(`story ${seed}, ${Math.round((performance.now() - begunMs) / 1000)} s: no loss after ${after}`);
      };
      await Promise.all(sites.map((site) => site.change("create")));
      await check("the first deployment");
      for (const step of drawStory(seed)) {
        await play(cluster, sites, step);
        await check(Object.values(step).join(" "));
      }
    });
  });
}
