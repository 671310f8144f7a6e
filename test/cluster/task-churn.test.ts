/** Tests that agent and manager do not leak memory while ten thousand tasks come and go on one host, each on a new network. */
import test from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { memoryOf } from "../../scripts/fabric/host-processes.js";
import { withCluster } from "./with-cluster.js";

const TASKS = 250;
/** The caches are full after this number of rounds. The Raft log grows in memory until its first snapshot, which may come later. */
const MIN_WARM_ROUNDS = 16;
const LATER_ROUNDS = 24;
/** Memory rises and falls, so the least of these last rounds counts. */
const LAST_ROUNDS = 16;
const AT_ONCE = 25;

async function round(cluster: Cluster, name: string): Promise<void> {
  cluster.control(["network", "create", name]);
  const mode = ["--mode", "replicated-job", "--replicas", String(TASKS), "--max-concurrent", String(AT_ONCE)];
  cluster.control(["service", "create", "--detach", "--name", name, "--network", name, ...mode, "--", "true"]);
  const isDone = () => {
    const [service] = JSON.parse(cluster.control(["service", "ls", "--format", "json"])) as { completed: number }[];
    return service?.completed === TASKS;
  };
  await cluster.until(`${name}: all have ended`, isDone, 300_000);
  cluster.control(["service", "rm", name]);
  await cluster.until(`${name} is nobody's any more`, () => {
    try {
      cluster.control(["network", "rm", name]);
      return true;
    } catch {
      return false;
    }
  });
}

function hasSnapshot(cluster: Cluster): boolean {
  return !/Snapshot: +none/.test(cluster.control(["debug", "raft"]));
}

test("ten thousand tasks leave no memory behind", async (t) => {
  const setting = { hosts: ["host1"], daemonArguments: ["--engine-socket", "off"] };
  await withCluster(t, "ch", setting, async (cluster) => {
    t.timeout(3_600_000);
    const agent: number[] = [];
    const manager: number[] = [];
    const measureRound = async () => {
      await round(cluster, `round${agent.length}`);
      agent.push(memoryOf(cluster.pid("host1")));
      manager.push(memoryOf(cluster.managerPid("host1")!));
    };
    while (agent.length < MIN_WARM_ROUNDS || !hasSnapshot(cluster)) await measureRound();
    const warmRounds = agent.length;
    t.log(`the first ${warmRounds} rounds are the warm-up`);
    for (let number = 0; number < LATER_ROUNDS; number++) await measureRound();
    for (const [who, figures] of Object.entries({ agent, manager })) {
      t.log(`${who}: ${figures.join(" ")} MiB`);
      const warm = Math.max(...figures.slice(0, warmRounds));
      const last = Math.min(...figures.slice(-LAST_ROUNDS));
      t.true(last <= warm * 1.1, `${who}: ${warm} MiB after the first rounds, ${last} MiB in the last`);
    }
  });
});
