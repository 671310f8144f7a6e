/** Faults of applications and of their settings. They need one host, and no engine. */
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { type Fault, testFaults } from "./fault.js";

const SLEEP = ["sleep", "1000000"];
const shell = (script: string): readonly string[] => ["sh", "-c", script];
const listen = (address: string): readonly string[] => ["busybox", "httpd", "-f", "-p", address];

function create(name: string, flags: string, command: readonly string[]): (cluster: Cluster) => Promise<void> {
  const words = flags.split(" ").filter(Boolean);
  return async (cluster) =>
    void cluster.control(["service", "create", "-d", "--name", name, ...words, "--", ...command]);
}

const FAULTS: readonly Fault[] = [
  {
    name: "a program that crashes at its start",
    cause: create("crash", "", shell("echo no configuration >&2; exit 3")),
    problem: /^service crash: .*exits with status 3/,
    command: /^tsctl service logs/,
    helps: /no configuration/,
  },
  {
    name: "a server that puts itself in the background",
    cause: create("daemon", "", shell("echo going to the background; sleep 1000 &")),
    problem: /^service daemon: .*has to stay in the foreground/,
    command: /^tsctl service logs/,
    helps: /going to the background/,
  },
  {
    name: "a published port with the wrong target",
    cause: create("api", "-p 8081:80", listen("3000")),
    problem: /^service api: .*nothing listens on port 80\/tcp.*the tasks listen on 3000/,
    command: /--publish-add 8081:3000 api$/,
    helps: "ends",
  },
  {
    name: "a server that listens on localhost",
    cause: create("local", "-p 8082:80", listen("127.0.0.1:80")),
    problem: /^service local: .*bound 80\/tcp to localhost only/,
    command: /^tsctl service inspect local$/,
    helps: /127\.0\.0\.1:80/,
  },
  {
    name: "a constraint that no node satisfies",
    cause: create("labelled", "--constraint node.labels.disk==ssd", SLEEP),
    problem: /^service labelled: .*no node satisfies its constraint/,
    command: /--label-add disk=ssd/,
    helps: "ends",
  },
  {
    name: "a reservation that no node has room for",
    cause: create("greedy", "--reserve-cpu 4096", SLEEP),
    problem: /^service greedy: .*each task reserves 4096 CPUs/,
    command: /--reserve-cpu/,
    helps: "ends",
  },
  {
    name: "more replicas than the nodes may have",
    cause: create("limited", "--replicas 2 --replicas-max-per-node 1", SLEEP),
    problem: /^service limited: .*allows 1 replica per node/,
    command: /--replicas-max-per-node 2 limited$/,
    helps: "ends",
  },
  {
    name: "a memory limit that is too low for the program",
    cause: create(
      "hungry",
      "--limit-memory 32M",
      shell("dd if=/dev/zero of=/dev/null bs=40M count=1 && exec sleep 1000000"),
    ),
    problem: /^service hungry: .*out of memory.* limit of 32 ?MiB/,
    command: /--limit-memory 64M hungry$/,
    helps: "ends",
  },
  {
    name: "a migration that fails",
    async cause(cluster) {
      const step = ["--pre-start", "sh -c 'echo column exists; exit 1'"];
      cluster.control(["service", "create", "-d", "--name", "migrated", ...step, "--", ...SLEEP]);
    },
    problem: /^service migrated: .*its pre-start step does not succeed/,
    command: /^tsctl service logs/,
    helps: /column exists/,
  },
  {
    name: "an update to a version that crashes",
    async cause(cluster) {
      await create("updated", "", SLEEP)(cluster);
      await cluster.until("the first version runs", () => cluster.runningTasks("updated") === 1);
      cluster.control(["service", "update", "-d", "updated", "--", "false"]);
    },
    problem: /^service updated: its update is paused.*exits with status 1/,
    command: /^tsctl service rollback updated$/,
    helps: "ends",
  },
  {
    name: "a network without free addresses",
    async cause(cluster) {
      cluster.control(["network", "create", "--subnet", "10.77.0.0/29", "tiny"]);
      await create("crowded", "--replicas 8 --network tiny", SLEEP)(cluster);
    },
    problem: /^network tiny: the network has no free addresses, and crowded is missing replicas/,
    command: /inspect tiny$/,
    helps: /10\.77\.0\.0\/29/,
  },
  {
    name: "a node that was left drained",
    async cause(cluster) {
      cluster.control(["node", "update", "--availability", "drain", "host1"]);
      await create("waiting", "", SLEEP)(cluster);
    },
    problem: /^service waiting: .*drain/,
    command: /host1$/,
    helps: "ends",
  },
];

testFaults("fa", { hosts: ["host1"] }, FAULTS);
