/**
 * Spreading under a Docker leader and on Docker's nodes, where it removes tasks. The migration test covers tswarm's.
 * It can fail on an overloaded machine: an engine stops a task 2 s after it has gossiped that, heard or not.
 */
import { dirname, join } from "node:path";
import test from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { failureLines } from "../../scripts/migration/load.js";
import { LoadedSwarm } from "../../scripts/migration/loaded-swarm.js";
import { openConnection } from "../../src/client/open-connection.js";
import { spreadTasks } from "../../src/migrate/spread.js";
import { withHosts } from "./with-hosts.js";

test("a drained node gets its share back, with no failed request and no change of the service", (t) =>
  withHosts(t, "ms", { hosts: ["m", "w"], engines: { debug: true } }, async (cluster, engines) => {
    const swarm = new LoadedSwarm(cluster, {
      managers: ["m"],
      workers: ["w"],
      route: "task names",
      database: false,
      perSecond: 100,
    });
    await swarm.form();
    await swarm.deploy();
    // The drain uses up the one attempt, so Docker would not fill the slot again.
    await swarm.docker([
      "service",
      "update",
      "--quiet",
      "--restart-max-attempts",
      "1",
      "--update-monitor",
      "1s",
      "shop_web",
    ]);
    const create = ["service", "create", "--detach", "--no-resolve-image", "--replicas", "2"];
    const specs = () =>
      swarm.docker(["service", "inspect", "--format", "{{json .Spec}} {{json .PreviousSpec}}", "shop_web"]);
    const before = await specs();
    await swarm.load.without("w", async () => {
      await swarm.docker(["node", "update", "--availability", "drain", "w"]);
      await swarm.docker([...create, "--name", "keeper", "--mount", "source=data,target=/data", "client:1"]);
      await swarm.docker([...create, "--name", "bound", "--constraint", "node.role==manager", "client:1"]);
      await until("the tasks have left", async () => (await swarm.webHosts()).join() === "m,m", { intervalMs: 500 });
      await swarm.docker(["node", "update", "--availability", "active", "w"]);
      await swarm.untilServed();
    });
    const others = () => swarm.docker(["service", "ps", "--quiet", "keeper", "bound"]);
    const untouched = (await others()).split("\n").sort();

    const path = join(dirname(cluster.engines.of("m").socket), "exec/swarm/control.sock");
    const connection = openConnection({ kind: "unix", path }, { timeoutMs: 30_000 });
    t.teardown(() => connection.close());
    const lines: string[] = [];
    const options = { signal: new AbortController().signal, onProgress: (line: string) => void lines.push(line) };
    const nodeId = await engines.nodeId("w");
    const warnings = [
      "service keeper was not rebalanced onto this node after the drain: its tasks keep data on their nodes in /data",
    ];
    t.deepEqual(await spreadTasks(connection, nodeId, options), warnings);
    t.deepEqual(await swarm.webHosts(), ["m", "w"]);
    t.deepEqual(await spreadTasks(connection, nodeId, options), warnings);
    t.deepEqual(lines, ["shop_web: 1 task runs on this node"], "the second run has nothing to do");

    const containers = () => engines.docker("m", ["ps", "--quiet", "--filter", "name=shop_web"]);
    await until("the surplus container has stopped", async () => !(await containers()).includes("\n"), {
      intervalMs: 500,
    });
    await swarm.untilServed();
    const { failures } = swarm.load;
    t.log("Failed by a fault between two Docker Engines:", failureLines(swarm.load.dockersFaults(failures)));
    t.deepEqual(failureLines(failures), []);
    t.is(await specs(), before);
    t.deepEqual((await others()).split("\n").sort(), untouched);
  }));
