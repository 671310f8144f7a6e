/** A few of the faults of test/monitoring/faults, which only a node can notice. */

import type { Cluster } from "../../scripts/fabric/cluster.js";
import { type Fault, testFaults } from "../monitoring/faults/fault.js";
import { BOUND_ADDRESSES } from "./bound-addresses.js";

function create(cluster: Cluster, flags: string, script: string): void {
  cluster.control([
    "service",
    "create",
    "--detach",
    "--name",
    ...flags.split(" "),
    "--",
    "sh",
    "-c",
    `${script} && exec sleep 100000`,
  ]);
}

const FAULTS: readonly Fault[] = [
  BOUND_ADDRESSES,
  {
    name: "the network of a database, which a service lacks",
    async cause(cluster) {
      cluster.control(["network", "create", "back"]);
      create(cluster, "db --network back", "true");
      await cluster.until("the database runs", () => cluster.runningTasks("db") === 1);
      create(cluster, "web", "getent ahostsv4 db");
    },
    problem: /^service web: .* cannot resolve the name db, because service db is on network back/,
    command: /^tsctl service update --network-add back web$/,
    helps: "ends",
  },
  {
    name: "a child process that is killed for memory",
    cause: async (cluster) =>
      create(cluster, "app --limit-memory 32M --memory-swap 0", "dd if=/dev/zero of=/dev/null bs=40M count=1; true"),
    problem: /^service app: .*the kernel has killed .* for lack of memory; its limit is 32 MiB/,
    command: /^tsctl service update --limit-memory 64M app$/,
    helps: "ends",
  },
  {
    name: "a health check whose program is missing",
    cause: async (cluster) => create(cluster, "sick --health-cmd probe --health-interval 1s", "true"),
    problem: /^service sick: .*the program "probe" is missing/,
    command: /^tsctl service update --no-healthcheck sick$/,
    helps: "ends",
  },
  {
    name: "a program that starts more slowly than its health check allows",
    async cause(cluster) {
      const check = ["--health-cmd", "test -e /dev/shm/up", "--health-interval", "100ms", "--health-retries", "1"];
      const script = "sleep 4; : >/dev/shm/up; exec sleep 100000";
      cluster.control(["service", "create", "--detach", "--name", "slow", ...check, "--", "sh", "-c", script]);
    },
    problem: /^service slow: .*killed before it was ever healthy; .* start_period/,
    command: /^tsctl service update --health-start-period 5m slow$/,
    helps: "ends",
  },
];

testFaults("fw", { hosts: ["host1"], clients: ["client"], ownMounts: true }, FAULTS);
