/** Tasks that keep running at one of their limits, as containers and as processes. */

import type { ExecutionContext } from "ava";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { makeImage } from "../../../scripts/fabric/image.js";
import type { ClusterUsage, TaskUsage } from "../../../src/diagnosis/usage/cluster-usage.js";
import { type Fault, runSuggested, testFaults } from "./fault.js";

const IMAGE = "limits:1";

function faultsOf(runtime: string, runtimeFlags: readonly string[]): readonly Fault[] {
  const create =
    (flags: string, script: string): Fault["cause"] =>
    async (cluster) => {
      const words = `service create --name app --stop-signal KILL ${flags}`.split(" ");
      cluster.control([...words, ...runtimeFlags, "--", "sh", "-c", `${script}; exec sleep 100000`]);
    };
  return [
    {
      name: `children of a ${runtime} that are killed for memory`,
      cause: create(
        "--limit-memory 32M --memory-swap 0",
        "for i in 1 2 3; do dd if=/dev/zero of=/dev/null bs=40M count=1; done",
      ),
      problem:
        /^service app: .*app\.1 runs on host1, but the kernel has killed 3 of its processes for lack of memory; its limit is 32 MiB/,
      command: /^tsctl service update --limit-memory 64M app$/,
      helps: freesNextTask,
    },
    {
      name: `a ${runtime} at its limit of processes`,
      cause: create("--limit-pids 12", "sh -c 'for i in $(seq 15); do sleep 100000 & done'"),
      problem: /^service app: it cannot start more processes or threads: .*its limit is 12/,
      command: /^tsctl service update --limit-pids 24 app$/,
      helps: freesNextTask,
    },
    {
      name: `the full /dev/shm of a ${runtime}`,
      cause: create("--user root", "dd if=/dev/zero of=/dev/shm/a bs=1M count=70 && echo it has fitted"),
      problem: /^service app: it runs out of shared memory: .*64 MiB of 64 MiB were used/,
      command: /^tsctl service update --mount-add type=tmpfs,dst=\/dev\/shm,tmpfs-size=128M app$/,
      async helps(command, cluster, t) {
        t.is(runSuggested(cluster, command).status, 0);
        await cluster.until("the file fits", () =>
          /it has fitted/.test(cluster.outcome(["service", "logs", "app"]).stdout),
        );
      },
    },
    {
      name: `a ${runtime} that serves clients and is throttled`,
      cause: create("--limit-cpu 0.02", "busybox httpd -p 80; while :; do :; done"),
      problem: /^service app: its CPU limit slows it down: .*throttled \d+% of the time at its limit of 0\.02 CPUs/,
      command: /^tsctl service update --limit-cpu 0\.04 app$/,
      async helps(command, cluster, t) {
        t.is(runSuggested(cluster, command).status, 0);
        await cluster.until("the task gets more CPU time", () => (measured(cluster)?.cpuPercent.used ?? 0) > 3);
      },
    },
  ];
}

function measured(cluster: Cluster): TaskUsage | undefined {
  return (JSON.parse(cluster.control(["top", "app", "--format", "json", "--timeout", "30s"])) as ClusterUsage).tasks[0];
}

/** Any new task ends the problem at first, so this waits for its samples. */
async function freesNextTask(command: string, cluster: Cluster, t: ExecutionContext): Promise<void> {
  t.regex(cluster.outcome(["top", "--timeout", "30s"]).stderr, /^app\.1: the kernel has /);
  t.is(runSuggested(cluster, command).status, 0);
  await cluster.until("the new task has done its work", () => measured(cluster)?.cpuPercent.used === 0);
  t.deepEqual(measured(cluster)!.notes, []);
}

testFaults(
  "fr",
  { hosts: ["host1"], engines: {} },
  [...faultsOf("container", ["--image", IMAGE]), ...faultsOf("process", [])],
  async (cluster) => {
    await cluster.engines.load(makeImage({ tags: [IMAGE] }));
  },
);
