/** Tests that agent and manager do not leak memory while ten thousand tasks come and go on one host, each on a new network. */
import test from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { memoryOf } from "../../scripts/fabric/host-processes.js";
import { withCluster } from "./with-cluster.js";

const ROUNDS = 40;
const TASKS = 250;
/** The number of rounds after which the caches are full. */
const WARM_ROUNDS = 16;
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

test(`${ROUNDS * TASKS} tasks leave no memory behind`, async (t) => {
  const setting = { hosts: ["host1"], daemonArguments: ["--engine-socket", "off"] };
  await withCluster(t, "ch", setting, async (cluster) => {
    t.timeout(3_600_000);
    const agent: number[] = [];
    const manager: number[] = [];
    for (let number = 0; number < ROUNDS; number++) {
      await round(cluster, `round${number}`);
      agent.push(memoryOf(cluster.pid("host1")));
      manager.push(memoryOf(cluster.managerPid("host1")!));
    }
    for (const [who, figures] of Object.entries({ agent, manager })) {
      t.log(`${who}: ${figures.join(" ")} MiB`);
      const warm = Math.max(...figures.slice(0, WARM_ROUNDS));
      const last = Math.min(...figures.slice(-WARM_ROUNDS));
      t.true(last <= warm * 1.1, `${who}: ${warm} MiB after the first rounds, ${last} MiB in the last`);
    }
  });
});
