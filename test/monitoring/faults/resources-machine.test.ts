/** A host that lacks CPU or memory. It is a virtual machine with one CPU and 1 GiB, so the machine that runs the tests lacks neither. */
import test from "ava";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { type Fault, runSuggested, testFaults } from "./fault.js";
import { MachineNode } from "./machine-node.js";

let machine: MachineNode;

/** The tasks wait for this file, so that they burn no CPU time while others start. */
const BEGIN = "/var/tmp/begin";
const SPIN = `until [ -e ${BEGIN} ]; do sleep 3; done; while :; do :; done`;

function create(cluster: Cluster, flags: string, script: string): Promise<string> {
  const words =
    `service create --constraint node.hostname==vm --stop-signal KILL --update-parallelism 0 ${flags}`.split(" ");
  return cluster.controlMeanwhile([...words, "--", "busybox", "sh", "-c", script]);
}

const FAULTS: readonly Fault[] = [
  {
    name: "a noisy neighbour",
    async cause(cluster) {
      await Promise.all([create(cluster, "--name encoder --replicas 5", SPIN), create(cluster, "--name web", SPIN)]);
      await machine.run(`: >${BEGIN}`);
    },
    problem: /^node vm: service encoder takes most of its CPU time: .* of 1 CPU, and tasks of web have to wait/,
    command: /^tsctl service update --limit-cpu 0\.1 encoder$/,
    async helps(command, cluster, t) {
      t.is(runSuggested(cluster, command).status, 0);
      await cluster.until("web gets far more than its sixth of the CPU", () =>
        /^web +[3-9]\d%/m.test(cluster.outcome(["top"]).stdout),
      );
    },
  },
  {
    name: "a host whose memory another program has filled",
    async cause() {
      // dd holds its block for as long as nothing reads it.
      await machine.run(`size=$(awk '/^MemAvailable/ { print $2 - 25000 }' /proc/meminfo)
        dd if=/dev/zero bs=$size"K" count=1 2>/dev/null | sleep 1000 & echo $! >/run/holder`);
      return () => machine.run("kill $(</run/holder)");
    },
    problem: /^node vm: the host has run out of memory: .* are used outside of tasks/,
    command: /^ssh \S+ ps /,
    helps: async (command, _, t) => void t.regex(await machine.runSuggested(command), / dd\n$/),
  },
  {
    name: "a host that kills the child of a task without a limit",
    cause: async (cluster) =>
      void (await create(cluster, "--name leak", "dd if=/dev/zero of=/dev/null bs=940M count=1; sleep 100000")),
    problem:
      /^node vm: the host has run out of memory: the kernel has killed processes of leak because the host ran out of memory/,
    command: /^tsctl service update --limit-memory \d+M leak$/,
    async helps(command, cluster, t) {
      const note = /leak\.1: the kernel has killed 1 of its processes for lack of memory; it has no limit/;
      t.regex(runSuggested(cluster, "tsctl top --sort memory --type node vm").output, note);
      t.is(runSuggested(cluster, command).status, 0);
    },
    isRemembered: true,
  },
];

test.serial.after.always("the machine is removed", () => machine?.remove());

testFaults("fv", { hosts: ["host1"], clients: ["vm"] }, FAULTS, async (cluster) => {
  machine = new MachineNode(cluster, "vm");
  await machine.join();
});
